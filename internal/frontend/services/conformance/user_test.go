//go:build integration

package conformance

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// user sends the requests of one case to one server. In paths, scripts and names, $ stands for its key.
type user struct {
	*testing.T
	probe  *probe
	server *process
	key    string
	header http.Header
}

type answer struct {
	status int // 0 if the request has failed
	body   string
	header http.Header
}

// web keeps no connections, because servers are killed.
var web = &http.Client{Timeout: 2 * time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

func (s *stage) user(t *testing.T, server int) *user {
	u := &user{T: t, probe: s.probe, server: s.servers[server], key: rand.Text(), header: http.Header{"Content-Type": {"application/json"}}}
	u.awaitReady()
	return u
}

func (u *user) awaitReady() {
	u.server.awaitPort(u.T, u.server.clients)
	livetest.Eventually(u, "the server is ready", func() bool { return u.admin("GET", "health", "").status == 200 })
}

func (u *user) restartServer() {
	u.server.kill()
	u.server.start(u.T)
	u.awaitReady()
}

func (u *user) expand(text string) string { return strings.ReplaceAll(text, "$", u.key) }

// with returns a user whose requests have a header.
func (u *user) with(name, value string) *user {
	other := *u
	other.header = u.header.Clone()
	other.header.Set(name, u.expand(value))
	return &other
}

func (u *user) request(method, address, path, body string) answer {
	request, err := http.NewRequestWithContext(u.Context(), method, "http://"+address+"/"+u.expand(path), strings.NewReader(u.expand(body)))
	if err != nil {
		return answer{body: err.Error()}
	}
	request.Header = u.header
	response, err := web.Do(request)
	if err != nil {
		return answer{body: err.Error()}
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return answer{body: err.Error()}
	}
	var compact bytes.Buffer
	if json.Compact(&compact, text) == nil {
		text = compact.Bytes()
	}
	return answer{response.StatusCode, string(text), response.Header}
}

func (u *user) admin(method, path, body string) answer {
	return u.request(method, u.server.address, path, body)
}

func (u *user) post(path, body string) answer { return u.request("POST", u.server.clients, path, body) }
func (u *user) get(path string) answer        { return u.request("GET", u.server.clients, path, "") }
func (u *user) attach(id string) answer       { return u.get("restate/invocation/" + id + "/attach") }
func (u *user) output(id string) answer       { return u.get("restate/invocation/" + id + "/output") }

// has checks the status of an answer and a part of its body.
func (u *user) has(got answer, status int, part string) {
	u.Helper()
	if got.status != status || !strings.Contains(got.body, part) {
		u.Fatalf("got %d %.1000s, want %d with %q", got.status, got.body, status, part)
	}
}

// is checks a whole result.
func (u *user) is(got answer, want string) {
	u.Helper()
	if got.status != 200 || got.body != want {
		u.Fatalf("got %d %.1000s, want %.1000s", got.status, got.body, want)
	}
}

func (u *user) call(path, script, want string) {
	u.Helper()
	u.is(u.post(path, script), want)
}

// send starts an invocation, and returns its id. The path may have a query.
func (u *user) send(path, script string) string {
	u.Helper()
	path, query, _ := strings.Cut(path, "?")
	got := u.post(path+"/send?"+query, script)
	u.has(got, 202, "Accepted")
	var sent struct{ InvocationID string }
	check(u.T, json.Unmarshal([]byte(got.body), &sent))
	return sent.InvocationID
}

func (u *user) resolve(name, value string) {
	u.Helper()
	u.has(u.post("restate/awakeables/"+u.reached(name)+"/resolve", value), 202, "")
}

func (u *user) control(verb, id string) {
	u.Helper()
	if got := u.admin("PATCH", "invocations/"+id+"/"+verb, ""); got.status/100 != 2 {
		u.Fatalf("%s: got %d %s", verb, got.status, got.body)
	}
}

// shows waits until the operator's description of an invocation has a text.
func (u *user) shows(id, text string) {
	u.Helper()
	var got answer
	if !livetest.Wait(func() bool {
		got = u.admin("GET", "v1/workflows/invocation/"+id, "")
		return strings.Contains(got.body, text)
	}) {
		u.Fatalf("got %s, want %q in it", got.body, text)
	}
}

func (u *user) register(address string, flags ...string) {
	u.Helper()
	u.command(append([]string{"service", "register", "http://" + address}, flags...)...)
}

func (u *user) command(arguments ...string) string {
	u.Helper()
	token := strings.TrimPrefix(u.header.Get("Authorization"), "Bearer ")
	return command(u.T, map[string]string{"HOLDFAST_SERVER": u.server.address, "HOLDFAST_TOKEN": token}, arguments...)
}

// command runs the command holdfast, and returns its output.
func command(t *testing.T, environment map[string]string, arguments ...string) string {
	t.Helper()
	var stdout, stderr livetest.Buffer
	getenv := func(name string) string { return environment[name] }
	if cli.Run(t.Context(), cli.Process{Arguments: arguments, Getenv: getenv, Stdout: &stdout, Stderr: &stderr}) != 0 {
		t.Fatalf("holdfast %v: %s%s", arguments, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String())
}

// repeat lists a text n times with commas. In it, # stands for the numbers from 1.
func repeat(n int, text string) string {
	var items []string
	for i := range n {
		items = append(items, strings.ReplaceAll(text, "#", strconv.Itoa(i+1)))
	}
	return strings.Join(items, ",")
}
