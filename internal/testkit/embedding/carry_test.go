//go:build integration

package embedding

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// witness notes the tenant that each place has seen.
type witness map[string]string

func (seen witness) app() *holdfast.App {
	note := func(ctx context.Context, place string) (string, error) {
		seen[place] = tenantOf(ctx)
		return "", nil
	}
	event := holdfast.NewEvent("event", func(string) []holdfast.Ref { return []holdfast.Ref{boxes.Ref("a"), boxes.Ref("b")} })
	return appOf(
		boxes.Options(holdfast.EntityOptions[string]{OnCreate: func(ctx *holdfast.InitContext) (string, error) { return work.Call(ctx, "initialiser") }}),
		holdfast.On(boxes, event, func(ctx *holdfast.EventContext[string], in string) error { return errorOf(note(ctx.Context(), in)) }),
		work.Handle(func(ctx context.Context, in string) (string, error) {
			if in == "activity" {
				must(touch.Call(holdfast.ClientFrom(ctx), "a", "ClientFrom"))
			}
			return note(ctx, in)
		}),
		touch.Handle(func(ctx *holdfast.UpdateContext[string], in string) (string, error) {
			if in == "call" {
				touch.Send(ctx, "b", "message of an entity")
				work.Send(ctx, "activity of an entity")
				child.Send(ctx, "", "run of an entity")
				return touch.Tail(ctx, "b", "tail of an entity")
			}
			return note(ctx.Context(), in)
		}),
		child.Handle(func(ctx flow, in string) (string, error) { return note(ctx.Context(), in) }),
		job.Handle(func(ctx flow, _ string) (string, error) {
			must(next.Receive(ctx).Await(ctx))
			must(touch.Call(ctx, "a", "call"))
			must(work.Call(ctx, "activity"))
			must(work.Call(ctx, "local", holdfast.Local()))
			must(child.Call(ctx, "", "child"))
			must(child.Call(ctx, "", "explicit", tenant("other")))
			must(child.Call(ctx, "", "cleared", tenant("")))
			event.Send(ctx, "event")
			work.Send(ctx, "sent activity")
			return child.Tail(ctx, "", "tail")
		}))
}

func TestAllWorkInheritsTheHeadersOfTheStart(t *testing.T) {
	seen := witness{}
	holdfasttest.Once(t, seen.app(), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		must(job.Submit(c, "1", "", tenant("acme")))
		is(t, next.Submit(c, "1", "", tenant("a signaller")), nil)
		must(job.Call(c, "1", "", tenant("a joiner")))
		w.Sleep(c, time.Minute)
	}, holdfasttest.Nodes(2))
	want := witness{"explicit": "other", "cleared": ""}
	for _, place := range []string{"initialiser", "event", "activity", "ClientFrom", "local", "child", "sent activity", "tail",
		"message of an entity", "activity of an entity", "run of an entity", "tail of an entity"} {
		want[place] = "acme"
	}
	equal(t, fmt.Sprint(seen), fmt.Sprint(want))
}

func TestOpenRunKeepsItsHeadersWhenCarryChanges(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		parts := holdfast.Parts{showsTenant, job.Handle(func(ctx flow, _ string) (string, error) {
			must(touch.Call(ctx, "a", ""))
			return tenantOf(ctx.Context()), errorOf(next.Receive(ctx).Await(ctx))
		})}
		for n, app := range []*holdfast.App{holdfast.NewApp("test", parts), appOf(parts), holdfast.NewApp("test", parts)} {
			r.start(app)
			must(job.Submit(r.c, strconv.Itoa(n), "", tenant("acme")))
			if n > 0 {
				is(t, next.Submit(r.c, strconv.Itoa(n-1), ""), nil)
				equal(t, must(job.Result(r.c, strconv.Itoa(n-1))), []string{"", "acme"}[n-1])
			}
			time.Sleep(time.Second)
			r.stop()
		}
	})
}

