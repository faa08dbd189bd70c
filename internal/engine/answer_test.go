package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func answersRig(t *testing.T, limits Limits) *rig {
	r := newRig(t, 2, limits, thing("add", "add2", "slow", "tail", "get"))
	r.program["add"], r.program["add2"], r.program["slow"], r.program["get"] = add, add, add, get
	return r
}

func TestRequestsWithOneIdempotencyKeyAndBodyAreOneRequest(t *testing.T) {
	r := answersRig(t, Limits{})
	q := msg.Request{Target: ref("a"), Handler: "add", Payload: body("1"), Identity: msg.Identity{IdempotencyKey: "k"}}
	first := r.call(q)
	want(t, first, "")
	for n := range 3 {
		if again := r.call(q); !sameReply(&first, &again) {
			t.Fatalf("repetition %d: got %+v, want the first answer %+v", n, again, first)
		}
		r.restart(nil)
	}
	other := q
	other.Payload = body("2")
	want(t, r.call(other), msg.CodeUnprocessable)
	scope := q
	scope.Handler = "add2"
	want(t, r.call(scope), "")
	scope.Target = ref("b")
	want(t, r.call(scope), "")
	if a, b := r.root("a"), r.root("b"); a != "2" || b != "1" {
		t.Fatalf("got counts %q and %q, want 2 and 1", a, b)
	}
	r.sameAfterReplay()
}

func TestErrorOfAHandlerIsRememberedAsItsAnswer(t *testing.T) {
	r := answersRig(t, Limits{})
	runs := 0
	r.program["add"] = func(*msg.Turn) *msg.Outcome {
		runs++
		return &msg.Outcome{Err: &msg.Error{Code: "mine", Class: msg.ClassConflict, Message: "m", Detail: []byte("d")}}
	}
	q := msg.Request{Target: ref("a"), Handler: "add", Identity: msg.Identity{IdempotencyKey: "k"}}
	first := r.call(q)
	want(t, first, "mine")
	r.restart(nil)
	again := r.call(q)
	if want(t, again, "mine"); !sameReply(&first, &again) || runs != 1 || string(again.Err.Detail) != "d" || again.Err.Class != msg.ClassConflict {
		t.Fatalf("got %+v again after %d runs, want the same error after 1 run", again.Err, runs)
	}
}

func TestRepetitionsWaitForTheFirstRequest(t *testing.T) {
	r := answersRig(t, Limits{WaitersMax: 3})
	r.holding["slow"] = true
	q := msg.Request{Target: ref("a"), Handler: "slow", Identity: msg.Identity{IdempotencyKey: "k"}}
	all := []*caller{r.request(q), r.request(q), r.request(q)}
	want(t, r.call(q), msg.CodeResourceExhausted)
	other := q
	other.Payload = body("2")
	want(t, r.call(other), msg.CodeUnprocessable)
	r.finishHeld("slow")
	for _, a := range all {
		wantResult(t, a.reply(t), "1")
	}
	if p := r.partitions[0]; callers(p) != 0 {
		t.Fatalf("got %d callers, want none", callers(p))
	}
}

func TestCallerThatLeavesMakesRoomForAnother(t *testing.T) {
	r := answersRig(t, Limits{WaitersMax: 2})
	r.program["tail"] = tailTo("b", "slow")
	r.holding["slow"] = true
	for name, q := range map[string]msg.Request{
		"input":      {Target: ref("a"), Handler: "slow", Identity: msg.Identity{IdempotencyKey: "k"}},
		"obligation": {Target: ref("c"), Handler: "tail", Identity: session(1, 1)},
	} {
		first := r.request(q)
		to := r.place(q.Target)
		for n := range 5 {
			again, w := q, &caller{}
			again.Invocation = msg.NewInvocationID(to, 1<<17, uint64(n+1))
			r.step(to, msg.Command{Kind: msg.CommandRequest, Request: &again, Waiter: w})
			if !w.isWaiting() {
				t.Fatalf("%s: repetition %d got %+v, want that it waits", name, n, w.replies)
			}
			r.step(to, msg.Command{Kind: msg.CommandLeave, Request: &msg.Request{Invocation: again.Invocation}, Waiter: w})
		}
		if !first.isWaiting() {
			t.Fatalf("%s: the first request got %+v, want that it waits", name, first.replies)
		}
	}
	r.finishHeld("slow")
	for n, p := range r.partitions {
		if count := callers(p); count != 0 {
			t.Fatalf("partition %d: got %d callers, want none", n, count)
		}
	}
}

