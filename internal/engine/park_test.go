package engine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// undecodable returns a handler whose state type has changed: it has a fault at things whose
// root begins with "old".
func undecodable(next func(*msg.Turn) *msg.Outcome) func(*msg.Turn) *msg.Outcome {
	return func(t *msg.Turn) *msg.Outcome {
		if strings.HasPrefix(string(t.State.Root.Body), "old") {
			return &msg.Outcome{Fault: "state of " + t.Message.Target.String() + " does not decode"}
		}
		return next(t)
	}
}

// spoil gives a thing a root that undecodable handlers do not decode.
func (r *rig) spoil(key string) {
	r.t.Helper()
	r.program["spoil"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Root: &msg.Payload{Body: []byte("old")}, Version: 1} }
	want(r.t, r.call(msg.Request{Target: ref(key), Handler: "spoil"}), "")
}

// Its queue survives a crash. Other entities go on, and so does this one once the code decodes
// its state.
func TestEntityWhoseStateDoesNotDecodeIsParked(t *testing.T) {
	k := thing("go", "add", "get", "spoil")
	r := newRig(t, 2, Limits{AttemptsMax: 3}, k)
	from, to := r.keysOn(0, 1)[0], r.keysOn(1, 2)
	r.program["go"], r.program["get"] = sendTo("add", to[0]), get
	r.program["add"] = undecodable(add)
	r.spoil(to[0])
	for range 3 {
		r.mustCall(from, "go")
	}
	submitted := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref(to[0]), Handler: "add"})
	r.advance(time.Minute)
	parked := r.call(msg.Request{Operation: msg.OperationParked, Target: ref(to[0])}).Parked
	if len(parked) != 1 || parked[0].Target != ref(to[0]) || parked[0].Waiting != 4 || !strings.Contains(parked[0].Reason, "does not decode") {
		t.Fatalf("got parked %+v, want the entity with 4 inputs", parked)
	}
	reply := r.call(msg.Request{Target: ref(to[0]), Handler: "add", Identity: session(1, 1)})
	if want(t, reply, msg.CodeUnavailable); !strings.Contains(reply.Err.Message, to[0]) || !strings.Contains(reply.Err.Message, "does not decode") ||
		!strings.Contains(reply.Err.Message, "until it is resumed") {
		t.Fatalf("got refusal %q, want the entity, the reason and what ends it", reply.Err.Message)
	}
	r.mustCall(to[1], "add")
	if got := r.call(msg.Request{Operation: msg.OperationInspect, Target: ref(to[0])}); string(got.State.Root.Body) != "old" {
		t.Fatalf("got state %q, want old", got.State.Root.Body)
	}
	r.sameAfterReplay()

	r.restart(nil) // the same code parks it again
	r.advance(time.Minute)
	if n := r.partitions[1].parked.Len(); n != 1 {
		t.Fatalf("got %d parked entities after a restart, want 1", n)
	}
	r.program["add"] = func(turn *msg.Turn) *msg.Outcome {
		if strings.HasPrefix(string(turn.State.Root.Body), "old") {
			turn.State.Root = msg.Payload{Body: []byte("10")}
		}
		return add(turn)
	}
	r.restart(nil) // the new code decodes the state
	r.advance(time.Minute)
	r.wantRoot(to[0], "14")
	if got := r.call(msg.Request{Operation: msg.OperationResult, Invocation: submitted.Invocation}); got.Status != msg.StatusCompleted {
		t.Fatalf("got status %v of the submitted invocation, want completed", got.Status)
	}
	want(t, r.call(msg.Request{Target: ref(to[0]), Handler: "add", Identity: session(1, 1)}), "")
}

func TestParkedEntityRetriesOnResumeAndDropsItsInputOnSkip(t *testing.T) {
	r := newRig(t, 2, Limits{AttemptsMax: 2}, thing("go", "add", "get", "spoil"))
	from, to := r.keysOn(0, 1)[0], r.keysOn(1, 1)[0]
	r.program["go"] = sendTo("add", to)
	r.program["add"] = undecodable(add)
	r.spoil(to)
	for range 2 {
		r.mustCall(from, "go")
	}
	r.advance(time.Minute)
	resume := msg.Request{Operation: msg.OperationResume, Target: ref(to)}
	skip := msg.Request{Operation: msg.OperationSkip, Target: ref(to)}
	want(t, r.call(resume), "")
	r.advance(time.Minute)
	if n := r.partitions[1].parked.Len(); n != 1 {
		t.Fatalf("got %d parked entities after a resume with the same code, want 1", n)
	}
	want(t, r.call(skip), "")
	r.advance(time.Minute)
	p := r.partitions[1]
	if p.deadLetters.Len() != 1 || p.instances.byRef[ref(to)].live.queue.Len() != 1 {
		t.Fatalf("got %d dead letters and %d queued inputs, want 1 of each", p.deadLetters.Len(), p.instances.byRef[ref(to)].live.queue.Len())
	}
	r.program["add"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Root: &msg.Payload{Body: []byte("5")}} }
	want(t, r.call(resume), "")
	r.wantRoot(to, "5")
	want(t, r.call(resume), msg.CodeNotFound)
	want(t, r.call(skip), msg.CodeNotFound)
	r.sameAfterReplay()
}

