//go:build integration && unix

package teams

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an erasure names what its target has given to another application, or says that it cannot, and says nothing if
// there is nothing. Method: a real server in virtual time, whose callee is down, so that each request waits.

var (
	shelves = holdfast.NewEntity[int]("shelf")
	restock = holdfast.NewUpdate[holdfast.Void, holdfast.Void](shelves, "restock")

	ledgers = holdfast.NewEntity[int]("ledger")
	post    = holdfast.NewUpdate[holdfast.Void, holdfast.Void](ledgers, "post")
	courier = holdfast.NewWorkflow[string, holdfast.Void]("courier")

	// The input of these workflows is a route: each calls the one that the first word names, and passes on the rest.
	sale       = holdfast.NewWorkflow[string, holdfast.Void]("sale")
	brief      = holdfast.NewWorkflow[string, holdfast.Void]("brief")
	remembered = holdfast.NewWorkflow[string, holdfast.Void]("remembered")
	saleRoute  = holdfast.NewDerivedAttribute(sale, "route", func(route string) string { return route })
)

const briefRetention = time.Minute

func followRoute(ctx flow, route string) (holdfast.Void, error) {
	switch word, rest, _ := strings.Cut(route, " "); word {
	case "sale":
		return sale.Call(ctx, ctx.ID()+"+", rest)
	case "brief":
		return brief.Call(ctx, ctx.ID()+"+", rest)
	case "remembered":
		return remembered.Call(ctx, ctx.ID()+"+", rest)
	case "ledger":
		post.Send(ctx, ctx.ID(), holdfast.None)
	case "courier":
		courier.Send(ctx, ctx.ID(), rest)
	case "call":
		_, _ = courier.Call(ctx, ctx.ID(), "ada") // The run goes on after a conflict.
		return followRoute(ctx, rest)
	case "again":
		return sale.Tail(ctx, ctx.ID(), rest)
	case "tail":
		courier.Send(ctx, ctx.ID(), rest)
		return sale.Tail(ctx, ctx.ID(), rest)
	}
	return holdfast.None, nil
}

func deliver(flow, string) (holdfast.Void, error) { return holdfast.None, nil }

// shop is a server with those workflows.
type shop struct {
	t    *testing.T
	c    *holdfast.ClientContext
	port livetest.Port
}

func withFar(kinds ...holdfast.RemoteKind) holdfast.Part {
	down := new(livetest.Port)
	return holdfast.Remote("far", holdfast.Dial("localhost", client.WithHTTPClient(down.Client())), kinds...)
}

func openShop(t *testing.T, callees holdfast.Part) *shop {
	return serveShop(t, holdfast.NewApp("shop", callees, sale.Handle(followRoute),
		brief.Handle(followRoute).Retain(briefRetention), remembered.Handle(followRoute).Retain(briefRetention).Tombstones(),
		restock.Handle(func(ctx *holdfast.UpdateContext[int], v holdfast.Void) (holdfast.Void, error) {
			ctx.State++
			return v, nil
		})))
}

func serveShop(t *testing.T, app *holdfast.App) *shop {
	s := &shop{t: t}
	data, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 3}}).Open()
	s.must(err)
	made, err := server.New(server.Config{App: app, Host: data, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		Console: server.ConsoleOff, Executors: 2, Logger: slog.New(slog.DiscardHandler)})
	s.must(err)
	livetest.Serve(t, made)

	s.port.Open(made.Handler())
	s.c = made.Client().With(t.Context())
	return s
}

func (s *shop) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

type erasureResult struct {
	Found bool
	Left  []holdfast.Leftover
}

func (s *shop) erase(target, key string) erasureResult {
	s.t.Helper()
	return s.post("/v1/erase/"+target+"?children=true", key)
}

func (s *shop) post(path, key string) (erasure erasureResult) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://localhost"+path, nil)
	s.must(err)
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}

	status, body, err := exchange(s.port.Client(), request)
	if err != nil || status != http.StatusOK {
		s.t.Fatalf("%s: got the status %d, %s and %v", path, status, body, err)
	}
	s.must(json.Unmarshal(body, &erasure))
	return erasure
}

