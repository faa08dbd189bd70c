//go:build integration

package mcp

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// Goal: an agent cannot use the login of an application at another one. Method: each tool that runs a handler names the
// kinds of Remote, and the first request that leaves must be a later one of the application's own code.

// recorder is the network to another application. It notes the path of the first request, and answers none.
type recorder chan string

func (first recorder) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case first <- r.URL.Path:
	default:
	}
	return nil, errors.New("connection refused")
}

func TestAgentsNeitherFindNorRunTheHandlersOfRemote(t *testing.T) {
	purses := holdfast.NewEntity[int]("purse")
	debit := holdfast.NewUpdate[int, int](purses, "debit")
	bill := holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("clerk"), "bill")
	first := make(recorder, 1)
	partner := holdfast.Dial("http://localhost", client.WithHTTPClient(&http.Client{Transport: first}))
	expect, _ := connectTo(t, holdfast.NewApp("shop",
		holdfast.Remote("partner", partner, purses, holdfast.NewWorkflow[int, int]("parcel")),
		bill.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
			debit.Send(ctx, "billed", cents)
			return 0, nil
		})), "all")

	// The list names the children in the other application for operators, but offers no handler of theirs.
	kinds := expect("kinds", "", `"bill"`)
	for _, name := range []string{"remote.partner", "purse", "parcel", "debit", "request", "run"} {
		if strings.Contains(kinds, `"name":"`+name+`"`) {
			t.Errorf("got %s, want no %s", kinds, name)
		}
	}

	const (
		closed  = "only from the code of this application"
		key     = `,"idempotency_key":"1"`
		request = `,"input":{"sender":"clerk/a","kind":"purse","key":"a","handler":"debit","input":5,"idempotency_key":"k"}`
	)
	expect("call", `"kind":"remote.partner","key":"a","handler":"request"`+request+key, closed)
	expect("read", `"kind":"remote.partner","key":"a","handler":"request"`+request, closed)
	expect("start", `"name":"remote.partner.parcel","id":"a","input":0`+key, closed)
	expect("signal", `"name":"remote.partner.parcel","id":"a","signal":"request"`+request+key, closed)
	expect("request", `"name":"remote.partner.parcel","id":"a","request":"request"`+request+key, closed)

	const missing = "404 Not Found"
	expect("call", `"kind":"purse","key":"a","handler":"debit","input":5`+key, missing)
	expect("read", `"kind":"purse","key":"a","handler":"debit","input":5`, missing)
	expect("start", `"name":"parcel","id":"a","input":0`+key, missing)
	expect("signal", `"name":"parcel","id":"a","signal":"arrived"`+key, missing)
	expect("request", `"name":"parcel","id":"a","request":"ask"`+key, missing)
	expect("list_entities", `"kind":"purse"`, missing)

	expect("list_entities", `"kind":"remote.partner"`, `"entities":[]`)
	expect("list_workflows", "", `"total":0`)
	expect("call", `"kind":"clerk","key":"a","handler":"bill","input":5`+key, "0")
	if path := <-first; !strings.HasPrefix(path, "/v1/entities/purse/billed/debit") {
		t.Errorf("got a request to %s, want that of the clerk", path)
	}
}