func TestSessionKeepsOnlyItsLastAnswer(t *testing.T) {
	r := answersRig(t, Limits{})
	request := func(number uint64) msg.Reply {
		return r.call(msg.Request{Target: ref("a"), Handler: "add", Identity: session(7, number)})
	}
	for n := range uint64(5) {
		first := request(n + 1)
		r.restart(nil)
		if again := request(n + 1); !sameReply(&first, &again) || string(again.Payload.Body) != fmt.Sprint(n+1) {
			t.Fatalf("number %d: got %+v and then %+v, want the same answer", n+1, first, again)
		}
	}
	want(t, request(4), msg.CodeConflict)
	p := r.partitions[r.place(ref("a"))]
	if s := p.Stats(); s.Answers != 1 {
		t.Fatalf("got %d answers, want 1", s.Answers)
	}
	want(t, request(9), "") // the numbers between went to other partitions
	r.sameAfterReplay()
}

func TestSessionWithoutNumberIsNoIdentity(t *testing.T) {
	r := answersRig(t, Limits{})
	for _, half := range []msg.Identity{{SessionNumber: 3}, {Session: msg.SessionID{1}}} {
		for range 2 {
			want(t, r.call(msg.Request{Target: ref("a"), Handler: "add", Identity: half}), "")
		}
	}
	if p := r.partitions[r.place(ref("a"))]; p.Stats().Answers != 0 || r.root("a") != "4" {
		t.Fatalf("got %d answers and count %q, want 0 and 4", p.Stats().Answers, r.root("a"))
	}
}

func TestLateAnswerOfASessionThatHasGoneOnIsNotKept(t *testing.T) {
	r := answersRig(t, Limits{})
	r.holding["slow"] = true
	key := r.keysOn(0, 2)
	late := r.request(msg.Request{Target: ref(key[0]), Handler: "slow", Identity: session(1, 1)})
	want(t, r.call(msg.Request{Target: ref(key[1]), Handler: "add", Identity: session(1, 2)}), "")
	r.finishHeld("slow")
	want(t, late.reply(t), "")
	if s := r.partitions[0].Stats(); s.Answers != 1 {
		t.Fatalf("got %d answers, want only that of number 2", s.Answers)
	}
	again := r.call(msg.Request{Target: ref(key[1]), Handler: "add", Identity: session(1, 2)})
	if string(again.Payload.Body) != "1" {
		t.Fatalf("number 2 again: got %+v, want 1", again)
	}
	want(t, r.call(msg.Request{Target: ref(key[0]), Handler: "slow", Identity: session(1, 1)}), msg.CodeConflict)
	r.sameAfterReplay()
}

func TestResultOfASubmissionIsKeptWhenItsSessionGoesOn(t *testing.T) {
	r := answersRig(t, Limits{Retention: time.Hour})
	r.holding["slow"] = true
	q := msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "slow", Identity: session(1, 1)}
	id := r.call(q).Invocation
	if again := r.call(q); again.Invocation != id {
		t.Fatalf("submitted again: got invocation %v, want %v", again.Invocation, id)
	}
	result := func(wait bool) *caller {
		return r.request(msg.Request{Operation: msg.OperationResult, Invocation: id, Wait: wait})
	}
	if got := result(false).reply(t); got.Status != msg.StatusPending {
		t.Fatalf("got status %v, want pending", got.Status)
	}
	waiting := result(true)
	r.mustCall("a", "get")
	for n := range uint64(3) {
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add", Identity: session(1, n+2)}), "")
	}
	r.sameAfterReplay()
	r.restart(nil)
	if !waiting.isWaiting() {
		t.Fatalf("got %+v after a crash, want no reply", waiting.replies)
	}
	waiting = result(true)
	r.finishHeld("slow")
	for _, a := range []*caller{waiting, result(true), result(false)} {
		if got := a.reply(t); got.Status != msg.StatusCompleted || string(got.Payload.Body) != "1" {
			t.Fatalf("got result %+v, want 1", got)
		}
	}
	r.now += msg.Time(2 * time.Hour)
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "add", Identity: session(2, 1)}), "")
	want(t, result(true).reply(t), msg.CodeNotFound)
	if s := r.partitions[r.place(ref("a"))].Stats(); s.Answers != 1 {
		t.Fatalf("got %d answers, want only the newest", s.Answers)
	}
	r.sameAfterReplay()
}

