package engine

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: work in a queue begins only with a permit, and every end releases it. Method: a queue with one
// permit and room for two waiting tickets, on partitions that are driven by hand.

type toyTicket struct {
	From msg.Ref
	Note msg.Note
}

// toyQueue is the state of that queue. The first ticket has the permit.
type toyQueue struct {
	Tickets  []toyTicket
	Released []msg.Note
	Began    int
}

func (q *toyQueue) turn(t *msg.Turn) *msg.Outcome {
	o := &msg.Outcome{}
	note, _ := msg.DecodeNote(t.Message.Payload.Body)
	own := toyTicket{t.Message.Sender, note}
	tell := func(to toyTicket, handler string, err *msg.Error) {
		answer := msg.Note{Name: to.Note.Name, Err: err, TellAfter: time.Second}
		o.Sends = append(o.Sends, msg.Outgoing{Kind: msg.MessagePermit, Target: to.From, Handler: handler, Payload: answer.Payload()})
	}
	at := slices.IndexFunc(q.Tickets, func(x toyTicket) bool { return x.From == own.From && x.Note.Name == note.Name })
	switch handler := t.Message.Handler; {
	case handler == msg.QueueBegan:
		q.Began++
	case handler == msg.QueueAsk && note.Key == "stale":
		tell(own, msg.PermitRefuse, msg.Errorf(msg.CodeSuperseded, "newer work came"))
	case handler == msg.QueueAsk && len(q.Tickets) > 2 && !note.Again:
		tell(own, msg.PermitRefuse, msg.Errorf(msg.CodeResourceExhausted, "the queue is full"))
	case handler == msg.QueueAsk:
		if q.Tickets = append(q.Tickets, own); len(q.Tickets) == 1 {
			tell(own, msg.PermitGrant, nil)
		} else if note.Confirm {
			tell(own, msg.PermitAccept, nil)
		}
	case at >= 0:
		q.Released = append(q.Released, note)
		if q.Tickets = slices.Delete(q.Tickets, at, at+1); at == 0 && len(q.Tickets) > 0 {
			tell(q.Tickets[0], msg.PermitGrant, nil)
		}
	}
	root, _ := json.Marshal(q)
	o.Root = &msg.Payload{Body: root}
	return o
}

func toyQueueOf(root msg.Payload) *toyQueue {
	q := new(toyQueue)
	_ = json.Unmarshal(root.Body, q) // it is empty at first
	return q
}

// newQueueRig returns a rig whose runs wait in queue q if queued is set. The id of a run is its key.
func newQueueRig(t *testing.T, queued bool) *rig {
	t.Helper()
	kind, queue := flow, thing(msg.QueueAsk, msg.QueueBegan, msg.QueueRelease)
	if queue.Name = msg.QueueKind; queued {
		kind.Queue = "q"
	}
	r := newRig(t, 4, Limits{}, thing("mail", "drop", msg.HandlerReplied), kind, queue)
	for _, h := range queue.Handlers {
		r.program[h.Name] = func(t *msg.Turn) *msg.Outcome { return toyQueueOf(t.State.Root).turn(t) }
	}
	r.program["said"] = interpret
	r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome {
		if t.Workflow.Queued {
			return &msg.Outcome{Claim: &msg.Claim{Queue: "q", Key: t.Message.Target.Key}}
		}
		return interpret(t)
	}
	r.program["mail"] = func(t *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Tasks: []msg.Task{{Activity: "mail", Claim: &msg.Claim{Queue: "q", Key: t.Message.Target.Key, Priority: -3}}}}
	}
	return r
}

func (r *rig) toyQueue() *toyQueue {
	at := msg.Ref{Kind: msg.QueueKind, Key: "q"}
	return toyQueueOf(r.instance(at).root)
}

// wantTickets fails the test unless the queue and the instances have the tickets of these ids, in order.
func (r *rig) wantTickets(ids ...string) {
	r.t.Helper()
	var got []string
	for _, x := range r.toyQueue().Tickets {
		got = append(got, x.From.Key)
	}
	held := 0
	for _, p := range r.partitions {
		held += p.stats.Tickets
	}
	if !slices.Equal(got, ids) || held != len(ids) {
		r.t.Fatalf("the queue has tickets of %v, and instances have %d, want %v", got, held, ids)
	}
}

// takeAttempt removes and returns the only requested attempt.
func (r *rig) takeAttempt() *msg.TaskRun {
	r.t.Helper()
	if len(r.tasks) != 1 || r.tasks[0].run.Ticket == nil {
		r.t.Fatalf("got attempts %+v, want one with a permit", r.tasks)
	}
	run := r.tasks[0].run
	r.tasks = nil
	return run
}