func TestRepeatedSkipGivesUpOneInput(t *testing.T) {
	for _, identity := range []msg.Identity{{IdempotencyKey: "k"}, session(1, 1)} {
		r := newRig(t, 1, Limits{AttemptsMax: 2}, thing("add", "spoil"))
		r.program["add"] = undecodable(add)
		r.spoil("a")
		first := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add"})
		r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add"})
		r.advance(time.Minute)
		r.crashAfter = 1 // the answer is in the record that gives the input up
		skip := msg.Request{Operation: msg.OperationSkip, Target: ref("a"), Identity: identity}
		r.request(skip)
		for range 2 {
			r.advance(time.Minute)
			want(t, r.call(skip), "")
		}
		if p := r.partitions[0]; p.deadLetters.Len() != 1 || p.parked.Len() != 1 {
			t.Errorf("%+v: got %d dead letters and %d parked entities, want 1 of each", identity, p.deadLetters.Len(), p.parked.Len())
		}
		want(t, r.call(msg.Request{Operation: msg.OperationResult, Invocation: first.Invocation}), msg.CodeFailed)
		r.sameAfterReplay()
	}
}

// The request that parked the entity has its answer, so there is no input to drop.
func TestSkipKeepsTheInputsBehindAnAnsweredRequest(t *testing.T) {
	r := newRig(t, 1, Limits{AttemptsMax: 2}, thing("slow", "add", "spoil"))
	r.spoil("a")
	r.program["slow"], r.program["add"] = undecodable(add), func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Output: body("1")} }
	r.holding["slow"] = true
	first := r.request(msg.Request{Target: ref("a"), Handler: "slow"})
	second := r.request(msg.Request{Target: ref("a"), Handler: "slow"})
	third := r.request(msg.Request{Target: ref("a"), Handler: "add"})
	submitted := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add"})
	r.finishHeld("slow")
	want(t, first.reply(t), msg.CodeUnavailable)
	want(t, second.reply(t), msg.CodeUnavailable)
	if !third.isWaiting() {
		t.Fatalf("the request behind got %+v, want that it waits", third.replies)
	}
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "add"}), msg.CodeUnavailable)
	want(t, r.call(msg.Request{Operation: msg.OperationSkip, Target: ref("a")}), "")
	want(t, third.reply(t), "")
	if got := r.call(msg.Request{Operation: msg.OperationResult, Invocation: submitted.Invocation}); got.Status != msg.StatusCompleted {
		t.Fatalf("got status %v of the submitted invocation, want completed", got.Status)
	}
}

// The next version of the program may bind the handler again.
func TestMessageWaitsForAHandlerThatIsNotBound(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("go", "add", "get", "new"))
	r.program["go"], r.program["add"], r.program["get"], r.program["new"] = sendTo("new", "b"), add, get, add
	r.holding["b"] = true
	r.mustCall("a", "go")
	r.config.Kinds, r.holding = []msg.Kind{thing("go", "add", "get")}, map[string]bool{}
	r.restart(nil)
	wantParked(t, r, "handler new of thing is not bound: add its Handle to the app")
	r.config.Kinds = []msg.Kind{thing("go", "add", "new")}
	r.restart(nil)
	r.wantRoot("b", "1")
}