func TestPendingAnswerIsNotForgotten(t *testing.T) {
	r := answersRig(t, Limits{Retention: time.Hour})
	r.program["tail"] = tailTo("b", "slow")
	r.holding["slow"] = true
	q := msg.Request{Target: ref("a"), Handler: "tail", Identity: msg.Identity{IdempotencyKey: "k"}}
	first := r.request(q)
	id := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("c"), Handler: "slow"}).Invocation
	for n := range 50 {
		r.now += msg.Time(time.Hour)
		for _, key := range []string{"a", "b", "c"} {
			want(t, r.call(msg.Request{Target: ref("x" + key), Handler: "add", Identity: session(1, uint64(n+1))}), "")
		}
	}
	again := r.request(q)
	r.finishHeld("slow")
	if !sameReply(ptr(first.reply(t)), ptr(again.reply(t))) || r.root("b") != "1" {
		t.Fatalf("got %+v and then %+v, with root %q, want the same answer and root 1", first.replies, again.replies, r.root("b"))
	}
	if got := r.call(msg.Request{Operation: msg.OperationResult, Invocation: id}); got.Status != msg.StatusCompleted {
		t.Fatalf("got status %v, want completed", got.Status)
	}
	r.sameAfterReplay()
}

func ptr[T any](v T) *T { return &v }

func TestShortageKeepsTheKnownKeysAndRefusesNewOnes(t *testing.T) {
	const count = 300
	r := answersRig(t, Limits{Retention: time.Hour, RetentionMin: time.Second})
	key := r.keysOn(0, 1)[0]
	keyed := func(n int) msg.Request {
		return msg.Request{Target: ref(key), Handler: "add", Identity: msg.Identity{IdempotencyKey: fmt.Sprint(n)}}
	}
	for n := range count {
		want(t, r.call(keyed(n)), "")
		r.now += msg.Time(time.Second)
	}
	r.setShort(true)
	r.advance(time.Minute)
	r.wantShort(keyed(count))
	r.setShort(false)
	want(t, r.call(keyed(0)), "")
	r.wantRoot(key, fmt.Sprint(count))
	r.sameAfterReplay()
}

func TestSubmissionsAreBoundedByNumberAndByBytesInInboxes(t *testing.T) {
	r := answersRig(t, Limits{SubmissionsMax: 3, SubmissionBytes: 10_000})
	r.holding["slow"] = true
	keys := r.keysOn(0, 2)
	submit := func(size int) msg.Reply {
		return r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref(keys[0]), Handler: "slow", Payload: msg.Payload{Body: make([]byte, size)}})
	}
	for range 3 {
		want(t, submit(0), "")
	}
	want(t, submit(0), msg.CodeResourceExhausted)
	want(t, r.call(msg.Request{Target: ref(keys[1]), Handler: "add", Identity: session(1, 1)}), msg.CodeResourceExhausted)
	r.mustCall(keys[1], "add")
	r.finishHeld("slow")
	r.holding["slow"] = true
	want(t, submit(20_000), "")
	want(t, submit(0), msg.CodeResourceExhausted)
	r.restart(nil)
	want(t, submit(0), msg.CodeResourceExhausted)
	r.finishHeld("slow")
	want(t, submit(0), "")
	r.wantRoot(keys[0], "5")
	r.sameAfterReplay()
}

func TestQueueOfAKeyRefusesRequestsAboveQueueMax(t *testing.T) {
	r := answersRig(t, Limits{QueueMax: 5})
	r.holding["slow"] = true
	for range 6 { // one runs
		r.request(msg.Request{Target: ref("a"), Handler: "slow"})
	}
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "slow"}), msg.CodeResourceExhausted)
	want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "slow"}), msg.CodeResourceExhausted)
	r.mustCall("a", "get")
}

