package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: an erasure leaves nothing of its target, and nothing runs again. Method: the real steps at partitions with rows
// and with checkpoints, which crash after each record.

const secret = "s3cr3t"

// rigDoor is a translate.Door. A crash is an error, so that the erasure begins again.
type rigDoor struct{ *rig }

func (rigDoor) Describe() program.Description { return program.Description{} }

func (d rigDoor) Do(_ context.Context, q *msg.Request) msg.Reply {
	armed := d.crashAfter > 0
	a := d.request(*q)
	if armed && d.crashAfter <= 0 {
		return msg.Reply{Err: msg.Errorf(msg.CodeCancelled, "crash")}
	}
	if read := a.reply(d.t).Read; read != nil {
		return read()
	}
	return a.reply(d.t)
}

func (r *rig) erase(target msg.Ref, key string) *answer.Erasure {
	r.t.Helper()
	q := msg.Request{Operation: msg.OperationErase, Target: target, Identity: msg.Identity{IdempotencyKey: key}}
	result, err := translate.EraseTarget(r.t.Context(), rigDoor{r}, q, true)
	if err != nil && err.Code == msg.CodeCancelled {
		result, err = translate.EraseTarget(r.t.Context(), rigDoor{r}, q, true)
	}
	want(r.t, msg.Reply{Err: err}, "")
	return result
}

// wantSecret fails the test unless the state or the rows have the secret as wanted.
func (r *rig) wantSecret(wanted bool) {
	r.t.Helper()
	r.advance(time.Second)
	var all strings.Builder
	for _, p := range r.partitions {
		all.WriteString(p.Dump())
	}
	r.saveAll()
	for n, d := range r.disks {
		keys := rows.Keys(n)
		d.Memory.Scan(keys.Table(0), keys.Table(0xff), func(key, value []byte) bool { fmt.Fprintf(&all, "%q %q\n", key, value); return true })
	}
	if got := strings.Contains(all.String(), secret) || strings.Contains(all.String(), fmt.Sprintf("%x", secret)); got != wanted {
		r.t.Fatalf("got the secret %v, want %v, in:\n%s", got, wanted, &all)
	}
}

func newErasureRig(t *testing.T) *rig {
	r := newRig(t, 4, Limits{}, thing("add", "get", "keep", "slow", "fail", "pass"), flow)
	keep := func(t *msg.Turn) *msg.Outcome {
		v := t.Message.Payload
		return &msg.Outcome{Root: &v, Output: v, Changes: []msg.Change{{Kind: msg.ChangePut, Field: "m", Key: "k", Value: v.Body}},
			Remind: []msg.Reminder{{Name: "r", Handler: "keep", Payload: v, Due: t.Now.Add(1000 * time.Hour)}}, Tasks: []msg.Task{{Activity: "mail", Input: v}}}
	}
	r.program["add"], r.program["keep"], r.program["slow"], r.program[msg.HandlerRun] = add, keep, keep, interpret
	r.program["fail"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Err: msg.Invalid(secret)} }
	r.program["pass"] = tailTo("b", "add")
	return r
}

// crashErasures runs a test with a crash after each record that follows its call of arm.
func crashErasures(t *testing.T, test func(t *testing.T, r *rig, arm func())) {
	crashAfterEachRecord(t, newErasureRig, func(t *testing.T, r *rig) {
		count := r.crashAfter
		r.crashAfter = 0
		test(t, r, func() { r.crashAfter = count })
	})
}

// unarmed calls a function during which the rig does not crash.
func (r *rig) unarmed(f func()) {
	left := r.crashAfter
	r.crashAfter = 0
	f()
	r.crashAfter = left
}

func secretRequest(op msg.Operation, handler, key string) msg.Request {
	return msg.Request{Operation: op, Target: ref("a"), Handler: handler, Payload: body(secret), Identity: msg.Identity{IdempotencyKey: key}}
}