func TestParkedEntitiesAndDeadLettersAreListedInPages(t *testing.T) {
	r := newRig(t, 1, Limits{AttemptsMax: 1}, thing("stuck", "lost"))
	r.program["stuck"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "no program is connected"} }
	r.program["lost"] = panicking
	for _, key := range []string{"e", "b", "d", "a", "c"} {
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref(key), Handler: "stuck"}), "")
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("lost" + key), Handler: "lost"}), "")
	}
	ids := map[string]bool{}
	for limit, pages := range map[int]string{0: "[abcde]", 1: "[a b c d e ]", 2: "[ab cd e]", 5: "[abcde ]", 6: "[abcde]"} {
		var parked, lost []string
		for after, full := "", true; full; {
			keys := ""
			list := r.call(msg.Request{Operation: msg.OperationParked, After: after, Limit: limit}).Parked
			for n := range list {
				keys, after = keys+list[n].Target.Key, list[n].Place()
			}
			parked, full = append(parked, keys), len(list) == limit && limit > 0
		}
		for after, full := "", true; full; {
			list := r.call(msg.Request{Operation: msg.OperationDeadLetters, After: after, Limit: limit}).DeadLetters
			for n := range list {
				if after >= list[n].Place() {
					t.Errorf("limit %d: got place %q after %q, want dead letters in order", limit, list[n].Place(), after)
				}
				lost, after = append(lost, list[n].Message.Target.Key), list[n].Place()
				ids[after] = true
			}
			full = len(list) == limit && limit > 0
		}
		if got := fmt.Sprint(parked); got != pages || len(lost) != 5 || len(ids) != 5 {
			t.Errorf("limit %d: got parked %s, want %s; got dead letters %v, %d of them different, want 5", limit, got, pages, lost, len(ids))
		}
	}
}

// The message becomes a dead letter, and the entity stays parked for the next one.
func TestSkipDropsAMessageWhoseKindIsNotBound(t *testing.T) {
	other := msg.Kind{Name: "other", Handlers: []msg.Handler{{Name: "add", Mode: msg.ModeUpdate}}}
	r := newRig(t, 1, Limits{AttemptsMax: 2}, thing("add"), other)
	r.program["add"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "no program is connected"} }
	gone := msg.Ref{Kind: "other", Key: "a"}
	for range 2 {
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: gone, Handler: "add"}), "")
	}
	r.config.Kinds = []msg.Kind{thing("add")}
	r.restart(nil)
	r.advance(time.Minute)
	p := r.partitions[0]
	for left := 1; left >= 0; left-- {
		parked := r.call(msg.Request{Operation: msg.OperationParked}).Parked
		if len(parked) != 1 || parked[0].Target != gone || parked[0].Waiting != left+1 {
			t.Fatalf("got parked %+v, want %s with %d inputs", parked, gone, left+1)
		}
		want(t, r.call(msg.Request{Operation: msg.OperationResume, Target: gone}), "")
		r.advance(time.Minute)
		want(t, r.call(msg.Request{Operation: msg.OperationSkip, Target: gone}), "")
		r.advance(time.Minute)
		if n := r.partitions[0].deadLetters.Len(); n != 2-left {
			t.Fatalf("got %d dead letters, want %d", n, 2-left)
		}
	}
	if p.parked.Len() != 0 {
		t.Fatalf("got %d parked entities, want none", p.parked.Len())
	}
	r.sameAfterReplay()
}

func TestCallerGetsARetryableErrorForAFault(t *testing.T) {
	r := newRig(t, 1, Limits{AttemptsMax: 5}, thing("add", "get"))
	fault := true
	r.program["add"] = func(turn *msg.Turn) *msg.Outcome {
		if fault {
			return &msg.Outcome{Fault: "no program is connected"}
		}
		return add(turn)
	}
	r.program["get"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "no program is connected"} }
	q := msg.Request{Target: ref("a"), Handler: "add", Identity: session(1, 1)}
	want(t, r.call(q), msg.CodeUnavailable)
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "get"}), msg.CodeUnavailable)
	if p := r.partitions[0]; p.Index() != 0 || len(p.instances.byRef) != 0 || callers(p) != 0 {
		t.Fatalf("got %d records, %d instances and %d requests in flight after a fault, want none", p.Index(), len(p.instances.byRef), callers(p))
	}
	fault = false
	want(t, r.call(q), "")
	r.wantRoot("a", "1")
}

// The caller gets a retryable error. A read has no late outcome, because its executor reports
// it once.
func TestOutcomeOfAnAbandonedRunIsRefused(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("slow", "get"))
	r.program["slow"], r.program["get"] = add, get
	r.holding["slow"], r.holding["get"] = true, true
	q := msg.Request{Target: ref("a"), Handler: "slow", Identity: session(1, 1)}
	first, read := r.request(q), r.request(msg.Request{Target: ref("a"), Handler: "get"})
	for _, run := range r.runs {
		r.step(0, run.turn.GivenUp())
		if run.turn.Mode == msg.ModeUpdate {
			r.step(0, run.turn.GivenUp())
		}
	}
	want(t, first.reply(t), msg.CodeUnavailable)
	want(t, read.reply(t), msg.CodeUnavailable)
	late := r.runs[0]
	r.runs = nil
	second := r.request(q)
	r.finish(late)
	if r.root("a") != "" || !second.isWaiting() {
		t.Fatalf("got root %q and replies %+v, want that the late outcome is refused", r.root("a"), second.replies)
	}
	r.finishHeld("slow")
	want(t, second.reply(t), "")
	r.wantRoot("a", "1")
}

