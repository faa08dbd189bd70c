package kar_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// Goal: each waiter gets a result once, in records that the engine takes. Between two records, the state and the
// message are those of a result that has not arrived, so that release 0.8.0 can go on. Method: the turns run one
// after another, each from what the one before has written.

func waitersOf(count int) []remote.Address {
	waiters := make([]remote.Address, count)
	for n := range waiters {
		waiters[n].Reply.Invocation = msg.InvocationID{byte(n), byte(n >> 8), 1}
	}
	return waiters
}

// checkFits fails if the engine would refuse an outcome of a kind.
func checkFits(t *testing.T, kind string, o *msg.Outcome) {
	t.Helper()
	kinds := kar.New(kar.Config{}).Describe().Kinds
	described := kinds[slices.IndexFunc(kinds, func(k msg.Kind) bool { return k.Name == kind })]
	limit := engineLimits.RecordBytesMax
	if described.Wide {
		limit = msg.WideTurnBytes(limit)
	}
	if o.Size() > limit || len(o.Root.Body) > max(described.StateBytesMax, engineLimits.StateBytesMax) {
		t.Fatalf("a turn writes %d bytes with a root of %d, which the engine refuses", o.Size(), len(o.Root.Body))
	}
}

// deliver runs the turn of a result and those that follow from it, and returns the last outcome.
// It gives each other outcome to between.
func deliver(t *testing.T, turn *msg.Turn, waiters []remote.Address, resultBytes int, between func(*msg.Outcome)) *msg.Outcome {
	t.Helper()
	first := turn.Message.Payload.Body
	for {
		o := outcomeOf(t, turn)
		checkFits(t, turn.Message.Target.Kind, o)
		for _, reply := range o.Replies {
			if len(waiters) == 0 || reply.To != waiters[0].Reply || len(reply.Payload.Body) < resultBytes {
				t.Fatalf("got %d bytes for %v, want the result for the first of %d waiters", len(reply.Payload.Body), reply.To, len(waiters))
			}
			waiters = waiters[1:]
		}
		if len(waiters) == 0 && len(o.Sends) == 0 {
			return o
		}

		if len(o.Replies) == 0 || len(o.Sends) != 1 {
			t.Fatalf("got %d replies and %d messages with %d waiters left, want a reply and one message", len(o.Replies), len(o.Sends), len(waiters))
		}
		next := o.Sends[0]
		if next.Target != turn.Message.Target || next.Handler != kar.HandlerResult || !slices.Equal(readByOldRelease(t, next.Payload), first) {
			t.Fatalf("got %s with %d bytes for %s, want the same message again", next.Handler, len(next.Payload.Body), next.Target)
		}
		between(o)
		turn.State.Root, turn.Message.Payload = *o.Root, next.Payload
	}
}

// oldTold has the fields of kar.Told that release 0.8.0 knows.
type oldTold kar.Told

func (t *oldTold) Fields(v *codec.Visitor) {
	v.Text(1, &t.Request)
	v.Sub(2, &t.Call)
	v.Sub(3, &t.Result)
}

// readByOldRelease returns the encoding of what release 0.8.0 reads from the message of a result.
func readByOldRelease(t *testing.T, p msg.Payload) []byte {
	t.Helper()
	var told oldTold
	if err := codec.Decode("Told", p.Body, &told); err != nil {
		t.Fatal(err)
	}
	return codec.Append(nil, &told)
}