func TestErasedEntityLeavesNothingAndRepeatsNothing(t *testing.T) {
	crashErasures(t, func(t *testing.T, r *rig, arm func()) {
		ofSession, delayed := secretRequest(msg.OperationCall, "keep", ""), secretRequest(msg.OperationSubmit, "keep", "later")
		ofSession.Identity, delayed.NotBefore = session(1, 1), r.now.Add(time.Hour)
		repeats := []msg.Request{ofSession, delayed, secretRequest(msg.OperationCall, "keep", "call"), secretRequest(msg.OperationSubmit, "fail", "dead"),
			secretRequest(msg.OperationSubmit, "slow", "running"), secretRequest(msg.OperationSubmit, "keep", "queued")}
		submitted := r.call(secretRequest(msg.OperationSubmit, "keep", "")).Invocation
		r.holding["slow"] = true
		for _, q := range repeats {
			want(t, r.call(q), "")
		}
		r.wantSecret(true)
		arm()
		r.erase(ref("a"), "once")
		r.unarmed(func() {
			r.finishHeld("slow")
			for _, q := range append(repeats, msg.Request{Operation: msg.OperationResult, Invocation: submitted}) {
				want(t, r.call(q), msg.CodeErased)
			}
			r.advance(2 * time.Hour)
			r.wantSecret(false)
			r.mustCall("a", "add")
			r.erase(ref("a"), "once")
			r.wantRoot("a", "1")
		})
	})
}

func TestErasureOfRunsWithChildrenFinishesAfterACrash(t *testing.T) {
	crashErasures(t, func(t *testing.T, r *rig, arm func()) {
		mail := action{Do: "activity", Name: "mail", Task: msg.Task{Input: body(secret)}}
		wait := action{Do: "await", Name: secret}
		r.submitFlow("p", action{Do: "child", Name: "old", Sub: []action{wait}})
		r.restartWithPlan(msg.Request{Operation: msg.OperationRestart, Target: flowRef("p"),
			Payload: script(locks("a"), action{Do: "child", Name: "c", Sub: []action{{Do: "child", Name: "g", Sub: []action{mail, wait}}}})}, "again")
		want(t, r.operate(msg.OperationPause, "c"), "")
		want(t, r.signal("c", secret), "")
		want(t, r.signal("early", secret), "")
		r.wantSecret(true)
		arm()
		r.erase(flowRef("p"), "")
		r.erase(flowRef("early"), "")
		r.unarmed(func() {
			for _, id := range []string{"p", "old", "c", "g"} {
				want(t, r.startFlow(id, wait).reply(t), msg.CodeErased)
				want(t, r.signal(id, secret), msg.CodeErased)
			}
			r.wantSecret(false)
			r.wantHolders("")
			r.advance(8 * 24 * time.Hour)
			want(t, r.startFlow("p").reply(t), "")
		})
	})
}

func TestCallersOfAnErasedTargetGetTheErrorAndNoLateReply(t *testing.T) {
	r := newErasureRig(t)
	r.holding["add"], r.holding["slow"] = true, true
	passed := secretRequest(msg.OperationCall, "pass", "tail")
	waiting := []*caller{r.request(passed), r.request(secretRequest(msg.OperationCall, "slow", "")), r.startFlow("p", action{Do: "call", Name: "b"})}
	r.erase(ref("a"), "")
	r.erase(flowRef("p"), "")
	r.finishHeld("add")
	for _, a := range append(waiting, r.request(passed)) {
		want(t, a.reply(t), msg.CodeErased)
	}
	r.wantBuried("")
	r.sameAfterReplay()
}

func TestErasureReleasesThePermitsOfARun(t *testing.T) {
	for _, queued := range []bool{false, true} {
		r := newQueueRig(t, queued)
		for _, id := range []string{"n", "p"} {
			r.submitFlow(id, map[bool]action{false: sentMail(id), true: {Do: "await"}}[queued])
		}
		r.wantTickets("n", "p")
		r.erase(flowRef("p"), "")
		r.advance(time.Second)
		r.wantTickets("n")
	}
}