// used reports on the permit of an attempt, with its outcome if that is not nil.
func (r *rig) used(run *msg.TaskRun, use msg.Use, o *msg.TaskOutcome) {
	r.t.Helper()
	if use.Ticket, use.Alone = run.Ticket.Name, o == nil; o == nil {
		o = new(msg.TaskOutcome)
	}
	o.Target, o.Name, o.Attempt, o.Use = run.Target, run.Task.Name(), run.Task.Attempt, &use
	r.step(r.place(run.Target), msg.Command{Kind: msg.CommandTask, Task: o})
}

// workOff ends all attempts as a runner does, for some seconds.
func (r *rig) workOff() {
	r.t.Helper()
	for range 10 {
		for r.advance(time.Second); len(r.tasks) > 0; {
			run, o := r.tasks[0].run, &msg.TaskOutcome{Output: body("sent")}
			if r.tasks = r.tasks[1:]; run.Inherited {
				o = nil
			}
			r.used(run, returned, o)
		}
	}
}

var returned = msg.Use{Ended: true, Began: true}

func queuedMail(task msg.Task) action {
	task.Claim = &msg.Claim{Queue: "q", Key: string(task.Input.Body)}
	return action{Do: "activity", Name: "mail", Task: task}
}

func TestQueuedAttemptCostsThreeRecords(t *testing.T) {
	count := func(mail action) (records int) {
		r := newQueueRig(t, false)
		a := r.startFlow("w", mail)
		if o := (msg.TaskOutcome{Output: body("sent")}); mail.Task.Claim != nil {
			r.used(r.takeAttempt(), returned, &o)
		} else {
			r.performed("mail", o)
		}
		wantOutput(t, a.reply(t), "sent")
		return len(r.log)
	}
	if plain, queued := count(action{Do: "activity", Name: "mail"}), count(queuedMail(msg.Task{})); queued != plain+3 {
		t.Errorf("got %d records with a queue and %d without, want 3 more", queued, plain)
	}
}

func TestAttemptBeginsWhenItsGrantIsDurable(t *testing.T) {
	r := newQueueRig(t, false)
	r.submitFlow("a", queuedMail(msg.Task{}))
	first := r.takeAttempt()
	r.submitFlow("b", queuedMail(msg.Task{}))
	shown := r.call(msg.Request{Operation: msg.OperationPending, Target: flowRef("b"), Steps: []msg.StepNumber{1},
		Holder: msg.Holder{Workflow: flowRef("b"), Run: r.describe("b").Run}}).Pending
	if len(r.tasks) > 0 || shown[0].Obstacle != msg.ObstaclePermit || shown[0].Ticket.Queue != "q" {
		t.Fatalf("got attempts %+v and %+v, want a wait for a permit", r.tasks, shown)
	}
	r.used(first, msg.Use{Ended: true, Began: true, Ago: time.Minute}, &msg.TaskOutcome{})
	if i := r.partitions[r.place(flowRef("b"))].instances.get(flowRef("b")); r.tasks[0].index != i.index || !i.allTickets()[0].Granted {
		t.Errorf("the attempt waits for record %d, want that of the grant, %d", r.tasks[0].index, i.index)
	}
	if note := r.toyQueue().Released[0]; !note.Began || note.Ago != time.Minute {
		t.Errorf("got release %+v, want a start a minute ago", note)
	}
	r.used(r.takeAttempt(), msg.Use{Began: true}, nil)
	if r.toyQueue().Began != 1 {
		t.Error("the queue has not learned of the start of long work")
	}
	r.sameAfterReplay()
}

func TestRetryHoldsNoPermitDuringItsPauseAndKeepsItsAge(t *testing.T) {
	r := newQueueRig(t, false)
	r.submitFlow("a", queuedMail(msg.Task{Retry: msg.Retry{First: time.Second}}))
	r.used(r.takeAttempt(), returned, new(busyWith(errBusy)))
	r.wantTickets()
	for _, id := range []string{"b", "c", "d"} {
		r.submitFlow(id, queuedMail(msg.Task{}))
	}
	r.advance(time.Second)
	r.wantTickets("b", "c", "d", "a")
	if note := r.toyQueue().Tickets[3].Note; note.Since != startTime {
		t.Errorf("got age %d, want that of the first attempt", note.Since)
	}
}

func TestEveryEndOfAnActivityReleasesItsTicket(t *testing.T) {
	operate := func(op msg.Operation) func(*rig) {
		return func(r *rig) {
			want(r.t, r.call(msg.Request{Operation: op, Target: flowRef("w"), Restart: msg.RestartForce, Payload: script(action{Do: "await"}), Steps: map[msg.Operation][]msg.StepNumber{msg.OperationFailStep: {1}}[op]}), "")
		}
	}
	for name, end := range map[string]func(*rig){
		"cancel": operate(msg.OperationCancel), "terminate": operate(msg.OperationTerminate), "restart": operate(msg.OperationRestart), "fail": operate(msg.OperationFailStep),
		"replace": func(r *rig) {
			r.request(msg.Request{Target: flowRef("w"), Handler: msg.HandlerRun, Payload: script(), OnConflict: msg.ConflictReplace})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newQueueRig(t, false)
			r.mustCall("first", "mail")
			r.submitFlow("w", queuedMail(msg.Task{}))
			end(r)
			r.wantTickets("first")

			r = newQueueRig(t, false)
			r.submitFlow("w", queuedMail(msg.Task{}))
			run := r.takeAttempt()
			end(r)
			r.advance(30 * 24 * time.Hour) // beyond the retention of the run
			r.wantTickets("w")             // its function has not returned
			r.sameAfterReplay()
			r.used(run, returned, nil)
			r.wantTickets()
		})
	}
}

