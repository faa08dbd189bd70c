package scenarios

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

const manifest = `{"minProtocolVersion":5,"maxProtocolVersion":7,"services":[
	{"name":"S","ty":"SERVICE","handlers":[{"name":"hi"},{"name":"wait"},{"name":"own","ingressPrivate":true},{"name":"echo","output":{"contentType":"x/y"}}]},
	{"name":"O","ty":"VIRTUAL_OBJECT","handlers":[{"name":"hi"},{"name":"wait"},{"name":"send"},{"name":"fail"}]},
	{"name":"X","ty":"WORKFLOW","handlers":[{"name":"wait","workflowCompletionRetention":0},
		{"name":"strict","ty":"SHARED","input":{"required":true,"contentType":"application/json"}},
		{"name":"bytes","ty":"SHARED","input":{"contentType":"*/*"}},{"name":"shaky","ty":"SHARED"},
		{"name":"buggy","ty":"SHARED","retryPolicyMaxAttempts":1},{"name":"broken","ty":"SHARED","retryPolicyMaxAttempts":1}]},
	{"name":"W","ty":"WORKFLOW","handlers":[{"name":"hi"},{"name":"run","ty":"SHARED"}]}]}`

// seen has the id in the last frame Start, by the address of the service and the invocation.
var seen sync.Map

// serveScript is a service. Its handlers return their path and key, except for broken, buggy, echo, fail, shaky and wait.
// With a number as its key, send also starts the workflow of that key, with so many bytes.
func serveScript(w http.ResponseWriter, r *http.Request) {
	if variant, ok := variants[strings.TrimSuffix(r.URL.Path, "/discover")]; ok {
		io.WriteString(w, "{"+variant+"}")
		return
	}
	switch r.URL.Path {
	case "/discover":
		io.WriteString(w, manifest)
		return
	case "/reserved/discover":
		io.WriteString(w, strings.Replace(manifest, `"S"`, `"restate"`, 1))
		return
	case "/private/discover":
		io.WriteString(w, strings.Replace(manifest, `"S"`, `"S","ingressPrivate":true`, 1))
		return
	case "/moved/discover":
		http.Redirect(w, r, "/discover?"+r.Header.Get("Secret"), http.StatusFound)
		return
	}
	body, _ := io.ReadAll(r.Body)
	journal, _ := frames.Split(body)
	key := r.Header.Get("X-Restate-Service-Key")
	result := frames.Result{Value: []byte(r.URL.Path + ":" + key)}
	w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
	switch path.Base(r.URL.Path) {
	case "echo":
		result.Value = fmt.Appendf(nil, "%q %v", body, r.Header)
	case "fail":
		status, _ := strconv.Atoi(key)
		result.Failure = &frames.Failure{Status: uint32(status), Message: "no"}
	case "send":
		if size, err := strconv.Atoi(key); err == nil {
			start := frames.Message{}.Text(1, "W").Text(2, "hi").Text(3, strings.Repeat("1", size)).Text(6, key).Number(10, 1)
			w.Write(frames.Append(nil, frames.Frame{Type: frames.TypeSend, Body: start}))
		}
	case "broken":
		w.WriteHeader(http.StatusBadGateway)
		return
	case "buggy": // it fails behind its first command, except at /fixed
		if !strings.HasPrefix(r.URL.Path, "/fixed/") {
			w.Write(frames.Append(nil, frames.Frame{Type: frames.TypeRun, Body: frames.Message{}.Number(11, 1)},
				frames.Frame{Type: frames.TypeError, Body: frames.Message{}.Number(1, 500).Text(2, "a bug")}))
			return
		}
		result.Value = fmt.Appendf(result.Value, " %s with %d frames", r.Header.Get("Content-Type"), len(journal))
	case "shaky": // it asks for an hour's delay after its first attempt
		if _, repeated := seen.LoadOrStore(r.Host+r.Header.Get("X-Restate-Invocation-Id"), ""); !repeated {
			w.Write(frames.Append(nil, frames.Frame{Type: frames.TypeError, Body: frames.Message{}.Number(1, 500).Text(2, "shaken").Number(8, 3_600_000)}))
			return
		}
	case "wait":
		start := journal[0].Body // it begins with the id
		seen.Store(r.Host+r.Header.Get("X-Restate-Invocation-Id"), string(start[2:2+start[1]]))
		if len(journal) < 3 {
			w.Write(frames.Append(nil, frames.Frame{Type: frames.TypeSuspension}))
			return
		}
		signal, _ := frames.Decode(journal[2])
		if result = signal.Result; signal.Signal == frames.SignalCancel {
			result.Failure = &frames.Failure{Status: 409, Message: "Cancelled"}
		}
	}
	output := frames.Message{}.Bytes(14, frames.Message{}.Bytes(1, result.Value))
	if f := result.Failure; f != nil {
		output = frames.Message{}.Bytes(15, frames.Message{}.Number(1, uint64(f.Status)).Text(2, f.Message))
	}
	w.Write(frames.Append(nil, frames.Frame{Type: frames.TypeOutput, Body: output}, frames.Frame{Type: frames.TypeEnd}))
}

