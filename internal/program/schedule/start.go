package schedule

import (
	"cmp"
	"fmt"
	"math/bits"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file decides which times run, and starts them.

const (
	// startsMax and startBytesMax bound the runs that one turn starts, and so its record.
	startsMax     = 100
	startBytesMax = 256 << 10
	// The pauses after which a held schedule looks at the code again. A deployment that mends it comes
	// soon or much later, and a million schedules may be held.
	heldPauseMin = time.Second
	heldPauseMax = time.Hour
	// The pauses after which a time starts again that a full queue has refused. A refusal costs
	// several records, and the queue may be full for hours.
	refusedPauseMin = 10 * time.Second
	refusedPauseMax = 10 * time.Minute
)

// tick processes the times that are due. Fired is the time of the reminder, or 0.
func (t *turn) tick(fired msg.Time) {
	first, repeat := t.Due, repeatOf(t.Rule)
	if first == 0 && !t.Stored {
		first = fired
	}
	if first == 0 || first > t.now { // a put has mended a held schedule, or a dead letter was delivered again
		return
	}

	if t.Held { // the reminder was that of a retry
		fired = 0
	}
	if t.Stored && !t.Paused && t.isHeld() {
		t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{Name: reminderNext, Handler: handlerTick, Due: t.Hold.Retry, Schedule: repeat})
		return
	}

	switch last := t.advance(repeat, first); {
	case t.Paused && repeat.IsZero():
		t.Missed = first
	case !t.Paused:
		t.catchUp(repeat, first, last, fired)
	}
}

// advance sets the next time after those that are due, and returns the last of these.
func (t *turn) advance(repeat msg.Schedule, first msg.Time) (last msg.Time) {
	last = lastOf(repeat, first, t.now)
	if last > first && t.withJitter(last) > t.now {
		last = lastOf(repeat, first, last-1)
	}
	t.setNext(repeat.Next(last, last))
	return last
}

// pause holds all waiting times. It first lets those wait that a held schedule has missed. The next tick would take them for
// times of the pause.
func (t *turn) pause() {
	t.holdAsked()
	missed := t.Held && !t.Paused && t.Due != 0 && t.withJitter(t.Due) <= t.now
	t.Paused = true
	if missed && t.Stored {
		first, repeat := t.Due, repeatOf(t.Rule)
		t.catchUp(repeat, first, t.advance(repeat, first), 0)
	}
}

// catchUp admits those of the due times that are young enough.
func (t *turn) catchUp(repeat msg.Schedule, first, last, fired msg.Time) {
	kept := last
	// A single time is young if its reminder is, which may have the jitter of an earlier policy.
	if oldest := t.now.Add(-t.CatchUp); t.CatchUp > 0 && (first < last || fired < oldest) {
		kept = lastOf(repeat, first, max(oldest, first))
		if t.withJitter(kept) < oldest {
			kept = cmp.Or(repeat.Next(kept, kept), msg.Never)
		}
	}

	if t.isPlanned() {
		n, _ := count(repeat, first, min(kept-1, last))
		t.Skipped += n
	}
	if kept <= last {
		n, _ := count(repeat, kept, last)
		t.admit(span{Rule: t.Rule, First: kept, Last: last, Count: n})
	}
}

// admit applies the overlap policy to times that are due.
func (t *turn) admit(times span) {
	switch busy := t.Running != nil || len(t.Waiting) > 0; {
	case !t.Stored && t.declared.InputErr != nil: // the turn keeps its changes, and the message becomes a dead letter
		t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: t.message.Target, Handler: program.ScheduleRun})
		return
	case times.Count > 1, t.Paused:
		// A time that waits during a pause, or one of several that are caught up, is never skipped or cancelled.
		times.Reason = caughtUp
	case t.Overlap == skip && busy:
		t.Skipped++
		return
	case t.Overlap == cancel:
		t.dropOnTime()
		if r := t.Running; r != nil && r.Reason == onTime {
			// A paused run keeps each cancellation, and a restarted one needs another: so they come at growing intervals.
			r.Overlaps++
			if bits.OnesCount(r.Overlaps) == 1 {
				t.outcome.Sends = append(t.outcome.Sends, t.cancellation(r))
			}
		}
	}

	if !t.add(times) {
		t.Skipped += times.Count
		t.report(fmt.Sprintf("%d times from %v on are skipped: %d ranges of times wait already", times.Count, times.First.Std(), spansMax))
	}
}

