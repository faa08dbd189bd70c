package repartition

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/engine/attempts"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: placing entities anew changes no result. Method: the same requests run with and without
// it, at random moments, and clients repeat their requests afterwards.

func keyed(q msg.Request, text string) msg.Request {
	q.Payload, q.Identity.IdempotencyKey = body(text), text
	return q
}

// workload returns requests of every sort. The result of a call is its input.
func workload() (list []msg.Request) {
	for n, key := range []string{"abcd", "dcb", "cad", "bda"} {
		list = append(list,
			keyed(msg.Request{Target: flow(key), Handler: msg.HandlerRun}, key),
			keyed(msg.Request{Target: note("fan"), Handler: "fan", Operation: msg.OperationSubmit}, fmt.Sprint("fan", n)),
			keyed(msg.Request{Target: note(key), Handler: "forward"}, "tail "+key),
			msg.Request{Target: note(key), Handler: "forward", Payload: body("session " + key), Identity: msg.Identity{Session: msg.SessionID{1, byte(n)}, SessionNumber: 1}},
			keyed(msg.Request{Operation: msg.OperationRaise, Target: account(key[:1]), Handler: "paid", Wait: true,
				Refs: []msg.Ref{account(key[:1]), account(key[1:2]), note("x"), note("y")}}, "event "+key),
		)
	}
	return list
}

// play runs the workload, and calls between at random moments.
func (r *rig) play(between func()) string {
	for _, q := range workload() {
		r.request(q)
		if r.work(r.random.IntN(20)); r.random.IntN(4) == 0 {
			between()
		}
	}
	var callers []*caller
	for _, q := range workload() {
		callers = append(callers, r.request(q))
	}
	r.work(3000)
	for n, q := range workload() {
		got := callers[n].reply
		if got == nil || got.Err != nil || q.Operation == msg.OperationCall && string(got.Payload.Body) != string(q.Payload.Body) {
			r.Errorf("repeat of %q: got %+v", q.Payload.Body, got)
		}
	}
	if got := r.items(note("ordered")); len(got) != 8 || !slices.IsSorted(got) {
		r.Errorf("got messages %q, want 8 in order", got)
	}
	return r.summary()
}

func TestResultsDoNotDependOnPlacingAnew(t *testing.T) {
	want := newRig(t, 0, 4).play(func() {})
	for seed := range uint64(fulltest.Count(25, 500)) {
		r := newRig(t, seed, 4)
		got := r.play(func() {
			r.affinity = []string{"", "", "desk"}[r.random.IntN(3)]
			r.move(1 + r.random.IntN(8))
		})
		if got != want || t.Failed() {
			t.Fatalf("seed %d: got\n%s\nwant\n%s", seed, got, want)
		}
	}
}

func TestNewAffinityIsRefusedForAnOpenRunThatHasLostItsLock(t *testing.T) {
	r := newRig(t, 1, 4)
	r.request(msg.Request{Operation: msg.OperationSubmit, Target: flow("a?"), Handler: msg.HandlerRun})
	r.work(100)
	for _, key := range []string{"a", "?"} {
		r.request(msg.Request{Operation: msg.OperationRelease, Target: account(key)})
	}
	for _, p := range r.partitions {
		if locked := p.Stats().Locked; locked > 0 {
			t.Fatalf("%d keys are still locked", locked)
		}
	}
	r.affinity = "customer"
	if err := r.tryMove(4); err == nil || !strings.Contains(err.Error(), "flow/a?") {
		t.Errorf("got %v, want an error that names the run", err)
	}
}

