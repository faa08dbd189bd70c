//go:build integration

package embedding

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/reusetest"
	"github.com/holdfast-io/holdfast/server"
)

var returnsTenantLater = job.Handle(func(ctx flow, _ string) (string, error) {
	_, err := next.Receive(ctx).Await(ctx)
	return tenantOf(ctx.Context()), err
})

func TestRunsSurviveTheReuseOfTheirCallersStrings(t *testing.T) {
	var site http.Handler
	r := newRig(t).start(appOf(returnsTenantLater), server.Site("127.0.0.1:0", func(_ *holdfast.Client, api http.Handler) http.Handler {
		site = api
		return api
	}))
	var memory reusetest.Memory
	ctx := holdfast.WithHeader(t.Context(), memory.String("tenant"), memory.String("acme"))

	run := must(job.Submit(r.Client().With(ctx), memory.String("client"), ""))
	for id, handler := range map[string]http.Handler{"site": site, "mounted": livetest.Direct(r.Handler())} {
		reusing := http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			request.URL.Path = memory.String(request.URL.Path)
			handler.ServeHTTP(w, request)
		})
		matches(t, send(ctx, reusing, "POST /v1/workflows/job/"+id, `""`), "^20")
	}
	memory.Overwrite()

	equal(t, run.ID, "client")
	for _, id := range []string{"client", "site", "mounted"} {
		is(t, next.Submit(r.c, id, ""), nil)
		equal(t, must(job.Result(r.c, id)), "acme")
	}
}

// A server of HTTP/3 reports an address of UDP.
func TestMountedHandlerGuardsUDPButNotUnixSockets(t *testing.T) {
	r := newRig(t).start(appOf(returnsTenantLater))
	for address, want := range map[net.Addr]string{
		&net.UDPAddr{IP: net.ParseIP("192.0.2.1"), Port: 443}: "^403",
		&net.UDPAddr{IP: net.IPv6loopback, Port: 443}:         "^200",
		&net.UnixAddr{Net: "unix", Name: "shop.sock"}:         "^200",
	} {
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, address)
		matches(t, send(ctx, r.Handler(), "GET /v1/whoami", ""), want)
	}
	equal(t, strings.Count(r.log.String(), "the handler"), 0)
}

// The program of docs/guide/how-to/embedding.md relies on these errors.
func TestTombstoneRefusesASecondTrial(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.start(appOf(job.Handle(func(ctx flow, _ string) (string, error) { return "expired", ctx.Sleep(time.Minute) }).Retain(time.Minute).Tombstones()))
		is(t, errorOf(job.Submit(r.c, "ada", "")), nil)
		is(t, errorOf(job.Submit(r.c, "ada", "")), nil)
		time.Sleep(10 * time.Minute)
		is(t, errorOf(job.Submit(r.c, "ada", "")), holdfast.ErrConflict)
		is(t, errorOf(job.Submit(r.c, "\xff", "")), holdfast.ErrInvalidArgument)
	})
}