func TestErasureNeedsNoCode(t *testing.T) {
	r := newErasureRig(t)
	for _, p := range r.partitions {
		rules, _ := p.CheckKinds(r.config.Kinds)
		r.out.Reset()
		p.AddKinds(r.now, rules, &r.out)
		r.dispatch(p)
	}
	r.holding["slow"] = true
	want(t, r.call(secretRequest(msg.OperationSubmit, "slow", "")), "")
	r.submitFlow("p", action{Do: "child", Name: "c", Sub: []action{{Do: "await", Name: secret}}})
	r.config.Kinds = nil
	r.restart(nil)
	r.erase(ref("a"), "")
	r.erase(flowRef("p"), "")
	if r.wantSecret(false); r.stats().Parked > 0 {
		t.Error("an erased instance is parked")
	}
}

func TestErasureReplacesExpiredAnswersThatAwaitASweep(t *testing.T) {
	r := newErasureRig(t)
	want(t, r.call(secretRequest(msg.OperationCall, "fail", "old")), msg.CodeInvalidArgument)
	r.advance(23 * time.Hour)
	for n := range 20 { // too many stay for a sweep
		r.advance(6 * time.Minute)
		r.call(msg.Request{Target: ref("a"), Handler: "add", Identity: msg.Identity{IdempotencyKey: fmt.Sprint(n)}})
	}
	r.wantSecret(true)
	r.erase(ref("a"), "")
	r.wantSecret(false)
}

func TestErasureKeepsOlderAnswersThatAClientMayNeed(t *testing.T) {
	r := newErasureRig(t)
	p := r.partitions[r.place(ref("a"))]
	kept := answerOf(msg.NewInvocationID(r.place(ref("a")), 1, 1), body("other"), nil)
	kept.Submitted = true
	r.out.Reset()
	p.beginStep(r.now, &r.out)
	record := p.record(msg.RecordStep)
	record.Answers = []msg.Answer{kept, {Status: msg.StatusCompleted, Payload: body(secret), Session: msg.SessionID{1}, SessionNumber: 1}}
	p.commit(record)
	r.dispatch(p)
	for _, stays := range []bool{true, false} {
		if got := r.erase(ref("a"), ""); !got.OlderAnswers || got.Found {
			t.Errorf("got %+v, want only older answers", got)
		}
		r.wantSecret(stays)
		r.advance(time.Hour)
	}
	wantResult(t, r.call(msg.Request{Operation: msg.OperationResult, Invocation: kept.Invocation}), "other")
}

func TestErasureTakesMoreWorkThanOneStep(t *testing.T) {
	r := newErasureRig(t).withRoom()
	r.unverified = true
	for n := range 3 * erasureBatch {
		q := secretRequest(msg.OperationSubmit, "keep", fmt.Sprint(n))
		q.NotBefore = r.now.Add(time.Duration(n%2) * time.Hour)
		want(t, r.call(q), "")
	}
	r.wantSecret(true)
	r.erase(ref("a"), "")
	r.wantSecret(false)
}

func TestEntityOfAnotherProgramIsErasedOnlyWhenNothingDependsOnIt(t *testing.T) {
	for kind, code := range map[string]string{`\kar-actor`: msg.CodeConflict, `\cloudstate-value`: msg.CodeUnavailable} {
		k, target := thing("queue", "end"), msg.Ref{Kind: kind, Key: "a"}
		k.Name = kind
		r := newRig(t, 1, Limits{}, k)
		r.program["queue"] = func(*msg.Turn) *msg.Outcome {
			return &msg.Outcome{Output: body(secret), Changes: []msg.Change{{Kind: msg.ChangePut, Field: "q", Key: "1", Value: []byte("1")}}}
		}
		r.program["end"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{Delete: true} }
		r.call(msg.Request{Target: target, Handler: "queue", Identity: session(1, 1)})
		_, err := translate.EraseTarget(t.Context(), rigDoor{r}, msg.Request{Operation: msg.OperationErase, Target: target}, false)
		want(t, msg.Reply{Err: err}, code)
		r.call(msg.Request{Target: target, Handler: "end"})
		r.wantSecret(true)
		r.erase(target, "")
		r.wantSecret(false)
	}
}