func TestPromiseLockAndHistoryFollowTheirWorkflow(t *testing.T) {
	r, ref := newRig(t, 1, 4), flow("ab?")
	id := r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref, Handler: msg.HandlerRun}).reply.Invocation
	r.work(100)
	run := r.request(msg.Request{Operation: msg.OperationDescribe, Target: ref}).reply.Workflow
	r.move(7)
	blocked := r.request(msg.Request{Target: account("b"), Handler: "add"})
	if r.work(100); blocked.reply != nil {
		t.Fatal("an update has passed the lock")
	}
	r.request(msg.Request{Operation: msg.OperationResolve, Target: ref, Promise: run.Promise(ref, 4)})
	result := r.request(msg.Request{Operation: msg.OperationResult, Target: ref, Invocation: id, Wait: true})
	if r.work(100); blocked.reply == nil || result.reply == nil || string(result.reply.Payload.Body) != ref.Key {
		t.Fatalf("got %+v and the result %+v, want both to succeed", blocked.reply, result.reply)
	}
	r.move(3)
	got := r.request(msg.Request{Operation: msg.OperationHistory, Target: ref}).reply
	if got.Workflow.Status != msg.WorkflowCompleted || got.State.Fields.Len(msg.JournalField) != 5 {
		t.Errorf("got %+v, want a completed run with 5 turns", got.Workflow)
	}
}

func TestAnswersOfEarlierVersionsPreventSecondEffects(t *testing.T) {
	want := newRig(t, 0, 4).play(func() {})
	for partitions := 1; partitions <= 8; partitions++ {
		r := newRig(t, 1, 4)
		for _, q := range workload() {
			r.request(q)
			r.work(5)
		}
		old := r.fold(r.log, nil)
		for _, p := range old {
			for _, l := range []*answers.List{&p.Tables().Answers.Ended, &p.Tables().Answers.Pending} {
				for a := l.Front(); a != nil; a = l.After(a) {
					a.Target = msg.Ref{}
				}
			}
		}
		r.must(r.moveFrom(old, 12))
		r.move(partitions)
		for _, q := range workload() {
			r.request(q)
		}
		if r.work(3000); r.summary() != want {
			t.Errorf("%d partitions: got\n%s\nwant\n%s", partitions, r.summary(), want)
		}
	}
}

func TestAddressInTheStateOfAProgramStaysValid(t *testing.T) {
	r := newRig(t, 1, 16)
	for n := range 8 {
		r.request(keyed(msg.Request{Target: note(fmt.Sprint(n)), Handler: "keep"}, "key"))
	}
	r.work(100)
	r.move(3)
	for n := range 8 {
		r.request(msg.Request{Target: note(fmt.Sprint(n)), Handler: "answer"})
	}
	r.work(200)
	r.summary() // no answer is pending
}

func TestInputThatEndsProcessesKeepsItsAttempts(t *testing.T) {
	r, ref := newRig(t, 1, 4), note("poison")
	r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref, Handler: "add"})
	input := attempts.OfAccepted(r.place(ref), r.partitions[r.place(ref)].Index())
	for range 5 {
		r.start(len(r.partitions), input)
	}
	r.move(7)
	if r.work(100); !strings.HasPrefix(r.summary(), "dead letter") {
		t.Errorf("got %s, want a dead letter", r.summary())
	}
}

func TestAcceptedMessageKeepsItsAge(t *testing.T) {
	r, ref := newRig(t, 1, 4), note("later")
	since := r.now
	r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref, Handler: "add", NotBefore: msg.Never - 1})
	r.now++
	r.request(msg.Request{Operation: msg.OperationSubmit, Target: ref, Handler: "add", NotBefore: msg.Never - 1})
	r.move(7)
	q := msg.Survey{Subject: msg.SubjectWaiting}.Request()
	q.Target = ref // for the rig, which finds the partition by it
	if rows := r.request(*q).reply.Findings.Rows; len(rows) != 2 || rows[0].Time != since || rows[1].Time != since+1 {
		t.Errorf("got %+v, want two messages with the times of their arrivals", rows)
	}
}