// summaryOf returns the types of the leftovers, with the name of each remote run, and the run that an unknown one is about.
func summaryOf(left []holdfast.Leftover) string {
	var words []string
	for _, l := range left {
		run, _, _ := strings.Cut(l.Remedy, " ")
		switch {
		case l.Type != "remote":
			words = append(words, l.Type)
		case l.Kind == "*" && l.Key == "*" && strings.Contains(l.Remedy, "application far"):
			words = append(words, "unknown:"+run)
		case strings.Contains(l.Remedy, " may "):
			words = append(words, "maybe:"+l.Kind+"/"+l.Key)
		default:
			words = append(words, l.Kind+"/"+l.Key)
		}
	}
	slices.Sort(words)
	return strings.Join(slices.Compact(words), " ")
}

func TestErasureNamesWhatOtherApplicationsHaveOrSaysThatItCannot(t *testing.T) {
	const unknown = "unknown:sale/1"
	for _, c := range []struct {
		name, route, target string
		onlyEntities        bool

		// The leftovers of the first erasure, of its repeat with the same key, and of a new erasure.
		first, repeat, anew string
	}{
		{name: "an entity", target: "shelf/1"},
		{name: "an entity that never was", target: "shelf/2"},
		{name: "a run without children", target: "sale/1", anew: unknown},
		{name: "a local child", route: "sale", target: "sale/1", repeat: unknown, anew: unknown},
		{name: "a remote child", route: "courier", target: "sale/1", first: "maybe:courier/1 waiting", repeat: unknown + " waiting", anew: unknown + " waiting"},
		{name: "a remote grandchild", route: "sale courier", target: "sale/1", first: "maybe:courier/1+ waiting", repeat: unknown, anew: unknown},
		{name: "a request of a child", route: "sale ledger", target: "sale/1", onlyEntities: true, first: "waiting", repeat: unknown, anew: unknown},
		{name: "an expired child", route: "brief sale ledger", target: "sale/1", onlyEntities: true, first: "unknown:brief/1+", repeat: unknown, anew: unknown},
		{name: "the tombstone of a child", route: "remembered sale courier", target: "sale/1", first: "unknown:remembered/1+", repeat: unknown, anew: unknown},
		{name: "an earlier round of a child", route: "sale tail", target: "sale/1", first: "unknown:sale/1+ waiting", repeat: unknown, anew: unknown},
		{name: "an expired run", route: "brief sale courier", target: "brief/1+", first: "unknown:brief/1+", repeat: "unknown:brief/1+", anew: "unknown:brief/1+"},
		{name: "a mistyped id", target: "sale/2", first: "unknown:sale/2", repeat: "unknown:sale/2", anew: "unknown:sale/2"},
	} {
		check := func(t *testing.T, callees holdfast.Part, wants ...string) {
			s := openShop(t, callees)
			s.must(errorOf(restock.Call(s.c, "1", holdfast.None)))
			s.must(errorOf(sale.Call(s.c, "1", c.route)))
			time.Sleep(10 * briefRetention)

			for n, key := range []string{"first", "first", "new"} {
				erasure := s.erase(c.target, key)
				if got := summaryOf(erasure.Left); got != wants[n] {
					t.Errorf("erasure %d: got %q, want %q: %+v", n+1, got, wants[n], erasure.Left)
				}
				if erasure.Found && (key == "new" || strings.HasSuffix(c.target, "/2")) {
					t.Errorf("erasure %d has found %s, which is not stored", n+1, c.target)
				}
			}
		}

		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kinds := []holdfast.RemoteKind{ledgers, courier}
				if c.onlyEntities {
					kinds = kinds[:1]
				}
				check(t, withFar(kinds...), c.first, c.repeat, c.anew)
			})
		})
		t.Run(c.name+" in a monolith", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				check(t, holdfast.Parts{
					post.Handle(func(_ *holdfast.UpdateContext[int], v holdfast.Void) (holdfast.Void, error) { return v, nil }),
					courier.Handle(deliver),
				}, "", "", "")
			})
		})
	}
}

// openShopAndFar returns a shop whose callee is up.
func openShopAndFar(t *testing.T) (near, far *shop) {
	far = serveShop(t, holdfast.NewApp("far", courier.Handle(deliver)))
	return openShop(t, holdfast.Remote("far", holdfast.Dial("localhost", client.WithHTTPClient(far.port.Client())), courier)), far
}