// rig is a client of a server that needs a login, conceals its errors, and has the scripted service.
type rig struct {
	t                               *testing.T
	server                          *server.Server
	dir, token, service, deployment string
}

func newRig(t *testing.T) rig { return newRigWith(t, server.Services{}) }

func newRigWith(t *testing.T, services server.Services, changes ...func(*server.Config)) rig {
	t.Parallel()
	services.Listen = "127.0.0.1:0"
	service := livetest.NewUnstartedServer(t, http.HandlerFunc(serveScript))
	service.Start()
	t.Cleanup(service.Close)
	r := rig{t: t, dir: t.TempDir(), service: service.URL}.as("root", access.Grant{Role: access.Operate})
	config := server.Config{WithoutApp: true, DataDir: filepath.Join(r.dir, "data"), Listen: "127.0.0.1:0",
		Services: services, Access: server.Access{Tokens: filepath.Join(r.dir, "tokens")},
		AllowedURLs: []string{service.URL}, VerboseErrors: new(false), BodyBytesMax: 4096, Logger: slog.New(slog.DiscardHandler)}
	for _, change := range changes {
		change(&config)
	}
	var err error
	if r.server, err = server.New(config); err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, r.server)
	r.deployment = r.want(r.registration("", ""), `^201 .*"id":"(dp_\w+)"`)
	return r
}

func (r rig) registration(path, more string) string {
	return `POST main/deployments {"use_http_11":true,"additional_headers":{"secret":"sesame"},` + more + `"uri":"` + r.service + path + `"}`
}

func (r rig) as(name string, g access.Grant) rig {
	var err error
	if r.token, err = access.AddToken(filepath.Join(r.dir, "tokens"), access.Entry{Name: name, Grant: g}); err != nil {
		r.t.Fatal(err)
	}
	return r
}

// want sends "METHOD [main]PATH [BODY]", matches "STATUS BODY HEADERS", and returns the last group of the match.
func (r rig) want(request, pattern string, headers ...string) string {
	r.t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	target, body, _ := strings.Cut(rest, " ")
	address := r.server.ServicesAddr() + target
	if rest, ok := strings.CutPrefix(target, "main"); ok {
		address = r.server.Addr() + rest
	}
	asked, _ := http.NewRequest(method, "http://"+address, strings.NewReader(body))
	if asked.Close = true; r.token != "" {
		asked.Header.Set("Authorization", "Bearer "+r.token)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		asked.Header.Add(name, value)
	}
	response, err := (&http.Client{Timeout: 2 * time.Minute}).Do(asked)
	if err != nil {
		r.t.Errorf("%.200s: %v", request, err)
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	got := fmt.Sprintf("%d %s %v", response.StatusCode, text, response.Header)
	match := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(got)
	if match == nil || strings.HasPrefix(target, "main") && strings.Contains(got, "sesame") {
		r.t.Errorf("%.200s:\n got %s\nwant %s, and no secret", request, got, pattern)
		return ""
	}
	return match[len(match)-1]
}

// wantAll is want for pairs of a request and a pattern.
func (r rig) wantAll(pairs ...string) {
	r.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		r.want(pairs[i], pairs[i+1])
	}
}
