//go:build integration

package mcp

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var (
	waiter = holdfast.NewWorkflow[holdfast.Void, string]("waiter")
	word   = holdfast.NewSignal[string](waiter, "word")
)

// connect returns a function that uses a tool, and expects a text in its result or error.
func connect(t *testing.T, allow ...string) (expect func(tool, arguments, want string) string, c *holdfast.ClientContext) {
	app := shop.App(adder.Handle(addOnce), waiter.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		return word.Receive(ctx).Await(ctx)
	}))
	return connectTo(t, app, allow...)
}

// connectTo is connect for any app. Its function returns the whole result or error.
func connectTo(t *testing.T, app *holdfast.App, allow ...string) (expect func(tool, arguments, want string) string, c *holdfast.ClientContext) {
	s, _ := server.New(server.Config{App: app, DataDir: t.TempDir(), Partitions: 1, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	livetest.Serve(t, s)
	tools, _ := Config{Servers: s.Addr(), Client: http.DefaultClient, Allow: allow}.newServer()
	near, far := sdk.NewInMemoryTransports()
	_, _ = tools.Connect(t.Context(), far, nil)
	agent, err := sdk.NewClient(&sdk.Implementation{Name: "test"}, nil).Connect(t.Context(), near, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { agent.Close() })
	return func(tool, arguments, want string) string {
		t.Helper()
		var got string
		if result, err := agent.CallTool(t.Context(), &sdk.CallToolParams{Name: tool, Arguments: json.RawMessage("{" + arguments + "}")}); err != nil {
			got = err.Error()
		} else {
			got = result.Content[0].(*sdk.TextContent).Text
		}
		if !strings.Contains(got, want) {
			t.Fatalf("%s %s: got %s, want %s", tool, arguments, got, want)
		}
		return got
	}, s.Client().With(t.Context())
}

const till = `"kind":"till","key":"a/b"`

func TestToolsChangeNothingUnlessAllowed(t *testing.T) {
	expect, _ := connect(t, "signal")
	expect("call", till+`,"handler":"pay","input":5,"idempotency_key":"1"`, "unknown tool")
	expect("read", till+`,"handler":"pay","input":5`, "400")
	expect("read", till+`,"handler":"pay/send#","input":5`, "404")
	expect("read", till+`,"handler":"count"`, `"Payments":0`)
}

func TestEachToolWorksAndARepeatHasOneEffect(t *testing.T) {
	expect, c := connect(t, "all")
	expect("kinds", "", "Adds a payment")
	expect("call", till+`,"handler":"pay","input":5`, "idempotency_key")
	for range 2 {
		expect("call", till+`,"handler":"pay","input":9007199254740993,"idempotency_key":"1"`, "")
	}
	expect("describe_entity", till, `{"Cents":9007199254740993,"Payments":1}`)
	expect("list_entities", `"kind":"till","limit":5`, `["a/b"]`)
	for _, limit := range []string{"2.0", "2e1"} {
		expect("list_entities", `"kind":"till","limit":`+limit, `["a/b"]`)
	}
	for _, key := range []string{`"a\n"`, `" 1"`, `"ä"`} {
		expect("call", till+`,"handler":"pay","input":5,"idempotency_key":`+key, "want printable ASCII")
	}
	expect("signal", `"name":"waiter","id":"w","signal":"word","input":"now","idempotency_key":"2"`, "accepted")
	expect("start", `"name":"waiter","id":"w","wait":"40s","idempotency_key":"3"`, `"result":"now"`)
	expect("start", `"name":"order","id":"o","input":{"cents":90000},"idempotency_key":"4"`, "running")
	for seen := range shop.Orders.Watch(c, "o") {
		if pending := seen.State.Pending; len(pending) > 0 {
			expect("complete_promise", `"promise":"`+pending[0].Promise+`","outcome":"resolve","input":false,"idempotency_key":"5"`, "accepted")
			break
		}
	}
	expect("describe_workflow", `"name":"order","id":"o","wait":"40s"`, "declined")
	expect("history", `"name":"order","id":"o"`, `"result":false`)
	expect("list_workflows", `"is":"failed"`, `"id":"o"`)
	expect("overview", "", "declined")
}

// endlessRun is a server that answers when the time in the parameter wait is over. The host slow fails after 20 seconds.
type endlessRun struct{}

func (endlessRun) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Host == "slow" {
		time.Sleep(20 * time.Second)
		return nil, os.ErrDeadlineExceeded
	}
	wait, err := time.ParseDuration(r.FormValue("wait"))
	if err != nil {
		wait, _ = time.ParseDuration(r.FormValue("wait") + "s")
	}
	time.Sleep(wait)
	w := httptest.NewRecorder()
	_, _ = w.WriteString(wait.String())
	return w.Result(), r.Context().Err()
}

func TestWaitEndsBeforeTheTimeout(t *testing.T) {
	describe := tools[slices.IndexFunc(tools, func(t tool) bool { return t.name == "describe_workflow" })]
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ servers, wait, want string }{{"a", "10s", "10s"}, {"a", "55s", "45s"}, {"a", "600", "45s"}, {"slow,a", "40s", "25s"}} {
			got, err := Config{Servers: c.servers, Client: &http.Client{Transport: endlessRun{}}}.use(t.Context(), describe, arguments{"wait": []byte(`"` + c.wait + `"`)})
			if got != c.want {
				t.Errorf("%s at %s: got %q, %v; want a wait of %s", c.wait, c.servers, got, err, c.want)
			}
		}
	})
}

func TestMissingTokenIsNoReasonToRepeat(t *testing.T) {
	without := login.Login{Token: func(context.Context) (string, error) { return "", os.ErrNotExist }}
	_, err := Config{Servers: "a", Client: without.Wrap(&http.Client{Transport: endlessRun{}})}.use(t.Context(), tools[0], nil)
	if err == nil || !strings.HasPrefix(err.Error(), "the request was not sent") {
		t.Errorf("got %v, want that the request was not sent", err)
	}
}

func TestErrorsAreShort(t *testing.T) {
	expect, _ := connect(t)
	huge := strings.Repeat("x", 20_000)
	expect(huge, "", "more bytes")
	expect("kinds", `"`+huge+`":1`, "more bytes")
	expect("read", till+`,"handler":["`+huge+`"]`, "more bytes")
}

func TestAnswerOfAProxyIsNoResult(t *testing.T) {
	for status, want := range map[int]string{200: "a page of HTML", 302: "redirects the request to /login", 504: "the result is unknown"} {
		_, err := resultOf(&http.Response{StatusCode: status, Header: http.Header{"Content-Type": {"text/html"}, "Location": {"/login"}}, Body: http.NoBody})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("status %d: got %v, want %q", status, err, want)
		}
	}
}

func TestChangeWithAnUnknownArgumentIsRefused(t *testing.T) {
	expect, _ := connect(t, "all")
	expect("call", till+`,"handler":"pay","input":5,"idempotency_key":"1","dry_run":true`, "dry_run")
	expect("read", till+`,"handler":"count"`, `"Payments":0`)
}