// The process crashes in the middle of the chain, and the caller repeats its request.
func TestChainOfTailCallsAnswersItsFirstCallerOnce(t *testing.T) {
	for stop := range 8 {
		r := answersRig(t, Limits{})
		r.program["tail"] = func(turn *msg.Turn) *msg.Outcome {
			var n int
			fmt.Sscan(string(turn.Message.Payload.Body), &n)
			o := add(turn)
			if n < 8 {
				o.Tail = &msg.Outgoing{Target: ref(fmt.Sprint("hop", n)), Handler: "tail", Payload: body(fmt.Sprint(n + 1))}
			} else {
				o.Output = body("end")
			}
			return o
		}
		held := fmt.Sprint("hop", stop)
		r.holding[held] = true
		keyed := msg.Request{Target: ref("a"), Handler: "tail", Payload: body("0"), Identity: session(1, 1)}
		anonymous := msg.Request{Target: ref("a"), Handler: "tail", Payload: body("0")}
		first, unknown := r.request(keyed), r.request(anonymous)
		if !first.isWaiting() || !unknown.isWaiting() {
			t.Fatalf("got %+v and %+v before the end of the chain, want no replies", first.replies, unknown.replies)
		}
		r.sameAfterReplay()
		r.restart(nil)
		again := r.request(keyed)
		r.finishHeld(held)
		if reply := again.reply(t); string(reply.Payload.Body) != "end" || len(first.replies)+len(unknown.replies) != 0 {
			t.Fatalf("crash at hop %d: the repetition got %+v and the first callers %+v and %+v, want end and no replies", stop, reply, first.replies, unknown.replies)
		}
		want(t, r.call(keyed), "")
		for n := range 8 {
			if got := r.root(fmt.Sprint("hop", n)); got != "2" {
				t.Fatalf("got count %[2]q at hop %[1]d, want 2", n, got)
			}
		}
		r.advance(time.Minute)
		r.sameAfterReplay()
	}
}

// A read of an entity does not wait until the records of other entities are durable.
func TestAnswerDependsOnTheNewestRecordThatItRead(t *testing.T) {
	r := answersRig(t, Limits{})
	keys := r.keysOn(0, 3)
	r.mustCall(keys[0], "add")
	seen := r.partitions[0].Index()
	r.mustCall(keys[1], "add")
	newest := r.partitions[0].Index()
	for name, c := range map[string]struct {
		request msg.Request
		index   msg.Index
	}{
		"a read":                     {msg.Request{Target: ref(keys[0]), Handler: "get"}, seen},
		"an inspection":              {msg.Request{Target: ref(keys[0]), Operation: msg.OperationInspect}, seen},
		"a read of a new key":        {msg.Request{Target: ref(keys[2]), Handler: "get"}, newest},
		"an inspection of a new key": {msg.Request{Target: ref(keys[2]), Operation: msg.OperationInspect}, newest},
		"a test for existence":       {msg.Request{Target: ref(keys[2]), Operation: msg.OperationExists}, newest},
		"a deletion of a new key":    {msg.Request{Target: ref(keys[2]), Operation: msg.OperationDelete}, newest},
		"a list":                     {msg.Request{Target: ref(keys[2]), Operation: msg.OperationList}, newest},
		"a refusal":                  {msg.Request{Target: ref(keys[2]), Handler: "none"}, 0},
	} {
		a := r.request(c.request)
		if a.reply(t); a.indexes[0] != c.index {
			t.Errorf("%s depends on record %d, want %d of %d", name, a.indexes[0], c.index, newest)
		}
	}
}

// The deleted entity has left memory, so nothing has the index of its deletion.
func TestReadOfADeletedEntityDependsOnTheDeletion(t *testing.T) {
	r := answersRig(t, Limits{})
	r.mustCall("a", "add")
	want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("a")}), "")
	p := r.partitions[r.place(ref("a"))]
	r.saveAll()
	if p.instances.byRef[ref("a")] != nil {
		t.Fatal("the partition has not forgotten the entity")
	}
	read := r.request(msg.Request{Target: ref("a"), Handler: "get"})
	if read.reply(t); read.indexes[0] < p.Index() {
		t.Fatalf("the read depends on record %d, want the deletion %d", read.indexes[0], p.Index())
	}
	r.sameAfterReplay()
}

