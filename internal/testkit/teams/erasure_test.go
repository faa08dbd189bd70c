//go:build integration && unix

package teams

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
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
	courier = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("courier")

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
		courier.Send(ctx, ctx.ID(), holdfast.None)
	case "tail":
		courier.Send(ctx, ctx.ID(), holdfast.None)
		return sale.Tail(ctx, ctx.ID(), rest)
	}
	return holdfast.None, nil
}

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
	s := &shop{t: t}
	app := holdfast.NewApp("shop", callees, sale.Handle(followRoute),
		brief.Handle(followRoute).Retain(briefRetention), remembered.Handle(followRoute).Retain(briefRetention).Tombstones(),
		restock.Handle(func(ctx *holdfast.UpdateContext[int], v holdfast.Void) (holdfast.Void, error) {
			ctx.State++
			return v, nil
		}))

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

func (s *shop) erase(target, key string) (erasure erasureResult) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://localhost/v1/erase/"+target+"?children=true", nil)
	s.must(err)
	request.Header.Set("Idempotency-Key", key)

	status, body, err := exchange(s.port.Client(), request)
	if err != nil || status != http.StatusOK {
		s.t.Fatalf("erase %s: got the status %d, %s and %v", target, status, body, err)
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
		{name: "a remote child", route: "courier", target: "sale/1", first: "courier/1 waiting", repeat: unknown + " waiting", anew: unknown + " waiting"},
		{name: "a remote grandchild", route: "sale courier", target: "sale/1", first: "courier/1+ waiting", repeat: unknown, anew: unknown},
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
					courier.Handle(func(_ flow, v holdfast.Void) (holdfast.Void, error) { return v, nil }),
				}, "", "", "")
			})
		})
	}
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