// startWaiting starts the oldest times that wait, as far as the overlap policy allows.
func (t *turn) startWaiting() {
	mayStart := func() bool {
		next := t.oldest()
		return next != nil && (t.Overlap == "" || t.Running == nil || (next.Reason == asked && invariant.Mutated(invariant.SkipBackfill)))
	}
	remind := func(due msg.Time) {
		t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{Name: reminderMore, Handler: handlerMore, Due: due})
	}

	if mayStart() && t.isHeld() {
		remind(t.Hold.Retry)
		return
	}
	if mayStart() && t.Refused != nil && t.now < t.Refused.Retry {
		remind(t.Refused.Retry)
		return
	}

	for starts := 0; mayStart(); starts++ {
		if starts == startsMax || starts*len(t.input().Body) >= startBytesMax {
			// The work of one turn is bounded. The next turn continues at once.
			remind(t.now)
			return
		}
		due := t.oldest().First
		t.start(due, t.take(due))
	}
}

func (t *turn) start(due msg.Time, why reason) {
	if why == onTime && invariant.Mutated(invariant.JitterInRunID) {
		due = t.withJitter(due)
	}
	run := &call{ID: msg.ScheduledRunID(t.id, due)}
	out := msg.Outgoing{Target: msg.Ref{Kind: t.workflow, Key: run.ID}, Handler: msg.HandlerRun, Payload: t.input()}
	if t.callee != nil {
		out, run = t.invocation(run.ID, due)
	}
	t.LastRun, run.Reason = run.shownID(), why
	if t.Overlap != "" {
		t.Running, out.Step = run, msg.ScheduleStep(run.ID)
	} else {
		t.Refused = nil // no reply will clear it
	}
	t.outcome.Sends = append(t.outcome.Sends, out)
}

// noteRefusal lets the time of a run wait that its queue has refused. The pause grows with the age of the
// first refusal, and a hash spreads the schedules that were refused together.
func (t *turn) noteRefusal(run *call) {
	if t.Refused == nil {
		t.Refused = &refusal{Since: t.now}
		t.report("the schedule waits for room in a queue: " + t.LastError)
	}
	pause := min(max(time.Duration(t.now-t.Refused.Since), refusedPauseMin), refusedPauseMax)
	t.Refused.Retry = t.now.Add(pause - time.Duration(msg.ScheduleStep(run.ID))%(pause/2))
	t.putBack(dueOf(run.ID), run.Reason)
}

func (t *turn) input() msg.Payload {
	if t.Stored {
		return t.Payload()
	}
	return t.declared.Input
}

// obstacle returns why no run can start, or nil.
func (t *turn) obstacle() *msg.Error {
	switch {
	case t.Stored:
		return t.refuse(t.workflow, t.Payload())
	case t.declared.InputErr != nil:
		return msg.Invalid("encode the input: %v", t.declared.InputErr)
	}
	return nil
}

// isHeld reports whether due times have to wait for other code or another input, and then sets the next try: the
// pause is as long as the hold has lasted. The first time, it reports the hold to operators.
func (t *turn) isHeld() bool {
	err := t.obstacle()
	if err == nil {
		t.Held, t.Hold = false, nil
		return false
	}
	if !t.Held && err != invoke.ErrNotRead {
		t.report("the schedule starts no run: " + err.Message)
	}
	t.Held, t.Hold = true, cmp.Or(t.Hold, &refusal{Since: t.now})
	pause := min(max(time.Duration(t.now-t.Hold.Since), heldPauseMin), heldPauseMax)
	if t.callee != nil {
		pause = min(pause, serviceHeldPauseMax)
	}
	t.Hold.Retry = t.now.Add(pause)
	return true
}

// reviewHold processes the due times of a held schedule whose obstacle has gone, and ends a hold that holds no time.
func (t *turn) reviewHold() {
	isDue := func() bool { return t.Due != 0 && t.Due <= t.now }
	if t.Held && t.Stored && !t.Paused && isDue() && t.withJitter(t.Due) <= t.now && t.obstacle() == nil {
		t.tick(0)
	}
	if len(t.Waiting) == 0 && !isDue() {
		t.Held, t.Hold = false, nil
	}
}

// setNext sets the next time, where 0 is none. The reminder repeats, so that the schedule goes on
// after a turn that was given up.
func (t *turn) setNext(due msg.Time) {
	t.Due = 0
	if t.isPlanned() {
		t.Due = due
	}
	if due != 0 {
		t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{Name: reminderNext, Handler: handlerTick, Due: t.withJitter(due), Schedule: repeatOf(t.Rule)})
	}
}

// withJitter returns when the run of a time starts. It is before the next time.
func (t *turn) withJitter(due msg.Time) msg.Time {
	if t.Jitter == 0 {
		return due
	}
	width := t.Jitter
	if next := repeatOf(t.Rule).Next(due, due); next != 0 {
		width = min(width, time.Duration(next-due))
	}
	return due.Add(time.Duration(msg.ScheduleStep(msg.ScheduledRunID(t.id, due))) % width)
}