// An erasure there cannot be undone, so a wrong entry would destroy the data of another customer.
func TestErasureClaimsOnlyTheRemoteRunsThatItsTargetHasStarted(t *testing.T) {
	for _, c := range []struct{ name, stranger, route, want string }{
		{name: "its own run", route: "call", want: "courier/1"},
		{name: "a joined run", stranger: "ada", route: "call", want: "spared"},
		{name: "a refused call", stranger: "bob", route: "call"},
		{name: "a sent start", route: "courier ada", want: "maybe:courier/1"},
		{name: "a refused call and a sent start", stranger: "bob", route: "call courier ada", want: "dead_letter maybe:courier/1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, far := openShopAndFar(t)
				if c.stranger != "" {
					s.must(errorOf(courier.Call(far.c, "1", c.stranger)))
				}
				s.must(errorOf(sale.Call(s.c, "1", c.route)))
				time.Sleep(time.Minute)

				left := s.erase("sale/1", "first").Left

				if got := summaryOf(left); got != c.want {
					t.Errorf("got %q, want %q: %+v", got, c.want, left)
				}
				if again := s.post("/v1/bulk/workflows/erase?find=ada&until=0s", ""); len(again.Left) > 0 {
					t.Errorf("a copy has kept the input: %+v", again.Left)
				}
			})
		})
	}
}

func TestErasureDoesNotSpareARemoteRunThatARestartHasJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isMended atomic.Bool
		far := serveShop(t, holdfast.NewApp("far", courier.Handle(func(flow, string) (holdfast.Void, error) {
			if !isMended.Load() {
				return holdfast.None, holdfast.ErrConflict
			}
			return holdfast.None, nil
		})))
		s := openShop(t, holdfast.Remote("far", holdfast.Dial("localhost", client.WithHTTPClient(far.port.Client())), courier))
		s.must(errorOf(sale.Call(s.c, "1", "call")))

		// The other team mends the failed run, so the start after the restart finds it completed.
		isMended.Store(true)
		s.must(courier.Restart(far.c, "1"))
		s.must(errorOf(courier.Result(far.c, "1")))
		s.must(sale.RestartWith(s.c, "1", withChildren))
		s.must(errorOf(sale.Result(s.c, "1")))

		left := s.erase("sale/1", "first").Left

		if got, want := summaryOf(left), "maybe:courier/1"; got != want {
			t.Errorf("got %q, want %q: %+v", got, want, left)
		}
	})
}

func TestCopiesOfEarlierRoundsAreErasedAsTheRemedySays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := openShopAndFar(t)
		s.must(errorOf(sale.Call(s.c, "1", "call again")))

		for n, want := range []string{"unknown:sale/1", "courier/1", ""} {
			path := "/v1/bulk/workflows/erase?find=ada&until=0s"
			if n == 0 {
				path = "/v1/erase/sale/1?children=true"
			}
			if left := s.post(path, "").Left; summaryOf(left) != want {
				t.Errorf("erasure %d: got %+v, want %q", n+1, left, want)
			}
		}
	})
}

func TestErasureSaysThatItsListOfRemoteRunsIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openShop(t, withFar(courier))
		for n := range 1001 {
			s.must(errorOf(sale.Call(s.c, fmt.Sprint(n), "courier")))
		}
		time.Sleep(time.Second)

		var left []holdfast.Leftover
		s.must(errorOf(saleRoute.Erase(s.c, "courier", holdfast.WithChildren(), holdfast.ReportLeftovers(&left))))

		runs, notices := 0, 0
		for _, l := range left {
			if l.Kind == "courier" {
				runs++
			}
			if l.Type == "remote" && l.Key == "*" && strings.Contains(l.Remedy, "full") {
				notices++
			}
		}
		if runs != 1000 || notices != 1 {
			t.Errorf("got %d remote runs and %d notices of a full list, want 1000 and 1", runs, notices)
		}

		// A loop that erases until nothing is left comes to an end.
		left = nil
		s.must(errorOf(saleRoute.Erase(s.c, "courier", holdfast.WithChildren(), holdfast.ReportLeftovers(&left))))
		if len(left) > 0 {
			t.Errorf("got the leftovers %v in the repeat, want none", left)
		}
	})
}