// The session continues before the chain of tail calls ends that its first number began.
func TestChainOfAnOldSessionNumberStillAnswersItsCallers(t *testing.T) {
	r := answersRig(t, Limits{WaitersMax: 2})
	keys := r.keysOn(0, 2)
	r.program["tail"] = tailTo("b", "slow")
	r.holding["slow"] = true
	q := msg.Request{Target: ref(keys[0]), Handler: "tail", Identity: session(1, 1)}
	first, second := r.request(q), r.request(q)
	want(t, r.call(q), msg.CodeResourceExhausted)
	want(t, r.call(msg.Request{Target: ref(keys[1]), Handler: "add", Identity: session(1, 2)}), "")
	if s := r.partitions[0].Stats(); s.Answers != 1 {
		t.Fatalf("got %d answers, want only that of number 2", s.Answers)
	}
	r.sameAfterReplay()
	r.finishHeld("slow")
	for _, a := range []*caller{first, second} {
		wantResult(t, a.reply(t), "1")
	}
	want(t, r.call(q), msg.CodeConflict)
	if p := r.partitions[0]; callers(p)+p.answers.Pending.Len != 0 || p.Stats().Answers != 1 {
		t.Fatalf("got %d callers and %+v, want none and one answer", callers(p), p.Stats())
	}
	r.sameAfterReplay()
}

func TestImpossibleRequestIsRefusedAndChangesNothing(t *testing.T) {
	r := answersRig(t, Limits{})
	for name, c := range map[string]struct {
		request msg.Request
		code    string
	}{
		"a call of an unknown handler":                 {msg.Request{Target: ref("a"), Handler: "none"}, msg.CodeNotFound},
		"a call of an unknown kind":                    {msg.Request{Target: msg.Ref{Kind: "none", Key: "a"}, Handler: "add"}, msg.CodeNotFound},
		"a submission to an unknown handler":           {msg.Request{Target: ref("a"), Handler: "none", Operation: msg.OperationSubmit}, msg.CodeNotFound},
		"a submission of a read":                       {msg.Request{Target: ref("a"), Handler: "get", Operation: msg.OperationSubmit}, msg.CodeInvalidArgument},
		"a peek with an unknown handler":               {msg.Request{Target: ref("a"), Handler: "none", Operation: msg.OperationPeek}, msg.CodeNotFound},
		"a peek with an update":                        {msg.Request{Target: ref("a"), Handler: "add", Operation: msg.OperationPeek}, msg.CodeInvalidArgument},
		"the result of an unknown invocation":          {msg.Request{Operation: msg.OperationResult, Invocation: msg.InvocationID{15: 9}}, msg.CodeNotFound},
		"a resumption of an entity that is not parked": {msg.Request{Operation: msg.OperationResume, Target: ref("a")}, msg.CodeNotFound},
		"a redelivery of an unknown dead letter":       {msg.Request{Operation: msg.OperationRedeliver, Invocation: msg.InvocationID{15: 9}}, msg.CodeNotFound},
		"the removal of an unknown dead letter":        {msg.Request{Operation: msg.OperationDiscard, Invocation: msg.InvocationID{15: 9}}, msg.CodeNotFound},
		"a deletion in an unknown kind":                {msg.Request{Operation: msg.OperationDelete, Target: msg.Ref{Kind: "none", Key: "a"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			want(t, r.call(c.request), c.code)
			for _, p := range r.partitions {
				if p.Index() != 0 || len(p.instances.byRef) != 0 {
					t.Fatalf("got %d records and %d instances, want none", p.Index(), len(p.instances.byRef))
				}
			}
		})
	}
}

func TestCallsThatSteerCountOnlyAgainstEachOther(t *testing.T) {
	kind := thing("slow")
	kind.Handlers = append(kind.Handlers, msg.Handler{Name: "pause", Mode: msg.ModeUpdate, Steers: true})
	r := newRig(t, 1, Limits{QueueMax: 2, OutboxBytesMax: 1000}, kind)
	r.program["slow"], r.program["pause"], r.holding["slow"] = add, add, true
	for range 3 { // one runs
		r.request(msg.Request{Target: ref("a"), Handler: "slow"})
	}
	pause := msg.Request{Target: ref("a"), Handler: "pause"}
	first, second := r.request(pause), r.request(pause)
	want(t, r.call(pause), msg.CodeResourceExhausted)
	r.finishHeld("slow")
	want(t, first.reply(t), "")
	want(t, second.reply(t), "")

	r.program["pause"], r.holding["slow"] = sendTo("slow", "b"), true
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "pause", Payload: body(strings.Repeat("x", 1001))}), "")
	r.program["pause"] = add
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "slow"}), msg.CodeResourceExhausted) // the outbox is full
	want(t, r.call(pause), "")
}
