//go:build integration

package server

import (
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestCheckAndOverviewNameASubscriptionWhoseHandlerIsRenamed(t *testing.T) {
	t.Parallel()
	app := func(name string, options ...holdfast.HandleOption) *holdfast.App {
		update := holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("revenue"), name, options...)
		return holdfast.NewApp("shop", update.Handle(func(_ *holdfast.UpdateContext[int], n int) (int, error) { return n, nil }))
	}
	directory := t.TempDir()
	s := startServer(t, Config{DataDir: directory, App: app("add")}).waitReady()
	s.does(`PUT topics/paid/subscriptions/sum {"kind":"revenue","handler":"add"}`)
	wantFindings(t, checked(t, app("put", holdfast.Alias("add")), 0, "--server", s.Addr()))
	wantFindings(t, checked(t, app("put"), 1, "--server", s.Addr()), "paid: subscription sum would stop")
	endAll(t, s)

	s = startServer(t, Config{DataDir: directory, App: app("put")}).waitReady()
	defer endAll(t, s)
	event := strings.NewReader(`{"specversion":"1.0","id":"1","source":"/","type":"paid","data":1}`)
	response, err := http.Post("http://"+s.Addr()+"/v1/topics/paid", "application/cloudevents+json", event)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	s.answerWith("overview", `"name":"paid sum","problem":"events wait: the program has no handler add`)
}
