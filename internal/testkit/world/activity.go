package world

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// activities run attempts, as package activity does on goroutines. The code of an
// attempt runs at once, and goes on when the replies to its own requests arrive; the
// outcome follows later. Only an attempt that a fault or a request delays can exceed
// its deadline.
type activities struct {
	group   *group
	current map[msg.TaskID]*attempt // whose outcome counts
	running int
	closed  bool                    // the process stops, and begins no further attempt
	held    func(*msg.TaskRun) bool // chooses attempts that do not begin; may be nil
}

// attempt is an attempt of an activity.
type attempt struct {
	silent  bool   // it was interrupted
	code    *guest // nil: it has not begun
	clear   func() // clears its mark
	time    stopwatch
	run     *msg.TaskRun
	refusal *msg.TaskOutcome // of the consent to begin; may be nil
	unused  bool             // it has asked for that consent, and its function has not begun
	start   *start           // nil: it has no permit, or has not begun

	context   context.Context    // of its code
	cancel    context.CancelFunc // ends that context
	cancelled bool               // a stop drops its failure
	stopped   bool               // a stop drops any outcome

	resumption program.Resumption
	place      *marks.Mark // nil in a cluster
	detail     string      // of its last heartbeat
	survived   bool        // see noteProgress
}

// attemptMax bounds the time of an attempt that nothing delays.
const attemptMax = 50 * time.Millisecond

func (a *activities) init(g *group) {
	a.group, a.current = g, map[msg.TaskID]*attempt{}
}

// submit plans an attempt. It interrupts an older one of the same task.
func (a *activities) submit(r *msg.TaskRun) {
	if r.NeverBegins() {
		a.tell(r, &msg.Use{Ticket: r.Ticket.Name, Ended: true, Began: r.Inherited})
		return
	}
	a.interrupt(r)
	if a.holds(r) {
		return
	}
	one := &attempt{run: r, detail: string(r.Task.Detail.Body)}
	a.current[r.ID()] = one
	a.count(r, 1)
	a.group.after(a.group.world.brief(time.Millisecond), func() {
		a.group.process.markTask(a.group, one, func(clear func()) {
			one.clear = clear
			a.begin(r, one)
		})
	})
}

// begin runs an attempt, after the engine's reply if it runs at most once.
func (a *activities) begin(r *msg.TaskRun, one *attempt) {
	if r.Task.Once == 0 || one.silent {
		a.run(r, one)
		return
	}
	one.unused = true
	waiter := &answerFunc{func(reply msg.Reply) {
		if reply.Err != nil {
			one.refusal = r.Failed(reply.Err)
		}
		a.group.after(0, func() { a.run(r, one) })
	}}
	a.group.command(r.Partition, msg.Command{Kind: msg.CommandHeartbeat, Task: r.AskToBegin(waiter)})
}

// useConsent implements program.Consent.
func (one *attempt) useConsent() *msg.TaskOutcome {
	one.unused = false
	return one.refusal
}

// returnConsent takes back a consent that the program has not needed.
func (a *activities) returnConsent(one *attempt) {
	if one.unused && !one.silent {
		a.group.command(one.run.Partition, msg.Command{Kind: msg.CommandHeartbeat, Task: one.run.ReturnConsent()})
	}
}

// run runs the code of an attempt, unless the attempt was interrupted.
func (a *activities) run(r *msg.TaskRun, one *attempt) {
	g := a.group
	if r.Ticket != nil && !one.silent && g.process.node.overdue() {
		a.interrupt(r)
	}
	if one.silent {
		one.clear()
		a.count(r, -1)
		a.tellEnd(r, nil)
		return
	}
	a.beginUse(one)
	one.time = g.startStopwatch(r)
	var outcome *msg.TaskOutcome
	one.code = newGuest(g, "activity "+r.Task.Activity+" of "+r.Target.String(), one.time.deadline(), func(ctx context.Context) {
		ctx, one.cancel = context.WithCancel(context.WithValue(ctx, program.ResumptionKey{}, &one.resumption))
		one.context = ctx
		if r.Task.Once != 0 {
			ctx = program.WithConsent(ctx, one.useConsent)
		}
		outcome = g.process.program.Perform(ctx, r, func(detail msg.Payload) {
			one.time.noteHeartbeat(one.code)
			defer a.endIfLong(one)
			if one.stopped { // the detail may lie beyond work that the stop has made fail
				return
			}
			g.command(r.Partition, msg.Command{Kind: msg.CommandHeartbeat, Task: &msg.TaskOutcome{
				Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Output: detail}})
			a.noteProgress(one, detail)
		})
	}, func() { a.planOutcome(r, one, outcome) })
	one.code.reportCalls = func(calls msg.Calls) {
		g.command(r.Partition, msg.Command{Kind: msg.CommandHeartbeat, Task: &msg.TaskOutcome{
			Target: r.Target, Name: r.Task.Name(), Attempt: r.Task.Attempt, Calls: &calls}})
	}
	one.code.attempt = one
	one.code.start()
}

