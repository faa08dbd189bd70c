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
	t     *testing.T
	app   *holdfast.App
	store *memory.Store
	stop  func() error
	c     *holdfast.ClientContext
	port  livetest.Port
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
	s := &shop{t: t, app: app, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 3}})}
	s.start()
	return s
}

func (s *shop) start() {
	data, err := s.store.Open()
	s.must(err)
	made, err := server.New(server.Config{App: s.app, Host: data, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		Console: server.ConsoleOff, Executors: 2, Logger: slog.New(slog.DiscardHandler)})
	s.must(err)
	s.stop = livetest.Serve(s.t, made)

	s.port.Open(made.Handler())
	s.c = made.Client().With(s.t.Context())
}

func (s *shop) crashAndStart() {
	s.store.Crash()
	s.port.Close()
	_ = s.stop() // the store has crashed
	s.start()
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
	for _, c := range []struct {
		name, route, target string
		onlyEntities        bool

		// The leftovers of the first erasure, of its repeat with the same key, and of a new erasure.
		want string
	}{
		{name: "an entity", target: "shelf/1"},
		{name: "an entity that never was", target: "shelf/2"},
		{name: "a run without children", target: "sale/1"},
		{name: "a local child", route: "sale", target: "sale/1"},
		{name: "a remote child", route: "courier", target: "sale/1", want: "maybe:courier/1 waiting"},
		{name: "a remote grandchild", route: "sale courier", target: "sale/1", want: "maybe:courier/1+ waiting"},
		{name: "a request of a child", route: "sale ledger", target: "sale/1", onlyEntities: true, want: "waiting"},
		{name: "an expired child", route: "brief sale ledger", target: "sale/1", onlyEntities: true, want: "unknown:brief/1+"},
		{name: "the tombstone of a child", route: "remembered sale courier", target: "sale/1", want: "unknown:remembered/1+"},
		{name: "an earlier round of a child", route: "sale tail", target: "sale/1", want: "unknown:sale/1+ waiting"},
		{name: "an expired run", route: "brief sale courier", target: "brief/1+", want: "unknown:brief/1+"},
		{name: "a mistyped id", target: "sale/2", want: "unknown:sale/2"},
	} {
		check := func(t *testing.T, callees holdfast.Part, want string) {
			s := openShop(t, callees)
			s.must(errorOf(restock.Call(s.c, "1", holdfast.None)))
			s.must(errorOf(sale.Call(s.c, "1", c.route)))
			time.Sleep(10 * briefRetention)

			for n, key := range []string{"first", "first", "new"} {
				erasure := s.erase(c.target, key)
				if got := summaryOf(erasure.Left); got != want {
					t.Errorf("erasure %d: got %q, want %q: %+v", n+1, got, want, erasure.Left)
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
				check(t, withFar(kinds...), c.want)
			})
		})
		t.Run(c.name+" in a monolith", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				check(t, holdfast.Parts{
					post.Handle(func(_ *holdfast.UpdateContext[int], v holdfast.Void) (holdfast.Void, error) { return v, nil }),
					courier.Handle(deliver),
				}, "")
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

func TestRetryOfAnErasureByAttributeNamesTheRemoteRunsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := openShopAndFar(t)
		for id, route := range map[string]string{"1": "sale call", "2": "sale call", "3": "call"} {
			s.must(errorOf(sale.Call(s.c, id, route)))
		}

		// The first response is lost in a crash. The client repeats its request by itself.
		var front livetest.Port
		var requests atomic.Int32
		front.Open(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			out := r.Clone(r.Context())
			out.RequestURI, out.URL.Scheme, out.URL.Host = "", "http", "localhost"
			status, body, err := exchange(s.port.Client(), out)
			if err != nil || requests.Add(1) == 1 {
				s.crashAndStart()
				status, body = http.StatusBadGateway, nil
			}
			w.WriteHeader(status)
			w.Write(body)
		}))
		c := holdfast.Dial("localhost", client.WithHTTPClient(front.Client())).With(t.Context())
		erase := func() string {
			var left []holdfast.Leftover
			s.must(errorOf(saleRoute.Erase(c, "sale call", holdfast.WithChildren(), holdfast.ReportLeftovers(&left))))
			return summaryOf(left)
		}

		if got, want := erase(), "courier/1+ courier/2+"; got != want || requests.Load() != 2 {
			t.Errorf("got %q after %d requests, want %q after 2", got, requests.Load(), want)
		}
		if got := erase(); got != "" {
			t.Errorf("a new erasure has listed %q, want nothing", got)
		}
		for id, want := range map[string]string{"sale/1": "courier/1+", "sale/2+": "courier/2+", "sale/3": "courier/3"} {
			if got := summaryOf(s.erase(id, "").Left); got != want {
				t.Errorf("the erasure of %s has listed %q, want %q", id, got, want)
			}
		}
	})
}

func TestErasedIDForgetsItsRemoteRunsWithItsRetention(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := openShopAndFar(t)
		s.must(errorOf(brief.Call(s.c, "1", "call")))

		for n, want := range []string{"courier/1", "courier/1", "unknown:brief/1"} {
			if got := summaryOf(s.erase("brief/1", "").Left); got != want {
				t.Errorf("erasure %d: got %q, want %q", n+1, got, want)
			}
			time.Sleep(briefRetention * 2 / 3)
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
