//go:build integration

package tck_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/crdtmodel"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: each command, side effect, forward and event takes effect once although processes are
// killed. Method: each command appends a unique token to its entity, and causes another
// command that appends it to a second one. At the end the entities must have exactly the
// tokens of the commands. A CRDT counts their bytes.

var rounds = flag.Int("rounds", 0, "how often a drill kills each of its victims (default 1, and 3 in the full test)")

// drill is a set of callers.
type drill struct {
	t          *testing.T
	proxy      *grpc.ClientConn
	proxyDies  bool // so calls may end without an answer
	mu         sync.Mutex
	tokens     map[place][]string // of the commands that have taken effect
	unanswered []order            // commands without a key, each the last of its entity
}

// place is an entity, or an action.
type place struct{ service, id string }

// order is a command of a drill.
type order struct {
	source, sink place
	token        string
	link         string // from the source to the sink: one of links
	keyed        bool   // the token is also the idempotency key
}

var (
	stateful = []string{model.Sourced, model.Value, model.CRDT}
	sources  = slices.Concat(stateful, []string{model.Action, model.LogOne})
	links    = []string{"effect {id: %q}", "effect {id: %q synchronous: true}", "forward {id: %q}"}
)

// request returns the method and the request of an order.
func (o order) request() (path string, request proto.Message) {
	route := model.Route(o.sink.service, o.sink.id, o.token)
	switch path = "/" + o.source.service; o.source.service {
	case model.Action:
		path += "/ProcessUnary"
		return path, parse(methodOf(path).Input(), each("groups {steps {reply {}} steps {"+o.link+"}}", route))
	case model.LogOne:
		path += "/EmitEvent"
		return path, parse(methodOf(path).Input(), fmt.Sprintf("id: %q event_one {step {forward {message: %q}}}", o.source.id, route))
	}
	path, request = path+"/Process", model.Append(o.source.service, o.source.id, o.token)
	proto.Merge(request, parse(methodOf(path).Input(), each("actions {"+o.link+"}", route)))
	return path, request
}

func (d *drill) invoke(ctx context.Context, path string, request proto.Message) (proto.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	response := newMessage(methodOf(path).Output())
	return response, d.proxy.Invoke(ctx, path, request, response)
}

// send sends an order, and reports whether it got an answer. It repeats an order with a key.
func (d *drill) send(o order) bool {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	if o.keyed {
		ctx = metadata.AppendToOutgoingContext(ctx, "idempotency-key", o.token)
	}
	path, request := o.request()
	lost := func(err error) bool { return d.proxyDies && status.Code(err) == codes.Unavailable }
	reply := new(emptypb.Empty) // after a forward, it has the type of the sink
	err := d.proxy.Invoke(ctx, path, request, reply)
	for o.keyed && lost(err) {
		time.Sleep(10 * time.Millisecond)
		err = d.proxy.Invoke(ctx, path, request, reply)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err == nil:
		d.note(o)
	case lost(err):
		d.unanswered = append(d.unanswered, o)
	default:
		d.t.Errorf("%+v: %v", o, err)
	}
	return err == nil
}

// note records that an order has taken effect.
func (d *drill) note(o order) {
	d.tokens[o.sink] = append(d.tokens[o.sink], o.token)
	if slices.Contains(stateful, o.source.service) {
		d.tokens[o.source] = append(d.tokens[o.source], o.token)
	}
}

// mixedCaller returns a function that sends the next order of a caller. Sources take turns.
// A caller has its own sources, and shares the sinks.
func (d *drill) mixedCaller(caller int) func(n int) {
	random, generation := rand.New(rand.NewPCG(1, uint64(caller))), 0
	return func(n int) {
		o := order{
			source: place{sources[(caller+n)%len(sources)], fmt.Sprintf("PNCounter-%d-%d", caller, generation)},
			sink:   place{stateful[random.IntN(len(stateful))], fmt.Sprint("PNCounter-sink-", random.IntN(2))},
			token:  fmt.Sprintf("%d.%d;", caller, n),
			link:   links[random.IntN(len(links))],
		}
		// Only the state of its source can tell the fate of an order without key and answer.
		o.keyed = random.IntN(2) == 0 || d.proxyDies && !slices.Contains(stateful, o.source.service)
		if !d.send(o) {
			generation++
		}
	}
}