// The first record may answer the live attempt. After a tail call to itself, the method can repeat the call
// under the same name, while the result for the other waiters is still on its way.
func TestResultForTheRemainingWaitersAnswersNoLaterCall(t *testing.T) {
	call, waiters := remote.Call{Occurrence: 1}, waitersOf(4)
	turnAt := func(sequence uint32, waiters []remote.Address, told *kar.Told) *msg.Turn {
		actor := &kar.Actor{Flow: "f", Active: []kar.Active{{Request: "r", Sequence: sequence, Calls: 1}}}
		state := fields{"c:r": {call.Key(): codec.Append(nil, &kar.Sent{Pending: true, Waiters: waiters})}}
		return turnOf(kar.HandlerResult, msg.MessageSend, actor, told, state)
	}
	told := &kar.Told{Request: "r", Call: call, Result: remote.Result{Status: 200, Body: filler[:7_000_000]}}
	again := outcomeOf(t, turnAt(0, waiters[:3], told)).Sends[0]

	for _, later := range [][]remote.Address{waiters[3:], nil} {
		turn := turnAt(1, later, told)
		turn.Message.Payload = again.Payload

		o := outcomeOf(t, turn)

		if len(o.Replies)+len(o.Changes) > 0 || !slices.Equal(o.Root.Body, turn.State.Root.Body) {
			t.Errorf("with %d waiters: got %d replies and %d changes, want the later call to stay open", len(later), len(o.Replies), len(o.Changes))
		}
	}
}

// Each attempt that a crash has ended leaves a waiter, and any of them may be the live one.
func TestCallAnswersItsWaitersInRecordsThatFit(t *testing.T) {
	const largest = 8<<20 - 64<<10 // of a service, after a tail call
	for _, kind := range []string{kar.KindActor, kar.KindService} {
		for _, c := range []struct{ waiters, bytes int }{{1, largest}, {2, largest}, {5, largest}, {3, 3 << 20}, {10, 3 << 20}, {40, 900 << 10}} {
			t.Run(fmt.Sprint(kind, c), func(t *testing.T) {
				call, waiters := remote.Call{Occurrence: 1}, waitersOf(c.waiters)
				state := fields{"c:r": {call.Key(): codec.Append(nil, &kar.Sent{Pending: true, Waiters: waiters})}}
				told := &kar.Told{Request: "r", Call: call, Result: remote.Result{Status: 200, Body: filler[:c.bytes]}}
				turn := turnOf(kar.HandlerResult, msg.MessageSend, &kar.Actor{Flow: "f", Active: []kar.Active{{Request: "r", Calls: 1}}}, told, state)
				turn.Message.Target.Kind = kind

				last := deliver(t, turn, waiters, c.bytes, func(o *msg.Outcome) {
					if !slices.Equal(o.Root.Body, turn.State.Root.Body) {
						t.Fatal("the root has changed before the last waiter has its result")
					}
					state["c:r"][call.Key()] = o.Changes[0].Value
				})

				var root kar.Actor
				if err := codec.Decode("Actor", last.Root.Body, &root); err != nil || root.Active[0].Calls != 0 {
					t.Errorf("got %+v and the error %v, want no open call", root, err)
				}
			})
		}
	}
}

// runTurns runs the engine without any attempt, until it is idle or a condition holds. All records are durable then.
func (w *world) runTurns(until func() bool) {
	for w.sync(); !until() && len(w.runs)+len(w.parcels) > 0; w.sync() {
		if len(w.runs) > 0 {
			r := w.runs[0]
			w.runs = w.runs[1:]
			w.step(r.p, r.turn.Ended(w.outcome(r.turn)))
			continue
		}
		next := w.parcels[0]
		w.parcels = w.parcels[1:]
		w.step(next.to, next.c)
	}
}

