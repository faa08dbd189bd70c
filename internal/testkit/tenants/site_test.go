//go:build integration

package tenants

import (
	"bufio"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

// The marks. The tenant acme searches for those of the other tenant.
const (
	theirKey   = "other/zqkey"
	theirValue = "zqvalue"
	theirError = "zqerror"
	urlSecret  = "zqurl"
	ownSecret  = "zqhunter" // in the panics and plain errors of acme
)

// patience is the time after which a test gives up waiting.
const patience = time.Minute

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// site is a server with the data of both tenants.
type site struct {
	*testing.T
	server   *server.Server
	client   *holdfast.ClientContext
	tokens   string // file
	operator visitor
	ids      map[string][]string // of the other tenant's invocations and promises, by the name of their parameter
}

// visitor sends requests with a token.
type visitor struct {
	*testing.T
	url, token string
	timeout    string // of its requests; may be empty
}

func serve(t *testing.T, verbose bool) *site {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	t.Cleanup(receiver.Close)
	s := &site{T: t, tokens: filepath.Join(t.TempDir(), "tokens"), ids: map[string][]string{}}
	token := must(access.AddToken(s.tokens, access.Entry{Name: "operator", Grant: access.Grant{Role: access.Operate}}))
	config := server.Config{
		App: app(), DataDir: t.TempDir(), Partitions: 2, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler), VerboseErrors: &verbose,
		AllowedURLs: []string{receiver.URL + "/"}, AllowedEndpoints: []string{receiver.URL + "/"}, Access: server.Access{Tokens: s.tokens},
		Services: server.Services{Listen: "127.0.0.1:0", Transport: relay{}},
	}
	query.SQL()(&config)
	s.server = must(server.New(config))
	stop := livetest.Serve(t, s.server)
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	s.client = s.server.Client().With(t.Context())
	s.operator = visitor{T: t, url: "http://" + s.server.Addr(), token: token}
	s.operator.want("POST /deployments", `{"uri":"`+receiver.URL+`/relay"}`, "Relay")
	s.plantTheirs()
	s.plantReceivers(strings.Replace(receiver.URL, "://", "://user:"+urlSecret+"@", 1) + "/" + urlSecret + "?code=" + urlSecret)
	s.plantOwn()
	return s
}

// login returns a visitor of the main port with a new token.
func (s *site) login(name string, grant access.Grant) visitor {
	return visitor{T: s.T, url: s.operator.url, token: must(access.AddToken(s.tokens, access.Entry{Name: name, Grant: grant}))}
}

// atServices returns a visitor of the services' port.
func (s *site) atServices(v visitor) visitor {
	v.url = "http://" + s.server.ServicesAddr()
	return v
}

// start starts a run, and waits until its status has a text.
func (s *site) start(workflow, id string, j job, want string) (status string) {
	s.Helper()
	path := "/v1/workflows/" + workflow + "/" + url.PathEscape(id)
	s.operator.want("POST "+path, j.json(), `"id"`)
	return s.operator.until(path, want)
}

// theirRuns has the ends of the ids of the other tenant's runs of order, with a text in their status.
var theirRuns = [][2]string{{"done", "completed"}, {"panic", "parked"}, {"plain", "failed"}, {"undo", "failed"}, {"retry", "last_error"}, {"paint", "no_worker"}}

// plantTheirs gives the other tenant data in every feature, and the permits and the lock for which acme will wait.
func (s *site) plantTheirs() {
	value, broken := job{Key: theirKey, Text: theirValue}, job{How: "plain", Key: theirKey, Text: theirError}
	must(change.Call(s.client, theirKey, value))
	must(0, knock.Submit(s.client, theirKey, value))
	must(0, force.Submit(s.client, theirKey, value))
	must(push.Submit(s.client, theirKey, value))
	must(0, merge.Submit(s.client, broken))
	must(0, orders.PutSchedule(s.client, "zqkey", holdfast.Every(24*time.Hour), value))
	s.remember("id", s.operator.want("POST /v1/entities/cart/"+url.PathEscape(theirKey)+"/do/send", broken.json(), "invocation_id"), "invocation_id")
	for _, run := range theirRuns {
		s.start("order", theirKey+"-"+run[0], job{How: run[0], Key: theirKey, Text: theirError}, run[1])
	}
	s.remember("id", s.start("order", theirKey+"-promise", job{How: "promise"}, `"promise":`), "promise")
	s.start("queued", theirKey, job{How: "child", Key: theirKey, Text: theirValue}, "parked entity")
	s.start("order", theirKey+"-slow", job{How: "slow", Key: theirKey}, `"state":"running"`)
	s.start("order", theirKey+"-lock", job{How: "lock", Key: "acme/locked", Text: theirValue}, `"kind":"signal"`)
	s.atServices(s.operator).want("POST /Relay/"+url.PathEscape(theirKey)+"/do", value.json(), theirValue)
}