// run kills and restarts each group of victims in each round, while callers work. Between two
// kills, each caller ends a number of calls.
func (d *drill) run(callers, calls int, newCaller func(caller int) func(n int), victims ...[]*process) {
	var running sync.WaitGroup
	var stop atomic.Bool
	defer running.Wait()
	defer stop.Store(true)
	ended := make([]atomic.Int64, callers)
	for caller := range callers {
		running.Go(func() {
			for call, n := newCaller(caller), 0; !stop.Load() && !d.t.Failed(); n++ {
				call(n)
				ended[caller].Add(1)
			}
		})
	}
	kills := slices.Repeat(victims, cmp.Or(*rounds, fulltest.Count(1, 3)))
	for _, group := range kills {
		d.waitForCalls(ended, calls)
		for _, p := range group {
			p.Kill()
		}
		for _, p := range group {
			p.start()
			p.listening()
		}
	}
	d.t.Logf("cloudstate drill: %d commands, %d kills", d.waitForCalls(ended, calls), len(kills))
}

// waitForCalls waits for more calls of each caller, and returns the number of all calls.
func (d *drill) waitForCalls(ended []atomic.Int64, more int) (total int64) {
	before := make([]int64, len(ended))
	for i := range ended {
		before[i] = ended[i].Load()
	}
	for i := range ended {
		livetest.Eventually(d.t, "each caller continues", func() bool { return ended[i].Load() >= before[i]+int64(more) || d.t.Failed() })
		total += ended[i].Load()
	}
	if d.t.Failed() {
		d.t.FailNow()
	}
	return total
}

// stateOf returns the text in a response of an entity, and its length. A CRDT has only that.
func stateOf(response proto.Message) (text string, length int) {
	if counter, ok := response.(*crdtmodel.Response); ok {
		return "", int(counter.State.GetPncounter().GetValue())
	}
	text = response.(interface{ GetMessage() string }).GetMessage()
	return text, len(text)
}

// surplus returns the tokens of an entity, and the number of its bytes beyond the noted ones.
func (d *drill) surplus(p place) (tokens []string, bytes int) {
	path := "/" + p.service + "/Process"
	response, err := d.invoke(d.t.Context(), path, parse(methodOf(path).Input(), each("id: %q", p.id)))
	if err != nil {
		d.t.Fatalf("read %v: %v", p, err)
	}
	text, length := stateOf(response)
	tokens = strings.SplitAfter(text, ";")
	return tokens[:len(tokens)-1], length - len(strings.Join(d.tokens[p], ""))
}

// check compares the entities with the orders. An order without an answer must have reached
// both of its entities or neither.
func (d *drill) check() {
	for _, o := range d.unanswered {
		if _, bytes := d.surplus(o.source); bytes > 0 {
			d.note(o)
		}
	}
	for p := range d.tokens { // callers do not wait for all side effects and events
		livetest.Eventually(d.t, fmt.Sprint(p, " has all tokens"), func() bool { _, bytes := d.surplus(p); return bytes >= 0 })
	}
	time.Sleep(100 * time.Millisecond) // a duplicate could arrive late
	for p, want := range d.tokens {
		got, bytes := d.surplus(p)
		slices.Sort(got)
		slices.Sort(want)
		if bytes != 0 || p.service != model.CRDT && !slices.Equal(got, want) {
			d.t.Errorf("%v has %d bytes too many:\n got %v\nwant %v", p, bytes, got, want)
		}
	}
}

// mixedDrill uses all kinds of entities while victims are killed.
func mixedDrill(t *testing.T, proxy *process, victims ...[]*process) {
	d := &drill{t: t, proxy: dial(t, proxy.listening().address), tokens: map[place][]string{}}
	d.proxyDies = slices.Contains(slices.Concat(victims...), proxy)
	d.run(len(sources), len(sources), d.mixedCaller, victims...)
	d.check()
}