// watchedDoor calls a function before each step. Its error replaces the step.
type watchedDoor struct {
	rigDoor
	before func(msg.Ref, msg.ErasureAction) *msg.Error
}

func (d watchedDoor) Do(ctx context.Context, q *msg.Request) msg.Reply {
	if q.Operation != msg.OperationErase { // the read of a schedule
		return d.rigDoor.Do(ctx, q)
	}
	var step msg.ErasureStep
	if err := json.Unmarshal(q.Payload.Body, &step); err != nil {
		d.t.Fatal(err)
	}
	if err := d.before(q.Target, step.Action); err != nil {
		return msg.Reply{Err: err}
	}
	return d.rigDoor.Do(ctx, q)
}

func TestInterruptedErasureSparesANewEntityAndItsAnswers(t *testing.T) {
	for _, identity := range []msg.Identity{{IdempotencyKey: "once"}, session(1, 1)} {
		r := newErasureRig(t)
		want(t, r.call(secretRequest(msg.OperationCall, "keep", "old")), "")
		r.holding["add"] = true
		passed := r.request(secretRequest(msg.OperationCall, "pass", "tail"))
		q := msg.Request{Operation: msg.OperationErase, Target: ref("a"), Identity: identity}
		_, err := translate.EraseTarget(t.Context(), watchedDoor{rigDoor{r}, func(_ msg.Ref, action msg.ErasureAction) *msg.Error {
			if action == msg.ErasureFind && r.root("a") == "" {
				return msg.Errorf(msg.CodeCancelled, "crash")
			}
			return nil
		}}, q, false)
		want(t, msg.Reply{Err: err}, msg.CodeCancelled)
		r.finishHeld("add")
		r.holding["add"] = false
		want(t, passed.reply(t), msg.CodeErased)
		r.restart(nil)
		r.mustCall("a", "add")
		later := r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add", NotBefore: r.now.Add(time.Minute)})
		if got, err := translate.EraseTarget(t.Context(), rigDoor{r}, q, false); err != nil || !got.Found {
			t.Fatalf("got %+v, %v; want the result of the first attempt", got, err)
		}
		r.advance(time.Hour)
		r.wantRoot("a", "2")
		wantResult(t, r.call(msg.Request{Operation: msg.OperationResult, Invocation: later.Invocation}), "2")
		r.wantSecret(false)
	}
}

func TestErasedRunsShareSearchesAndFailAlone(t *testing.T) {
	r := newErasureRig(t)
	var runs []msg.Ref
	for n := range 20 {
		id := fmt.Sprint(n)
		r.submitFlow(id, action{Do: "child", Name: "c" + id, Sub: []action{{Do: "await", Name: secret}}})
		runs = append(runs, flowRef(id))
	}
	searches := 0
	e := translate.Eraser{Request: msg.Request{Operation: msg.OperationErase}, Children: true}
	e.Door = watchedDoor{rigDoor{r}, func(target msg.Ref, action msg.ErasureAction) *msg.Error {
		if action == msg.ErasureFind {
			searches++
		} else if action == msg.ErasureRemove && target.Key == "c7" {
			return msg.Errorf(msg.CodeUnavailable, "down")
		}
		return nil
	}}
	for n, err := range e.Erase(t.Context(), runs) {
		if (err != nil) != (n == 7) {
			t.Errorf("run %d: got %v, want an error only for run 7", n, err)
		}
	}
	if searches > 2*len(r.partitions) {
		t.Errorf("got %d searches, want at most two for each of %d partitions", searches, len(r.partitions))
	}
	r.wantSecret(true)
	r.erase(runs[7], "")
	r.wantSecret(false)
}

// The steps of the rig have no inputs, so only the refusal can save the run.
func TestRefusedStartHasNoChildToErase(t *testing.T) {
	r := newErasureRig(t)
	r.submitFlow("taken", action{Do: "await", Name: secret})
	r.submitFlow("p", action{Do: "child", Name: "taken"})
	r.erase(flowRef("p"), "")
	want(t, r.signal("taken", secret), "")
}