func TestEachLogGroupGetsTheRules(t *testing.T) {
	r := newRig(t, 1, 4)
	groups := []*rows.Memory{{}, {}, {}}
	next, err := Run(r.fold(r.log, nil), Config{Partitions: 4, Groups: 3, Rows: func() (*Target, error) {
		return &Target{Groups: []Store{groups[0], groups[1], groups[2]}}, nil
	}})
	if err != nil || next.Anew {
		t.Fatalf("got %v and anew %v, want neither", err, next.Anew)
	}
	r.affinity = "desk"
	for n, store := range groups {
		p := r.openRows(store, 4, engine.Config{})[n]
		if _, err := p.CheckKinds(r.kinds()); err == nil || !strings.Contains(err.Error(), "cluster import") {
			t.Errorf("log group %d: got %v for another affinity, want an error with the way out", n, err)
		}
	}
}

func TestOnePartitionTakesMoreDeadLettersThanItsLimit(t *testing.T) {
	const count = 1001
	r := newRig(t, 1, 4)
	for n := range count {
		r.request(msg.Request{Operation: msg.OperationSubmit, Target: note(fmt.Sprint(n)), Handler: "reject"})
		r.work(1)
	}
	r.work(200)
	if err := r.tryMove(1); err != nil {
		t.Fatal(err)
	}
	if got := r.partitions[0].Tables().DeadLetters.Len(); got != count {
		t.Errorf("got %d dead letters, want %d", got, count)
	}
}

func TestRefusalNamesTheObstacle(t *testing.T) {
	for want, prepare := range map[string]func(r *rig) []*engine.Partition{
		"workflow flow/a? holds it": func(r *rig) []*engine.Partition {
			r.request(msg.Request{Target: flow("a?"), Handler: msg.HandlerRun})
			r.work(200)
			r.affinity = "customer"
			return r.fold(r.log, nil)
		},
		"is not recorded": func(r *rig) []*engine.Partition {
			r.play(func() {})
			old := r.fold(r.log, nil)
			old[0].Tables().Rules.Delete("account")
			return old
		},
		"two placements": func(r *rig) []*engine.Partition {
			old := r.fold(r.log, nil)
			old[1].Tables().Rules.Set("note", msg.KindRule{Kind: "note", Affinity: "desk"})
			return old
		},
	} {
		r := newRig(t, 1, 4)
		if err := r.moveFrom(prepare(r), 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestCopiesDoNotReplaceAResultAtTheNextMove(t *testing.T) {
	r := newRig(t, 1, 1)
	id := r.request(msg.Request{Operation: msg.OperationSubmit, Target: note("a"), Handler: "add",
		Identity: msg.Identity{Session: msg.SessionID{1}, SessionNumber: 1}}).reply.Invocation
	r.work(10)
	r.move(4)
	r.move(1)
	if got := r.request(msg.Request{Operation: msg.OperationResult, Invocation: id}).reply; got.Status != msg.StatusCompleted {
		t.Errorf("got %v, want the result", got.Err)
	}
}

func TestFieldStaysInTheLogUntilTheLastGroupHasRemovedIt(t *testing.T) {
	r := newRig(t, 1, 4)
	old := r.fold(r.log, nil)
	for n, p := range old {
		rules := p.Tables().Rules
		for _, path := range []string{"Cents", "Amount"} {
			for _, rule := range msg.NewFieldLog(rules.Values()).Changes([]msg.SlotFields{{Slot: "s", Paths: []string{path}}}, msg.Time(10+n)) {
				rules.Set(rule.Kind, rule)
			}
		}
	}
	r.must(r.moveFrom(old, 2))
	log := msg.NewFieldLog(r.partitions[0].Tables().Rules.Values())
	got := fmt.Sprint(log.At("s", 9), log.At("s", 10), log.At("s", 12), log.At("s", 13), len(log.Rules())-len(r.kinds()))
	if want := "[Cents] [Amount Cents] [Amount Cents] [Amount] 3"; got != want {
		t.Errorf("got fields and entries %s, want %s", got, want)
	}
}