// plantReceivers gives a feed of each tenant and a topic a receiver that fails, and skips one delivery of each sort.
func (s *site) plantReceivers(address string) {
	for key, value := range map[string]string{theirKey: theirValue, "acme/1": "own"} {
		must(0, inbox.SetEndpoint(s.client, key, holdfast.Endpoint{URL: address, Secret: "whsec_" + strings.Repeat(urlSecret, 8)}))
		must(inbox.Submit(s.client, key, value))
		must(inbox.Submit(s.client, key, value))
		endpoints := "/v1/feeds/inbox/" + url.PathEscape(key) + "/endpoints"
		s.operator.until(endpoints, "status 502")
		s.operator.want("POST "+endpoints+"/default/skip", "", "")
	}
	s.operator.want("PUT /v1/topics/news/subscriptions/default", `{"url":"`+address+`","secret":"whsec_`+strings.Repeat(urlSecret, 8)+`"}`, "")
	must(0, news.Submit(s.client, theirKey, theirValue))
	must(0, news.Submit(s.client, theirKey, theirValue))
	s.operator.until("/v1/topics/news", "status 502")
	s.operator.want("POST /v1/topics/news/subscriptions/default/skip", "", "")
}

// ownRuns has the runs of acme, each with a text in the status that an operator sees. The first ones wait for the other tenant.
var ownRuns = []struct {
	workflow, id string
	job          job
	status       string
}{
	{"queued", "acme/1", job{Key: "acme"}, "held by"},
	{"order", "acme/slow", job{How: "slow", Key: "acme"}, "held by"},
	{"order", "acme/lock", job{How: "lock", Key: "acme/locked"}, "held by"},
	{"order", "acme/join", job{How: "join", Key: "shared"}, "held by"},
	{"order", "acme/call", job{How: "call", Key: "acme/1"}, `"parked"`},
	{"order", "acme/paint", job{How: "paint"}, "no_worker"},
	{"order", "acme/retry", job{How: "retry"}, "last_error"},
	{"order", "acme/panic", job{How: "panic"}, `"parked"`},
	{"order", "acme/undo", job{How: "undo"}, `"failed"`},
	{"order", "acme/pass", job{How: "pass", Key: "acme/child"}, `"failed"`},
	{"order", "acme/quote", job{How: "quote"}, `"failed"`},
	{"order", "acme/1", job{}, `"completed"`},
}

func (s *site) plantOwn() {
	must(change.Call(s.client, "acme/1", job{Text: "own"}))
	must(0, knock.Submit(s.client, "acme/1", job{Text: "own"}))
	for _, run := range ownRuns {
		s.start(run.workflow, run.id, run.job, run.status)
	}
}

// remember keeps the first member with a name in an answer, as a value for a parameter.
func (s *site) remember(parameter, answer, member string) {
	_, rest, _ := strings.Cut(answer, `"`+member+`":"`)
	id, _, _ := strings.Cut(rest, `"`)
	s.ids[parameter] = append(s.ids[parameter], id)
}

func (j job) json() string { return string(must(json.Marshal(j))) }

// RoundTrip adds the token to a request.
func (v visitor) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+v.token)
	return http.DefaultTransport.RoundTrip(r)
}

// send returns the status, and the headers and the body of an answer. Of a stream it reads the first event.
func (v visitor) send(line, body string) (status int, answer string) {
	v.Helper()
	method, path, _ := strings.Cut(line, " ")
	r := must(http.NewRequestWithContext(v.Context(), method, v.url+path, strings.NewReader(body)))
	r.Header.Set("Content-Type", "application/json")
	if v.timeout != "" {
		r.Header.Set("Request-Timeout", v.timeout)
	}
	response, err := (&http.Client{Transport: v, Timeout: patience}).Do(r)
	if err != nil {
		v.Fatalf("%s: %v", line, err)
	}
	defer response.Body.Close()
	var text strings.Builder
	must(0, response.Header.Write(&text))
	if response.Header.Get("Content-Type") != "text/event-stream" {
		must(io.Copy(&text, response.Body))
		return response.StatusCode, text.String()
	}
	for lines := bufio.NewScanner(response.Body); lines.Scan() && lines.Text() != ""; {
		text.WriteString(lines.Text())
	}
	return response.StatusCode, text.String()
}

// want returns the answer to a request that must succeed.
func (v visitor) want(line, body, text string) string {
	v.Helper()
	status, answer := v.send(line, body)
	if status >= http.StatusBadRequest || !strings.Contains(answer, text) {
		v.Fatalf("%s: got %d %s, want %q", line, status, answer, text)
	}
	return answer
}

// until returns the first answer that has a text.
func (v visitor) until(path, text string) string {
	v.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if _, answer := v.send("GET "+path, ""); strings.Contains(answer, text) {
			return answer
		}
	}
	return v.want("GET "+path, "", text)
}