// The idempotency key of a call is free again. The key of a submission is not, and the error
// names the remedy.
func TestCallThatHasNotBegunByItsDeadlineCanBeRepeated(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("slow", "add"))
	r.program["slow"], r.program["add"] = add, add
	r.holding["slow"] = true
	again := msg.Request{Target: ref("a"), Handler: "add", Identity: msg.Identity{IdempotencyKey: "k"}}
	late, submitted := again, again
	late.Deadline = r.now + msg.Time(time.Second)
	submitted.Deadline, submitted.Operation, submitted.Identity.IdempotencyKey = late.Deadline, msg.OperationSubmit, "s"
	r.request(msg.Request{Target: ref("a"), Handler: "slow"})
	called, sent := r.request(late), r.call(submitted)
	r.now += msg.Time(2 * time.Second)
	r.finishHeld("slow")
	want(t, called.reply(t), msg.CodeDeadlineExceeded)
	want(t, r.call(again), "")
	r.wantRoot("a", "2") // the repetition ran
	got := r.call(msg.Request{Operation: msg.OperationResult, Invocation: sent.Invocation})
	if want(t, got, msg.CodeDeadlineExceeded); !strings.Contains(got.Err.Message, "another idempotency key") {
		t.Errorf("got error %q of the submission, want that it names another key", got.Err.Message)
	}
}

// A request that has begun goes on, also in a tail call.
func TestDeadlineEndsOnlyRequestsThatHaveNotBegun(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("slow", "add", "get", "go"))
	r.program["slow"], r.program["add"], r.program["get"] = add, add, get
	r.program["go"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Tail: &msg.Outgoing{Target: ref("a"), Handler: "add"}}
	}
	r.holding["slow"] = true
	deadline := r.now + msg.Time(time.Second)
	begun := r.request(msg.Request{Target: ref("a"), Handler: "slow", Deadline: deadline})
	behind := r.request(msg.Request{Target: ref("a"), Handler: "add", Deadline: deadline, Identity: session(1, 1)})
	tailed := r.request(msg.Request{Target: ref("b"), Handler: "go", Deadline: deadline, Identity: session(2, 1)})
	submitted := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add", Deadline: deadline})
	r.now += msg.Time(2 * time.Second)
	r.finishHeld("slow")
	want(t, begun.reply(t), "")
	want(t, behind.reply(t), msg.CodeDeadlineExceeded)
	want(t, tailed.reply(t), "")
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "add", Deadline: deadline, Identity: session(1, 1)}), msg.CodeDeadlineExceeded)
	want(t, r.call(msg.Request{Target: ref("a"), Handler: "get", Deadline: deadline}), msg.CodeDeadlineExceeded)
	got := r.call(msg.Request{Operation: msg.OperationResult, Invocation: submitted.Invocation})
	if want(t, got, msg.CodeDeadlineExceeded); got.Status != msg.StatusFailed {
		t.Fatalf("got status %v, want failed", got.Status)
	}
	r.wantRoot("a", "2")
	r.sameAfterReplay()
}

// Ticks go on with the rest.
func TestOneStepEndsABoundedNumberOfLateInputs(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("slow", "add"))
	r.program["slow"], r.program["add"] = add, add
	r.holding["slow"] = true
	first := r.request(msg.Request{Target: ref("a"), Handler: "slow"})
	var behind []*caller
	for n := range 3 * startBatch {
		behind = append(behind, r.request(msg.Request{Target: ref("a"), Handler: "add", Deadline: r.now + 1, Identity: session(1, uint64(n+1))}))
	}
	r.now += msg.Time(time.Second)
	run := r.runs[0]
	r.runs = nil
	before := len(r.log)
	r.finish(run)
	if n := len(r.log) - before; n > startBatch+1 {
		t.Fatalf("got %d records in one step, want at most %d", n, startBatch+1)
	}
	r.drain()
	want(t, first.reply(t), "")
	for _, a := range behind {
		want(t, a.reply(t), msg.CodeDeadlineExceeded)
	}
}

func TestFaultsOfKeysWithoutStateUseNoMemory(t *testing.T) {
	r := newRig(t, 1, Limits{}, thing("add"))
	r.program["add"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Fault: "no program is connected"} }
	for n := range 1000 {
		want(t, r.call(msg.Request{Target: ref(string(rune('a'+n%26)) + strings.Repeat("x", n)), Handler: "add"}), msg.CodeUnavailable)
	}
	if p := r.partitions[0]; len(p.instances.byRef) != 0 || p.instances.order.Len() != 0 {
		t.Fatalf("got %d instances, want none", len(p.instances.byRef))
	}
}