func TestWaitersGetALargeResultAfterACrashBetweenItsRecords(t *testing.T) {
	const waiters, bytes = 4, 7_500_000
	w, never := newWorld(1, none), func() bool { return false }
	outer, call := invocation(remote.InvocationTell, "x", "/m"), remote.Call{Occurrence: 1}
	outer.Request, outer.Flow = "r", "f"
	request := func(lane int, handler string, input codec.Noun, answered func(msg.Reply)) {
		w.request(&msg.Request{Operation: msg.OperationCall, Target: kar.RefOf(&outer), Handler: handler, Payload: msg.Payload{Body: codec.Append(nil, input)},
			Identity: msg.Identity{Session: msg.SessionID{byte(lane + 1)}, SessionNumber: 1}}, answered)
	}
	answered := map[int]bool{}
	wait := func() {
		operate := &remote.Request{Name: "r", Sends: []remote.Outgoing{{Call: call, Invocation: invocation(remote.InvocationCall, "y", "/slow")}}}
		for lane := range waiters {
			request(lane, kar.HandlerOperate, operate, func(r msg.Reply) { answered[lane] = len(r.Payload.Body) > bytes })
		}
		w.runTurns(never)
	}
	request(waiters, kar.HandlerInvoke, &outer, func(msg.Reply) {})
	wait()

	request(waiters+1, kar.HandlerResult, &kar.Told{Request: "r", Call: call, Result: remote.Result{Status: 200, Body: filler[:bytes]}}, func(msg.Reply) {})
	w.runTurns(func() bool { return len(answered) > 0 })
	if len(answered) == 0 || len(answered) == waiters {
		t.Fatalf("%d of %d waiters have an answer before the crash, want some", len(answered), waiters)
	}
	w.restart()
	wait()

	for lane := range waiters {
		if !answered[lane] {
			t.Errorf("waiter %d has no result", lane)
		}
	}
}

func promiseTurnOf(handler string, root *kar.Promise, input codec.Noun) *msg.Turn {
	turn := turnOf(handler, msg.MessageCall, root, input, nil)
	turn.Message.Target.Kind = kar.KindPromise
	return turn
}

func TestPromiseAnswersItsWaitersInRecordsThatFit(t *testing.T) {
	for _, c := range []struct{ waiters, bytes int }{{0, 3 << 20}, {3, 3 << 20}, {7, 3 << 20 / 2}, {10, 500 << 10}, {30_000, 300}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			waiters := waitersOf(c.waiters)
			turn := promiseTurnOf(kar.HandlerResult, &kar.Promise{Waiters: waiters}, &kar.Told{Result: remote.Result{Status: 200, Body: filler[:c.bytes]}})

			last := deliver(t, turn, waiters, c.bytes, func(o *msg.Outcome) {
				var root kar.Promise
				if err := codec.Decode("Promise", o.Root.Body, &root); err != nil || root.Ended {
					t.Fatalf("got the error %v, or a promise that has ended with waiters, which release 0.8.0 would never answer", err)
				}
			})

			var root kar.Promise
			if err := codec.Decode("Promise", last.Root.Body, &root); err != nil || !root.Ended || len(root.Result.Body) != c.bytes || len(last.Remind) != 1 {
				t.Errorf("got %d bytes, %d timers and the error %v, want the result until it expires", len(root.Result.Body), len(last.Remind), err)
			}
		})
	}
}

// A promise can be purged and begin again while its result is on its way to the remaining waiters.
func TestResultForTheRemainingWaitersEndsNoLaterPromise(t *testing.T) {
	waiters := waitersOf(4)
	told := &kar.Told{Result: remote.Result{Status: 200, Body: filler[:3<<20]}}
	again := outcomeOf(t, promiseTurnOf(kar.HandlerResult, &kar.Promise{Waiters: waiters[:3]}, told)).Sends[0]

	for _, later := range [][]remote.Address{waiters[3:], nil} {
		turn := promiseTurnOf(kar.HandlerResult, &kar.Promise{Waiters: later}, nil)
		turn.Message.Payload = again.Payload

		if o := outcomeOf(t, turn); len(o.Replies) > 0 || o.Root != nil {
			t.Errorf("with %d waiters: got %d replies or a new root, want the later promise to stay open", len(later), len(o.Replies))
		}
	}
}

// The root of a promise has room for a large result. Waiters that took it would leave none in the record.
func TestPromiseRefusesWaitersBeyondAnOrdinaryRoot(t *testing.T) {
	turn := promiseTurnOf(kar.HandlerAwait, &kar.Promise{Waiters: waitersOf(60_000)}, nil)

	o := outcomeOf(t, turn)

	var got remote.Result
	if err := codec.Decode("Result", o.Output.Body, &got); err != nil || got.Status != 413 || o.Later || o.Root != nil {
		t.Errorf("with a root of %d bytes: got %+v and the error %v, want status 413 and no change", len(turn.State.Root.Body), got, err)
	}
}
