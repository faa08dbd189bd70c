package answers

import (
	"math/rand/v2"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// client is a waiter.
type client struct{ name string }

func (*client) Answer(msg.Reply) {}

func newTable(l limits.Limits) *Table {
	l = l.WithDefaults()
	return New(&l)
}

func keyed(key, body string) *msg.Request {
	return &msg.Request{Handler: "h", Identity: msg.Identity{IdempotencyKey: key}, Payload: msg.Payload{Body: []byte(body)},
		Invocation: msg.InvocationID{byte(len(key)), byte(rand.Uint32()), byte(rand.Uint32()), byte(rand.Uint32())}}
}

// repeat makes a request and returns the code of the error in its reply.
func repeat(t *Table, r *msg.Request, w msg.Waiter) (repeated bool, reply *msg.Reply, code string) {
	repeated, _, reply = t.Repeat(r, IdentityOf(r, r.Handler), BodyOf(r, nil), w)
	if reply != nil && reply.Err != nil {
		code = reply.Err.Code
	}
	return repeated, reply, code
}

// complete puts the answer to a request into the table.
func complete(t *Table, r *msg.Request, output string, index msg.Index) {
	var record msg.Record
	t.Remember(&record, msg.Answer{Invocation: r.Invocation, Status: msg.StatusCompleted, Body: BodyOf(r, nil),
		Payload: msg.Payload{Body: []byte(output)}}, IdentityOf(r, r.Handler))
	for _, a := range record.Answers {
		t.Put(a, index, msg.Time(index))
	}
	t.Check(index)
}

func TestRepeatWaitsWithTheFirstRequestAndThenGetsItsAnswer(t *testing.T) {
	table, first := newTable(limits.Limits{WaitersMax: 2}), keyed("k", "body")
	if repeated, _, _ := repeat(table, first, &client{"first"}); repeated {
		t.Fatal("the first request is a repeat")
	}
	var f Flight
	table.BeginFlight(&f, IdentityOf(first, "h"), BodyOf(first, nil), Waiting{&client{"first"}, first.Invocation})
	if repeated, reply, _ := repeat(table, keyed("k", "body"), &client{"second"}); !repeated || reply != nil {
		t.Fatalf("got repeated %v with reply %+v, want a repeat that waits", repeated, reply)
	}
	if _, _, code := repeat(table, keyed("k", "body"), &client{"third"}); code != msg.CodeResourceExhausted {
		t.Errorf("got code %q for one waiter too many, want %s", code, msg.CodeResourceExhausted)
	}
	if _, _, code := repeat(table, keyed("k", "other"), &client{"third"}); code != msg.CodeUnprocessable {
		t.Errorf("got code %q for another body, want %s", code, msg.CodeUnprocessable)
	}
	if list := table.TakeFlightWaiters(&f); len(list) != 2 {
		t.Errorf("got %d callers for the reply, want 2", len(list))
	}
	table.EndFlight(&f)
	complete(table, first, "result", 1)
	if _, reply, _ := repeat(table, keyed("k", "body"), &client{"late"}); reply == nil || string(reply.Payload.Body) != "result" {
		t.Errorf("got %+v for a late repeat, want the result", reply)
	}
	if flights, waiting, attached := table.Callers(); flights+waiting+attached != 0 {
		t.Errorf("got %d flights, %d invocations with waiters and %d repeats, want none", flights, waiting, attached)
	}
}

func TestMoveWaitersKeepsThem(t *testing.T) {
	table, first, second := newTable(limits.Limits{}), keyed("k", ""), keyed("k", "")
	one, two := &client{"one"}, &client{"two"}
	var f Flight
	table.BeginFlight(&f, IdentityOf(first, "h"), BodyOf(first, nil), Waiting{one, first.Invocation})
	repeat(table, second, two)
	table.MoveWaiters(&f, first.Invocation)
	table.EndFlight(&f)
	table.RemoveWaiter(second.Invocation, two)
	list := table.TakeWaiters(first.Invocation)
	if len(list) != 1 || list[0].Waiter != one {
		t.Errorf("got waiters %v, want only the first", list)
	}
	if flights, waiting, attached := table.Callers(); flights+waiting+attached != 0 {
		t.Errorf("got %d flights, %d invocations with waiters and %d repeats, want none", flights, waiting, attached)
	}
}

func TestSessionKeepsOnlyItsNewestAnswer(t *testing.T) {
	table := newTable(limits.Limits{})
	request := func(number uint64) *msg.Request {
		return &msg.Request{Identity: msg.Identity{Session: msg.SessionID{1}, SessionNumber: number}, Invocation: msg.InvocationID{byte(number)}}
	}
	complete(table, request(1), "one", 1)
	complete(table, request(2), "two", 2)
	complete(table, request(1), "late", 3) // ignored, because the session has a newer answer
	if _, reply, _ := repeat(table, request(2), nil); reply == nil || string(reply.Payload.Body) != "two" {
		t.Errorf("got %+v for the newest number, want its answer", reply)
	}
	if _, _, code := repeat(table, request(1), nil); code != msg.CodeConflict {
		t.Errorf("got code %q for an older number, want a conflict", code)
	}
	if repeated, _, _ := repeat(table, request(3), nil); repeated || table.Ended.Len != 1 {
		t.Errorf("got repeated %v for the next number and %d answers, want false and 1", repeated, table.Ended.Len)
	}
}

// TestPruneKeepsYoungAndPendingAnswers puts answers of random sizes and prunes as a
// partition does.
func TestPruneKeepsYoungAndPendingAnswers(t *testing.T) {
	const young = 100
	table := newTable(limits.Limits{Retention: young})
	table.Put(msg.Answer{Invocation: msg.InvocationID{1}, Status: msg.StatusPending, Submitted: true}, 1, 1)
	random := rand.New(rand.NewPCG(1, 0))
	for n := msg.Index(2); n < 2000; n++ {
		a := msg.Answer{Invocation: msg.InvocationID{2, byte(n), byte(n >> 8)}, Status: msg.StatusCompleted, Submitted: true,
			Payload: msg.Payload{Body: make([]byte, random.IntN(1000))}}
		table.Put(a, n, msg.Time(n))
		if upTo := table.Prunable(msg.Time(n), nil); upTo > 0 {
			if n-upTo <= young {
				t.Fatalf("the answer of record %d was pruned after %d records", upTo, n-upTo)
			}
			table.Prune(upTo)
		}
		table.Check(n)
	}
	if !table.IsPending(msg.InvocationID{1}) {
		t.Error("the pending invocation was pruned")
	}
	if table.Ended.Len > 3*young {
		t.Errorf("got %d answers, want at most %d", table.Ended.Len, 3*young)
	}
}

func TestRequestThatArrivesAgainBeforeItsLeaveLeavesTwice(t *testing.T) {
	table, awaited, request := newTable(limits.Limits{}), keyed("a", ""), keyed("b", "")
	waiters := []msg.Waiter{&client{"one"}, &client{"two"}}
	for _, w := range waiters {
		if err := table.AddWaiter(awaited.Invocation, request, w); err != nil {
			t.Fatal(err)
		}
	}
	for _, w := range waiters {
		table.RemoveWaiter(request.Invocation, w)
	}
	if _, waiting, attached := table.Callers(); waiting+attached != 0 {
		t.Errorf("got %d invocations with waiters and %d attached requests, want none", waiting, attached)
	}
}