// addBallast creates large entities until the test ends. They push the others out of the server's memory.
func (d *drill) addBallast() {
	text := strings.Repeat("x", ballasttest.Memory/8)
	for n := 0; d.t.Context().Err() == nil; n++ {
		_, _ = d.invoke(d.t.Context(), "/"+model.Value+"/Process", model.Append(model.Value, fmt.Sprint("ballast-", n), text)) // ballasttest.Prove checks the effect
		time.Sleep(20 * time.Millisecond)
	}
}

func startAll(t *testing.T, flags ...string) (function, server, proxy *process) {
	function, address := startModel(t), livetest.FreeAddress(t)
	server = startProcess(t, address, append(launcher.Self("serve", "--data", t.TempDir(), "--listen", address, "--partitions", "4"), flags...)...).listening()
	return function, server, startProxy(t, function.address, "--server", address)
}

func TestNoCallFailsWhenFunctionAndServerAreKilled(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	t.Parallel()
	function, server, proxy := startAll(t, ballasttest.Flag)
	var adding sync.WaitGroup
	t.Cleanup(adding.Wait)
	d := &drill{t: t, proxy: dial(t, proxy.listening().address)}
	adding.Go(d.addBallast)
	mixedDrill(t, proxy, []*process{function}, []*process{server}, []*process{server, function})
	ballasttest.Prove(t, server.address)
}

func TestCommandsTakeEffectOnceWhenTheProxyIsKilled(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	function, server, proxy := startAll(t)
	mixedDrill(t, proxy, []*process{proxy}, []*process{function, server, proxy})
}

func TestCommandsTakeEffectOnceWhenAProxyWithDataIsKilled(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	proxy := startProxy(t, startModel(t).address, "--server", "127.0.0.1:0", "--data", t.TempDir())
	mixedDrill(t, proxy, []*process{proxy})
}

// TestSideEffectsThatEndTheProxyAreGivenUp starts a proxy with --data again each time that its user
// function has ended it.
func TestSideEffectsThatEndTheProxyAreGivenUp(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	const startsMax = 15 // five or six are usual
	server, path := livetest.FreeAddress(t), "/"+model.Sourced+"/Process"
	proxy := startProxy(t, livetest.FreeAddress(t), append([]string{"--server", server, "--data", t.TempDir(), "--"}, launcher.Self("model", "fragile")...)...)
	effects := each("actions {effect {id: %q}}", model.Route(model.Value, "b", "1"), model.Route(model.Value, "c", "1"))
	if _, err := (&drill{proxy: dial(t, proxy.address)}).invoke(t.Context(), path, parse(methodOf(path).Input(), `id: "a" `+effects)); err != nil {
		t.Fatal(err)
	}
	for start := 1; start <= startsMax; start++ {
		var ended bool
		livetest.Eventually(t, "the proxy ends, or has two dead letters", func() bool {
			select {
			case <-proxy.Exited():
				ended = true
			default:
			}
			letters := fetch(http.MethodGet, server+"/v1/dead-letters", "")
			return ended || strings.Contains(letters, "tck-model/b") && strings.Contains(letters, "tck-model/c")
		})
		if !ended {
			t.Logf("start %d has two dead letters", start)
			return
		}
		proxy.start()
	}
	t.Errorf("the proxy has ended %d times, want two dead letters before", startsMax)
}

// TestFiftyCallersSeeEachChangeWhenTheFunctionIsKilled gives each caller an entity. Without
// keys and retries, each answer must show all earlier commands once.
func TestFiftyCallersSeeEachChangeWhenTheFunctionIsKilled(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	t.Parallel()
	function := startModel(t)
	d := &drill{t: t, proxy: dial(t, startProxy(t, function.address, "--server", "127.0.0.1:0", "--data", t.TempDir()).listening().address)}
	d.run(50, 6, func(caller int) func(int) { // six events include a snapshot
		service, id := stateful[caller%len(stateful)], fmt.Sprint("PNCounter-", caller)
		return func(n int) {
			response, err := d.invoke(t.Context(), "/"+service+"/Process", model.Append(service, id, "x"))
			if _, length := stateOf(response); err != nil || length != n+1 {
				t.Errorf("%s %s: got %d changes and the error %v, want %d and none", service, id, length, err, n+1)
			}
		}
	}, []*process{function})
}