func TestInvalidHeadersAreRefused(t *testing.T) {
	matches(t, fmt.Sprint(appOf(showsTenant, holdfast.Carry("a b")).Validate()), `carried header "a b"`)
	matches(t, fmt.Sprint(appOf(showsTenant, holdfast.Carry(strings.Split("abcdefg", "")...)).Validate()), "carries 9 headers")
	long := tenant(strings.Repeat("x", 257))
	holdfasttest.Once(t, appOf(showsTenant, job.Handle(func(ctx flow, _ string) (string, error) {
		is(t, errorOf(touch.Call(ctx, "a", "", long)), holdfast.ErrInvalidArgument)
		return job.Call(ctx, "2", "", long)
	})), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		equal(t, len(must(touch.Call(c, "a", "", tenant(strings.Repeat("x", 256))))), 256)
		is(t, errorOf(touch.Submit(c, "a", "", long)), holdfast.ErrInvalidArgument)
		is(t, errorOf(job.Submit(c, "1", "", long)), holdfast.ErrInvalidArgument)
		is(t, errorOf(job.Call(c, "1", "")), holdfast.ErrInvalidArgument)
	})
}

func TestEndUsersSetNoCarriedHeader(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	backend, _ := command(t, "token add backend --role call --tokens "+tokens)
	user, _ := command(t, "token add user --role call --kind box --prefix a: --tokens "+tokens)
	var site http.Handler
	r := newRig(t).start(appOf(showsTenant), func(c *server.Config) { c.Access.Tokens = tokens },
		server.Site("127.0.0.1:0", func(_ *holdfast.Client, api http.Handler) http.Handler {
			site = api
			return api
		}))
	for _, caller := range []struct {
		handler     http.Handler
		token, want string
	}{{r.Handler(), backend, `200 "own"`}, {r.Handler(), user, "403 .*carried header tenant"}, {site, "", "403 .*carried header tenant"}} {
		call := func(ctx context.Context, header string) string {
			return send(ctx, caller.handler, "POST /v1/entities/box/a:1/touch", `""`, "Authorization", "Bearer "+caller.token, "X-Holdfast-Header-"+header, "own")
		}
		matches(t, call(t.Context(), "Tenant"), caller.want)
		equal(t, call(t.Context(), "Other"), `200 ""`)
		equal(t, call(holdfast.WithHeader(t.Context(), "tenant", "acme"), "Tenant"), `200 "acme"`)
		equal(t, call(holdfast.WithHeader(t.Context(), "tenant", ""), "Tenant"), `200 ""`)
	}
}

func TestRequestIDReachesTheLogOfAWorker(t *testing.T) {
	app := appOf(showsTenant, job.Handle(func(ctx flow, in string) (string, error) {
		ctx.Log().Info("first")
		holdfast.LogFrom(ctx.Context()).Info("second")
		return work.Call(ctx, in)
	}), work.Handle(func(ctx context.Context, _ string) (string, error) {
		holdfast.LogFrom(ctx).Info("working")
		if holdfast.AttemptFrom(ctx).Number == 1 {
			return "", errClosed
		}
		return touch.Call(holdfast.ClientFrom(ctx), "a", "")
	}, holdfast.Pool("far")))
	r := newRig(t).start(app, onLoopback)
	var log livetest.Buffer
	var worker sync.WaitGroup
	defer worker.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	worker.Go(func() {
		is(t, server.Work(ctx, server.WorkConfig{App: app, Server: "http://" + r.Addr(), Pool: "far", Logger: slog.New(slog.NewTextHandler(&log, nil))}), nil)
	})
	c := holdfast.Dial("http://" + r.Addr()).With(holdfast.WithHeader(ctx, "Request-Id", "r7"))
	equal(t, must(job.Call(c, "1", "", tenant("acme"))), "acme")
	matches(t, log.String(), "msg=working .*request-id=r7 tenant=acme kind=job key=1 activity=work step=1 attempt=2")
	matches(t, r.send("GET /v1/workflows/job/1/steps", ""), `"log":"level=INFO msg=working`, `"headers":{"request-id":"r7"`)
	is(t, errorOf(peek.Call(c, "1", "")), holdfast.ErrNotFound) // it replays the run
	equal(t, strings.Count(r.log.String(), "kind=job key=1 request-id=r7"), 2)
}
