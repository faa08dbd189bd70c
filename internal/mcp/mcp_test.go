package mcp

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/server"
)

var (
	waiter = holdfast.NewWorkflow[holdfast.Void, string]("waiter")
	word   = holdfast.NewSignal[string](waiter, "word")
)

// connect returns a function that uses a tool, and expects a text in its result or error.
func connect(t *testing.T, allow ...string) (expect func(tool, arguments, want string), c *holdfast.ClientContext) {
	app := shop.App(waiter.Handle(func(ctx *holdfast.WorkflowContext, _ holdfast.Void) (string, error) {
		return word.Receive(ctx).Await(ctx)
	}))
	s, _ := server.New(server.Config{App: app, DataDir: t.TempDir(), Partitions: 1, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	ended := make(chan error)
	go func() { ended <- s.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	<-s.Ready()
	tools, _ := Config{Servers: s.Addr(), Client: http.DefaultClient, Allow: allow}.newServer()
	near, far := sdk.NewInMemoryTransports()
	_, _ = tools.Connect(t.Context(), far, nil)
	agent, err := sdk.NewClient(&sdk.Implementation{Name: "test"}, nil).Connect(t.Context(), near, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { agent.Close() })
	return func(tool, arguments, want string) {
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