// planOutcome plans the end of an attempt whose code has returned.
func (a *activities) planOutcome(r *msg.TaskRun, one *attempt, outcome *msg.TaskOutcome) {
	w, g := a.group.world, a.group
	a.returnConsent(one)
	took := w.brief(attemptMax)
	most, late := one.time.remaining()
	if w.exits(g.process, took) {
		return
	}
	if took = min(took, max(most-1, 1)); w.faults.Happen(fault.Executor) {
		took = w.faults.Time(delayMax)
	}
	if took >= most && (!one.time.countsWhenLate(outcome) || took > most+msg.LeaveAfter) {
		took = min(took, most+msg.LeaveAfter)
		outcome = late
	}
	w.trace.Line(w.clock, "attempt %d of activity %s for %s takes %v: %s", r.Task.Attempt, r.Task.Activity, r.Target, took, result(outcome))
	g.after(took, func() {
		one.clear()
		a.count(r, -1)
		if !one.silent && one.drops(outcome) {
			a.reportSurvival(r)
			a.interrupt(r)
		}
		if one.silent {
			a.tellEnd(r, one.start)
			return
		}
		outcome.Use = one.start.end()
		g.process.search.ended(r.Fingerprint())
		delete(a.current, r.ID())
		g.command(r.Partition, msg.Command{Kind: msg.CommandTask, Task: outcome})
	})
}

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

// requestCancel ends the context of a task's attempt whose step the engine has given up.
func (a *activities) requestCancel(r *msg.TaskRun) {
	if one := a.current[r.ID()]; one != nil && one.code != nil {
		one.code.requestCancel(one.context, one.cancel)
	}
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

// interruptAll ends the contexts of all attempts, and drops their outcomes.
func (a *activities) interruptAll() {
	for _, one := range a.current {
		one.silent = true
	}
	clear(a.current)
	for _, code := range slices.Clone(a.group.guests) {
		code.interrupt()
	}
}

// recall ends the context of a task's attempt, which keeps its outcome. One that has not begun has its outcome at once.
func (a *activities) recall(r *msg.TaskRun) {
	switch one := a.current[r.ID()]; {
	case one == nil, one.code != nil && r.Spared:
	case one.code != nil:
		one.code.interrupt()
	default:
		a.returnConsent(one)
		a.interrupt(r)
		a.group.command(one.run.Partition, msg.Command{Kind: msg.CommandTask, Task: one.run.Stopped(msg.ImpactNone)})
	}
}

// beginUse shows the start of an attempt to the witness of permits, and tells the queue if it takes long.
func (a *activities) beginUse(one *attempt) {
	r, g := one.run, a.group
	if one.start = g.world.permits.begin(r, &g.life); one.start != nil && r.Ticket.TellAfter > 0 {
		g.after(r.Ticket.TellAfter, func() {
			if !one.start.ended {
				a.tell(r, one.start.use())
			}
		})
	}
}

// tellEnd reports the end of an attempt without an outcome, if it has a permit. Its start may be nil.
func (a *activities) tellEnd(r *msg.TaskRun, s *start) {
	if r.Ticket != nil {
		a.tell(r, cmp.Or(s.end(), &msg.Use{Ticket: r.Ticket.Name, Ended: true}))
	}
}

func (a *activities) tell(r *msg.TaskRun, use *msg.Use) {
	use.Alone = true
	a.group.command(r.Partition, msg.Command{Kind: msg.CommandTask, Task: &msg.TaskOutcome{Target: r.Target, Use: use}})
}

// interruptPermitted ends the attempts with permits, whose functions return at once.
func (a *activities) interruptPermitted() {
	for _, s := range slices.Clone(a.group.world.permits.running) {
		if one := a.current[s.task]; one != nil && one.start == s {
			a.interrupt(one.run)
			a.tellEnd(one.run, s)
		}
	}
}
