package kar_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/worker"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// Goal: the engine takes each completion that a sidecar lets through. Method: completions of random shapes are
// filled to the last byte that a sidecar allows, and end an invocation behind which the largest one waits.

var engineLimits = limits.Limits{}.WithDefaults()

// filler is the source of large values.
var filler = make([]byte, session.BytesMax)

// randomCompletion returns a completion in which names, framing or values may each dominate.
func randomCompletion(random *rand.Rand) *remote.Completion {
	upTo := func(sizes ...int) int { return sizes[random.IntN(len(sizes))] }
	name := func(sizes ...int) string { return strings.Repeat("n", upTo(sizes...)) }
	c := &remote.Completion{Request: "r", Result: remote.Result{Status: uint16(upTo(200, 500)), Body: filler[:upTo(0, 3<<20)]}}

	field := remote.FieldSubmap + name(1, 100)
	for n := range upTo(0, 100, 30_000) {
		c.Changes = append(c.Changes, remote.Change{Kind: remote.ChangePut, Field: field, Key: fmt.Sprint(n)})
	}

	target := name(1, 900)
	for n := range upTo(0, 1, 1000) {
		send := remote.Outgoing{Call: remote.Call{Occurrence: uint32(n)}, Invocation: invocation(remote.InvocationTell, target, "/m")}
		if random.IntN(2) == 0 {
			reminder := codec.Append(nil, &kar.Reminder{Path: "/m", Due: 1})
			send.Changes = []remote.Change{{Kind: remote.ChangePut, Field: kar.FieldReminders, Key: fmt.Sprint(target, n), Value: reminder}}
		}
		c.Sends = append(c.Sends, send)
	}

	if random.IntN(2) == 0 {
		tail := invocation(remote.InvocationCall, []string{"x", "y"}[random.IntN(2)], "/"+name(1, 2<<20))
		tail.Body = filler[:upTo(0, 2<<20)]
		c.Tail, c.Release, c.Result = &tail, random.IntN(2) == 0, remote.Result{}
	}
	return c
}

// fill adds the largest value that a sidecar lets through, and reports whether there was room for one.
func fill(c *remote.Completion) bool {
	w := worker.New(worker.Config{})
	c.Changes = append(c.Changes, remote.Change{Kind: remote.ChangePut, Field: remote.FieldState, Key: "filler"})
	value := &c.Changes[len(c.Changes)-1].Value
	for step := len(filler) / 2; step > 0; step /= 2 {
		if *value = filler[:len(*value)+step]; w.Excess(c) != "" {
			*value = filler[:len(*value)-step]
		}
	}
	return w.Excess(c) == ""
}

func TestEngineTakesEachCompletionThatASidecarLetsThrough(t *testing.T) {
	next := invocation(remote.InvocationTell, "x", "/"+strings.Repeat("p", 2<<20))
	next.Request, next.Flow = "next", "next"
	next.Body = filler[:engineLimits.RecordBytesMax-next.Size()]
	queue := fields{"q": {fmt.Sprintf("%016x", 0): codec.Append(nil, &next)}}

	filled := 0
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := randomCompletion(random)
		if !fill(c) {
			continue
		}
		filled++
		active := kar.Active{Request: "r", Kind: remote.InvocationTell}
		if seed%2 == 0 {
			active.Kind, active.To.Entity = remote.InvocationCall, msg.Ref{Kind: kar.KindActor, Key: "a/C/caller"}
		}

		turn := turnOf(kar.HandlerDone, msg.MessageSend, &kar.Actor{Flow: "f", Active: []kar.Active{active}, Next: 1, Waiting: 1}, c, queue)
		o := outcomeOf(t, turn)

		if size := len(turn.Message.Payload.Body); size >= min(session.BytesMax, msg.WideResultBytes(engineLimits.RecordBytesMax)) {
			t.Errorf("seed %d: the completion has %d bytes, which no frame carries", seed, size)
		}
		if o.Size() > msg.WideTurnBytes(engineLimits.RecordBytesMax) || len(o.Root.Body) > engineLimits.StateBytesMax {
			t.Errorf("seed %d: the turn writes %d bytes with a root of %d, which the engine refuses", seed, o.Size(), len(o.Root.Body))
		}
		if len(o.Changes) < len(c.Changes) || len(o.Tasks) != 1 {
			t.Errorf("seed %d: got %d of %d changes and %d tasks, want all changes and the next invocation", seed, len(o.Changes), len(c.Changes), len(o.Tasks))
		}
	}
	if filled < 15 {
		t.Errorf("only %d completions had room for a value", filled)
	}
}

func TestSidecarCountsTheNamesOfChanges(t *testing.T) {
	c := new(remote.Completion)
	submap := remote.FieldSubmap + strings.Repeat("m", 1000)
	for n := range 20_000 {
		c.Changes = append(c.Changes, remote.Change{Kind: remote.ChangePut, Field: submap, Key: fmt.Sprint(n)})
	}
	if worker.New(worker.Config{}).Excess(c) == "" {
		t.Errorf("a completion of %d bytes was let through", len(codec.Append(nil, c)))
	}
}

// A deleted actor sends each of its subscriptions to its topic, and no sidecar knows their size.
func TestCompletionWithTooManyEffectsEndsItsInvocation(t *testing.T) {
	next := invocation(remote.InvocationTell, "x", "/m")
	state := fields{"q": {fmt.Sprintf("%016x", 0): codec.Append(nil, &next)}, "e": {}}
	subscription := codec.Append(nil, &kar.Subscription{Topic: "t", Path: strings.Repeat("p", 6<<20)})
	for n := range 5 {
		state["e"][fmt.Sprintf("%016x", n)] = subscription
	}
	actor := &kar.Actor{Flow: "f", Active: []kar.Active{{Request: "r", Kind: remote.InvocationDelete}}, Next: 1, Waiting: 1}

	o := outcomeOf(t, turnOf(kar.HandlerDone, msg.MessageSend, actor, &remote.Completion{Request: "r", Result: remote.Result{Status: 200}}, state))

	if len(o.Tasks) != 1 || len(o.Changes) != 1 || len(o.Sends) != 1 {
		t.Fatalf("got %d tasks, %d changes and %d messages, want only the next invocation and a dead letter", len(o.Tasks), len(o.Changes), len(o.Sends))
	}
	if reason := o.Sends[0].Headers[0].Value; !strings.Contains(reason, "would write too much") {
		t.Errorf("got the dead letter %q, want the size as its reason", reason)
	}
}

func TestCallerGets413ForAnInvocationThatNoCompletionCouldStart(t *testing.T) {
	i := invocation(remote.InvocationCall, "x", "/m")
	i.Body = filler[:engineLimits.RecordBytesMax]
	if o := outcomeOf(t, turnOf(kar.HandlerInvoke, msg.MessageCall, nil, &i, nil)); o.Err == nil || o.Err.Code != msg.CodePayloadTooLarge {
		t.Errorf("from outside: got the error %v, want %s", o.Err, msg.CodePayloadTooLarge)
	}

	i.To.Entity = msg.Ref{Kind: kar.KindActor, Key: "a/C/caller"}
	o := outcomeOf(t, turnOf(kar.HandlerInvoke, msg.MessageSend, nil, &i, nil))
	var told kar.Told
	if len(o.Sends) != 1 || codec.Decode("Told", o.Sends[0].Payload.Body, &told) != nil || told.Result.Status != 413 || len(o.Tasks) > 0 {
		t.Errorf("from an actor: got %d messages, %d tasks and the result %+v, want only status 413", len(o.Sends), len(o.Tasks), told.Result)
	}
}