func TestWithinIncludesTheWaitForAPermit(t *testing.T) {
	r := newQueueRig(t, false)
	r.mustCall("first", "mail")
	r.submitFlow("w", queuedMail(msg.Task{Deadline: r.now.Add(time.Minute)}))
	r.advance(time.Minute)
	r.wantCompleted("w", msg.CodeDeadlineExceeded)
	r.wantTickets("first")
}

func TestAttemptWithoutBindingReleasesItsPermit(t *testing.T) {
	r := newQueueRig(t, false)
	r.submitFlow("w", queuedMail(msg.Task{}))
	r.used(r.takeAttempt(), returned, &msg.TaskOutcome{Fault: "it is not served"})
	r.advance(releaseWait)
	r.wantTickets()
	r.workOff()
	r.wantCompleted("w", "sent")
}

func TestAttemptThatIsLeftBehindKeepsItsPermit(t *testing.T) {
	r := newQueueRig(t, false)
	r.submitFlow("w", queuedMail(msg.Task{}))
	run := r.tasks[0].run
	r.performed("mail", busyWith(errBusy))
	r.advance(time.Minute)
	r.wantTickets("w", "w")
	r.used(run, returned, nil)
	if next := r.takeAttempt(); next.Task.Attempt != 2 {
		t.Errorf("got attempt %d, want 2", next.Task.Attempt)
	}
}

func TestInheritedPermitIsAdoptedOrReleasedAfterTwoSeconds(t *testing.T) {
	r := newQueueRig(t, false)
	r.submitFlow("w", queuedMail(msg.Task{}), queuedMail(msg.Task{}))
	r.restart(nil)
	r.used(r.takeAttempt(), returned, &msg.TaskOutcome{Output: body("adopted")})
	r.restart(nil)
	old := r.takeAttempt()
	r.used(old, returned, nil)
	r.advance(inheritedHold - time.Millisecond)
	r.wantTickets("w", "w")
	r.advance(time.Millisecond)
	if note := r.toyQueue().Released[1]; !note.Began || note.Ago != 0 {
		t.Errorf("got release %+v, want a start that counts from now", note)
	}
	next := r.takeAttempt()
	if !old.Inherited || next.Inherited || next.Ticket.Name == old.Ticket.Name || next.Task.Attempt != 1 {
		t.Fatalf("got %+v after %+v, want the same attempt under a new permit", next, old)
	}
	r.used(old, returned, &msg.TaskOutcome{Output: body("late")})
	r.used(next, returned, &msg.TaskOutcome{Output: body("sent")})
	r.wantCompleted("w", "adopted sent")
}

func TestRefusedActivityFailsOrBecomesADeadLetter(t *testing.T) {
	r := newQueueRig(t, false)
	wantOutput(t, r.startFlow("w", queuedMail(msg.Task{Input: body("stale")})).reply(t), msg.CodeSuperseded)
	for _, key := range []string{"stale", "a", "b", "c", "x/y"} {
		r.mustCall(key, "mail")
	}
	wantOutput(t, r.startFlow("v", queuedMail(msg.Task{})).reply(t), msg.CodeResourceExhausted)
	if len(r.reports) != 1 || r.reports[0].DeadLetters[0].Message.Target.Key != "x/y" {
		t.Fatalf("got %+v, want one dead letter: of the refused activity", r.reports)
	}
	r.workOff()
	want(t, r.call(msg.Request{Operation: msg.OperationRedeliver, Invocation: r.reports[0].DeadLetters[0].ID}), "")
	if got := r.takeAttempt(); got.Ticket.Claim != (msg.Claim{Queue: "q", Key: "x/y", Priority: -3}) || len(got.Task.Headers) > 0 {
		t.Errorf("got %+v, want the claim of the dead letter", got.Ticket)
	}
}

func TestNoPermitOfAnActivityLeaksInACrash(t *testing.T) {
	crashAfterEachRecord(t, func(t *testing.T) *rig { t.Helper(); return newQueueRig(t, false) }, func(t *testing.T, r *rig) {
		t.Helper()
		for _, id := range []string{"a", "b", "c"} {
			r.submitFlow(id, queuedMail(msg.Task{}), queuedMail(msg.Task{Due: r.now.Add(time.Second)}))
		}
		r.operate(msg.OperationTerminate, "a")
		r.operate(msg.OperationTerminate, "c")
		r.workOff()
		r.wantCompleted("b", "sent sent")
		r.wantTickets()
	})
}
