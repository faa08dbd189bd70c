//go:build integration

package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var (
	tabs     = holdfast.NewWorkflow[holdfast.Void, int]("tab")
	addToTab = holdfast.NewRequest[int, int](tabs, "add")
	approve  = holdfast.NewSignal[holdfast.Void](tabs, "approve")
)

// tabApp replies with the sum. An amount above 100 waits for an approval.
func tabApp() *holdfast.App {
	return holdfast.NewApp("tabs", tabs.Handle(holdfast.NoInput(func(ctx *holdfast.WorkflowContext) (sum int, err error) {
		for {
			asked, err := addToTab.Receive(ctx).Await(ctx)
			if err == nil && asked.In > 100 {
				_, err = approve.Receive(ctx).Await(ctx)
			}
			if err != nil {
				return sum, err
			}
			sum += asked.In
			asked.Reply(ctx, sum, nil)
		}
	})))
}

func TestRequestNeedsItsNameAndAStartNeedsRun(t *testing.T) {
	t.Parallel()
	site, c := accesstest.NewSite(t), memoryConfig(t)
	tokens := map[string]string{"kind": site.Token("kind", access.Call, "tab"), "add": site.Token("add", access.Call, "tab/add"),
		"run": site.Token("run", access.Call, "tab/run"), "both": site.Token("both", access.Call, "tab/add", "tab/run")}
	var err error
	if tokens["prefix"], err = access.AddToken(site.Tokens, access.Entry{Name: "prefix", Grant: access.Grant{Role: access.Call, Prefix: "a/"}}); err != nil {
		t.Fatal(err)
	}
	c.App, c.Access = tabApp(), Access(site.Config)
	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	for line, allowed := range map[string]string{
		"POST b/requests/add":                "kind add both",
		"POST a%2Fb/requests/add":            "kind add both prefix",
		"GET b/requests/add/a%2Fb":           "kind add both",
		"POST b/requests/add?start=true":     "kind both",
		"POST b/requests/add?start=1":        "kind both",
		"POST a%2Fb/requests/add?start=true": "kind both prefix",
	} {
		for name, token := range tokens {
			got := statusAs(s.Handler(), token, strings.Replace(line, " ", " /v1/workflows/tab/", 1))
			if got == http.StatusUnauthorized || (got != http.StatusForbidden) != slices.Contains(strings.Fields(allowed), name) {
				t.Errorf("%s by %s: got %d, want it allowed for: %s", line, name, got, allowed)
			}
		}
	}
	if sum, err := addToTab.CallWith(s.dialAs(site.ClientTLS(), tokens["both"]), "c", 5, tabs.OrStart(holdfast.None)); sum != 5 || err != nil {
		t.Errorf("got %d and %v, want the reply", sum, err)
	}
}

func TestRemoteCallerAsksAgainUntilTheRunReplies(t *testing.T) {
	t.Parallel()
	c := memoryConfig(t)
	c.App = tabApp()
	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	var askedAgain atomic.Bool
	impatient := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("wait") {
			r.URL.RawQuery = "wait=1ms"
		}
		if r.Method == http.MethodGet {
			askedAgain.Store(true)
		}
		s.Handler().ServeHTTP(w, r)
	}))
	defer impatient.Close()
	conn, ended := dial(t, impatient.URL, client.OnlyHTTP()), make(chan string)
	go func() {
		ended <- fmt.Sprint(addToTab.CallWith(conn.With(t.Context()), "a", 500, tabs.OrStart(holdfast.None), holdfast.IdempotencyKey("a/b?")))
	}()
	livetest.Eventually(t, "the client asks again", askedAgain.Load)
	s.does("POST workflows/tab/a/signals/approve")
	if got := <-ended; got != "500 <nil>" {
		t.Errorf("got %s, want 500", got)
	}
}

func TestOpenAPIDescribesARequestAndNoSignalOfItsName(t *testing.T) {
	t.Parallel()
	c := memoryConfig(t)
	c.App = tabApp()
	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	_, text := s.ask("GET", "/openapi.json", "")
	var document struct {
		Paths map[string]map[string]struct{ Responses map[string]json.RawMessage }
	}
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	const run = "/v1/workflows/tab/{id}/"
	for path, method := range map[string]string{"requests/add": "post", "requests/add/{idempotency_key}": "get"} {
		got := document.Paths[run+path][method].Responses
		if !strings.Contains(string(got["200"]), "integer") || !strings.Contains(string(got["202"]), `"key"`) {
			t.Errorf("%s has the responses %s, want the reply and the key", path, got)
		}
	}
	if document.Paths[run+"signals/add"] != nil || document.Paths[run+"requests/approve"] != nil {
		t.Error("the document confuses requests and signals")
	}
	s.answerWith("kinds", `"mode":"request"`)
}

func TestEachNodeOfAClusterReturnsTheReply(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	_, config := newSchema(t, database.ForTest(t))
	config.App = tabApp()
	nodes := []*runningServer{startServer(t, config).waitReady(), startServer(t, config).waitReady()}
	defer endAll(t, nodes...)
	for _, id := range []string{"a", "b", "c", "d"} {
		for n := range 4 {
			if sum, err := addToTab.CallWith(nodes[n%2].Client().With(t.Context()), id, 1, tabs.OrStart(holdfast.None)); sum != n+1 || err != nil {
				t.Fatalf("request %d to %s: got %d and %v", n+1, id, sum, err)
			}
		}
	}
}

func TestOpenRequestsAreAnsweredAfterAMoveToOtherPartitions(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	url, first, last := database.ForTest(t).URL(), t.TempDir(), filepath.Join(t.TempDir(), "new")
	program, keys := jarApp{App: tabApp()}, map[string]string{}
	s := startServer(t, Config{DataDir: first, Partitions: 8, App: program.App}).waitReady()
	for id := range strings.FieldsSeq("a b c d e f") {
		var pending struct{ Key string }
		_, text := s.ask("POST", "/v1/workflows/tab/"+id+"/requests/add?start=true&wait=0", `{"input":500}`)
		if err := json.Unmarshal([]byte(text), &pending); err != nil {
			t.Fatal(err)
		}
		keys[id] = pending.Key
		s.answerWith("workflows/tab/"+id, `"approve"`)
	}
	endAll(t, s)
	program.command(t, 0, "", "import", "--cluster", url, "--data", first, "--partitions=5", "--groups=2")
	program.command(t, 0, last, "export", "--cluster", url, "--data", last)
	s = startServer(t, Config{DataDir: last, App: program.App}).waitReady()
	defer endAll(t, s)
	for id, key := range keys {
		s.does("POST workflows/tab/" + id + "/signals/approve")
		if status, text := s.ask("GET", "/v1/workflows/tab/"+id+"/requests/add/"+key, ""); status != http.StatusOK || strings.TrimSpace(text) != "500" {
			t.Errorf("%s: got %d %s, want the reply", id, status, text)
		}
	}
}
