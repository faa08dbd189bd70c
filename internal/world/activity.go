package world

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/marks"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/world/fault"
)

// activities run attempts, as package activity does on goroutines. The code of an
// attempt runs at once, and goes on when the replies to its own requests arrive; the
// outcome follows later. Only an attempt that a fault or a request delays can exceed
// its deadline.
type activities struct {
	process *process
	current map[msg.TaskID]*attempt // whose outcome counts
	running int
}

// attempt is an attempt of an activity.
type attempt struct {
	silent bool          // it was interrupted
	code   *guest        // nil: it has not begun
	clear  func()        // clears its mark
	begun  time.Duration // on the world's clock
	most   time.Duration // that it may take
}

const (
	// attemptMax bounds the time of an attempt that nothing delays.
	attemptMax = 50 * time.Millisecond
	// leaveAfter is how long after its deadline an attempt is left behind, as in
	// package activity.
	leaveAfter = time.Second
)

func (a *activities) init(p *process) {
	a.process, a.current = p, map[msg.TaskID]*attempt{}
}

// submit plans an attempt. It interrupts an older one of the same task.
func (a *activities) submit(r *msg.TaskRun) {
	a.interrupt(r)
	one := &attempt{}
	a.current[r.ID()] = one
	a.running++
	a.process.world.after(a.process.world.brief(time.Millisecond), a.process, func() { a.run(r, one) })
}

// run runs the code of an attempt, unless the attempt was interrupted.
func (a *activities) run(r *msg.TaskRun, one *attempt) {
	w, p := a.process.world, a.process
	if one.silent {
		a.running--
		return
	}
	one.clear = p.mark(func(m *marks.Mark) { m.SetTask(r, w.now()) })
	one.begun, one.most = w.clock, a.timeLimit(&r.Task)
	deadline := time.Duration(0)
	if one.most < forever {
		deadline = one.begun + max(one.most, 1)
	}
	var outcome *msg.TaskOutcome
	one.code = p.newGuest("activity "+r.Task.Activity+" of "+r.Target.String(), deadline, func(ctx context.Context) {
		outcome = w.program.Perform(ctx, r, func(detail msg.Payload) {
			p.command(r.Partition, msg.Command{Kind: msg.CommandHeartbeat, Task: &msg.TaskOutcome{
				Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Output: detail}})
		})
	}, func() { a.planOutcome(r, one, outcome) })
	one.code.start()
}

// planOutcome plans the end of an attempt whose code has returned.
func (a *activities) planOutcome(r *msg.TaskRun, one *attempt, outcome *msg.TaskOutcome) {
	w, p := a.process.world, a.process
	took, most := w.brief(attemptMax), max(one.most-(w.clock-one.begun), 0)
	if w.exits(p, took) {
		return
	}
	if took = min(took, max(most-1, 1)); w.faults.Happen(fault.Executor) {
		took = w.faults.Time(delayMax)
	}
	if took >= most && (outcome.Err != nil || took > most+leaveAfter) {
		took = min(took, most+leaveAfter)
		outcome = &msg.TaskOutcome{Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Retryable: true,
			Err: msg.Errorf(msg.CodeDeadlineExceeded, "activity %s timed out: it had %v", r.Task.Activity, one.most)}
	}
	w.trace.Line(w.clock, "attempt %d of activity %s for %s takes %v: %s", r.Task.Attempt, r.Task.Activity, r.Target, took, result(outcome))
	w.after(took, p, func() {
		one.clear()
		a.running--
		if one.silent {
			return
		}
		p.search.ended(r.Fingerprint())
		delete(a.current, r.ID())
		p.command(r.Partition, msg.Command{Kind: msg.CommandTask, Task: outcome})
	})
}

// timeLimit returns how long an attempt may take that begins now: until its own
// deadline, that of all attempts, or that of its first heartbeat after the beginning.
func (a *activities) timeLimit(t *msg.Task) time.Duration {
	most := forever
	if t.Timeout > 0 {
		most = t.Timeout
	}
	if t.Heartbeat > 0 {
		most = min(most, t.Heartbeat)
	}
	if t.Deadline > 0 {
		most = min(most, time.Duration(t.Deadline-a.process.world.now()))
	}
	return max(most, 0)
}

// forever is the limit of an attempt without a deadline.
const forever = time.Duration(1<<63 - 1)

// result describes the outcome of an attempt.
func result(o *msg.TaskOutcome) string {
	switch {
	case o.Err == nil:
		return "done"
	case o.Retryable:
		return o.Err.Error() + " (retryable)"
	}
	return o.Err.Error()
}

// interrupt silences the attempt of a task, if there is one.
func (a *activities) interrupt(r *msg.TaskRun) {
	if one := a.current[r.ID()]; one != nil {
		one.silent = true
		delete(a.current, r.ID())
		if one.code != nil {
			one.code.interrupt()
		}
	}
}
