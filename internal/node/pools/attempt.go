package pools

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/fair"
)

const (
	// restTime is the pause of a suspect that a worker has returned because it runs another one, and of
	// an activity at a worker where it has reached its Concurrency.
	restTime = time.Second
	// lateMax is how long after its deadline an owner waits for the outcome of an attempt. A worker
	// takes a second to leave a function behind.
	lateMax = 2 * time.Second
	// suspectLosses is the number of lost workers that makes a task a suspect. One loss is an accident.
	suspectLosses = 2
)

// stage is the state of an attempt at its owner.
type stage uint8

const (
	stageNone      stage = iota // it is new, or has ended
	stageInherited              // a worker may report it
	stageWaiting                // in its line
	stageResting
	stageHeld // by a worker
)

// attempt is an attempt at its owner.
type attempt struct {
	group *Group
	run   *msg.TaskRun
	line  *line
	index int // of line
	token uint64
	order uint64

	stage    stage
	link     fair.Link[*attempt]
	lane     *lane       // in stageWaiting, if it has a key
	placed   *placeLane  // if it names a place
	at       *holding    // in stageHeld
	detail   msg.Payload // of the last heartbeat
	deadline msg.Time    // 0: none
	expiry   *timer
	silent   bool // it has had its outcome, or none is wanted
	recalled bool // its context ends, and it does not run anew
	last     bool // it keeps its context, but does not run anew
	givenUp  bool // by the engine, with its step
	lost     bool // it may have run on a worker, without an outcome
	asked    bool // for the consent to begin, which it has not returned
	told     bool // the engine knows that it began
}

// move changes the stage.
func (a *attempt) move(to stage) {
	if a.stage == stageNone && to == stageNone {
		return
	}
	a.group.count(a.line, a.demand(to)-a.demand(a.stage))

	switch a.stage {
	case stageNone:
		a.joinPlace()
	case stageWaiting:
		a.waitsIn().Remove(&a.link)
		a.noteWaitChange()
	case stageInherited, stageResting:
		*a.aside()--
	}

	switch to {
	case stageNone:
		a.leavePlace()
	case stageWaiting:
		a.chooseLane()
		if a.stage == stageNone {
			a.waitsIn().Push(&a.link, a, a.run)
		} else {
			a.waitsIn().Return(&a.link, a, a.run)
		}
		a.noteWaitChange()
	case stageInherited, stageResting:
		*a.aside()++
	}
	a.stage, a.at = to, nil
}

// demand returns 1 if the attempt counts towards the demand of its pool in a stage. One that waits for a place does
// not, because a further worker of the pool would not help it.
func (a *attempt) demand(in stage) int {
	if in == stageNone || (a.run.Task.Place != "" && in != stageHeld) {
		return 0
	}
	return 1
}

// aside returns the counter that has the attempt while it is inherited or rests.
func (a *attempt) aside() *int {
	if a.placed != nil {
		return &a.placed.aside
	}
	return &a.line.aside
}

// noteWaitChange tells the next dispatch that the attempt has entered or left the list of its place or its key.
func (a *attempt) noteWaitChange() {
	switch {
	case a.placed != nil:
		a.placed.place.noteChange()
	case a.lane != nil && a.lane.peer != nil:
		if s := a.group.seatOf(a.lane.peer); s != nil {
			s.planAsk()
		}
	}
}

// limit lets the attempt fail at the deadline of its task. Now is the time of the engine.
func (a *attempt) limit(now msg.Time) {
	if a.run.Task.Deadline == 0 {
		return
	}

	g := a.group
	left := time.Duration(a.run.Task.Deadline - now)
	a.deadline = g.table.now.Add(left)
	a.expiry = g.after(left, func() {
		if a.stage == stageInherited {
			a.fail(msg.Errorf(msg.CodeDeadlineExceeded, "activity %s timed out: its server had just started, and was waiting for a worker of pool %s that might still run it",
				a.line.Name, a.awaited()), true)
			return
		}
		if a.stage == stageWaiting && a.lane != nil {
			a.fail(msg.Errorf(msg.CodeDeadlineExceeded, "activity %s timed out: its key had no free worker in pool %s before its deadline", a.line.Name, a.line.Pool), true)
			return
		}
		if a.stage != stageHeld {
			a.fail(msg.Errorf(msg.CodeDeadlineExceeded, "activity %s timed out: pool %s had no free worker before its deadline", a.line.Name, a.awaited()), true)
			return
		}

		// A worker has the attempt, and needs a moment to leave its function behind and report that itself.
		a.expiry = g.after(lateMax, func() {
			a.fail(msg.Errorf(msg.CodeDeadlineExceeded, "activity %s timed out: its worker has not answered before its deadline", a.line.Name), true)
		})
	})
}

// fail passes on an error as the outcome, and cancels the attempt.
func (a *attempt) fail(err *msg.Error, retryable bool) {
	o := a.outcome()
	o.Err, o.Retryable = err, retryable
	if (a.stage == stageWaiting || a.stage == stageResting) && !a.lost {
		o.Err = err.WithImpact(msg.ImpactNone)
	}
	a.group.Done(a.run.Partition, o)
	a.cancel()
}

func (a *attempt) outcome() *msg.TaskOutcome {
	return &msg.TaskOutcome{Target: a.run.Target, Name: a.run.Task.Name(), Attempt: a.run.Task.Attempt}
}

// silence notes that no further outcome is passed on.
func (a *attempt) silence() {
	if g := a.group; !a.silent {
		a.silent = true
		delete(g.byTask, a.run.ID())
		g.table.timers.Disarm(a.expiry)
	}
}

// cancel silences an attempt, or nil. It ends when no function can run for it.
func (a *attempt) cancel() {
	if a == nil {
		return
	}
	a.silence()
	switch {
	case a.stage == stageHeld:
		a.at.cancel()
	case a.stage != stageInherited || a.run.Ticket == nil:
		a.end(false, 0)
	}
}

// use returns a report about the permit of the attempt, or nil if it has none.
func (a *attempt) use(ended, began bool, ago time.Duration) *msg.Use {
	if a.run.Ticket == nil {
		return nil
	}
	return &msg.Use{Ticket: a.run.Ticket.Name, Ended: ended, Began: began, Ago: ago}
}

// tell passes on a use, or nil, without an outcome.
func (a *attempt) tell(use *msg.Use) {
	if use != nil {
		use.Alone = true
		a.group.Done(a.run.Partition, &msg.TaskOutcome{Target: a.run.Target, Use: use})
	}
}

// end forgets the attempt, and releases its permit.
func (a *attempt) end(began bool, ago time.Duration) {
	a.remove()
	a.tell(a.use(true, began, ago))
}

func (a *attempt) remove() {
	a.silence()
	a.move(stageNone)
	delete(a.group.byToken, a.token)
}

// again lets an attempt without an outcome run anew. If it has used its permit, the engine asks for another.
func (a *attempt) again(began bool, ago time.Duration) {
	a.lost = a.lost || began
	if !began {
		a.returnConsent()
	}

	if (a.recalled || a.last) && !a.silent {
		a.answerRecall()
	}
	if a.isUsedUp() && !a.silent {
		a.endWith(a.run.Task.Interrupted(), began, ago)
		return
	}

	if a.silent || (a.run.Ticket != nil && (began || a.run.Inherited)) {
		a.end(began, ago)
		return
	}
	a.move(stageWaiting)
}

// unclaimed handles an inherited attempt that no worker has reported.
func (a *attempt) unclaimed() { a.again(true, 0) }

// rest keeps an attempt from its line for restTime.
func (a *attempt) rest() {
	a.move(stageResting)
	a.group.after(restTime, func() {
		if a.stage == stageResting {
			a.move(stageWaiting)
		}
	})
}

// lose ends an attempt whose worker was given up.
func (a *attempt) lose(worker string) {
	if a.silent {
		a.end(true, 0)
		return
	}
	if a.run.Task.IsAtMostOnce() {
		a.endWith(a.run.Task.OutcomeUnknown("its worker "+worker+" was lost"), true, 0)
		return
	}

	losses := a.losses() + 1
	o := a.outcome()
	if !samePayload(a.detail, a.run.Task.Detail) {
		losses = 1 // the work advances
	}
	o.Retryable = losses < a.group.table.config.LossesMax
	if o.Retryable {
		o.Err = msg.Errorf(msg.CodeUnavailable, "activity %s was lost with its worker %s (%d in a row)", a.line.Name, worker, losses)
		o.Err.Detail = fmt.Appendf(nil, "%s%d}", lossesPrefix, losses)
	} else {
		o.Err = msg.Errorf(msg.CodeQuarantined, "activity %s was given up: its worker ended in each of %d attempts", a.line.Name, losses)
	}
	if a.run.Task.OneAttempt {
		o.Err = o.Err.With(msg.CodeOutcomeUnknown)
	}

	o.Use = a.use(true, true, 0)
	a.remove()
	a.group.Done(a.run.Partition, o)
}

// lossesPrefix begins the detail of the error of a lost attempt. The task stores it, so that the next
// owner continues to count.
const lossesPrefix = `{"lost_workers":`

// losses returns the number of attempts in a row, before this one, that were lost with their workers.
func (a *attempt) losses() uint32 {
	if err := a.run.Task.Err; err != nil && err.Code == msg.CodeUnavailable {
		if rest, ok := bytes.CutPrefix(err.Detail, []byte(lossesPrefix)); ok {
			n, _ := strconv.ParseUint(string(bytes.TrimSuffix(rest, []byte("}"))), 10, 31) // else it is the error of an activity
			return uint32(n)
		}
	}
	return 0
}

func samePayload(a, b msg.Payload) bool {
	return a.ContentType == b.ContentType && bytes.Equal(a.Body, b.Body)
}

// task returns the frame that assigns the attempt.
func (a *attempt) task() *Task {
	t := &Task{Token: a.token, Target: a.run.Target, Task: a.run.Task, Suspect: a.losses() >= suspectLosses}
	t.Task.Detail = a.detail
	t.Task.Deadline = 0
	if a.deadline != 0 {
		t.Within = max(time.Duration(a.deadline-a.group.table.now), 1)
	}

	t.Repeatable = t.Task.Once == 0
	t.Task.Once, t.Task.OneAttempt = 0, false // the owner has the consent
	if t.Task.Nonce != 0 {
		t.RealRun, t.Task.Run = t.Task.Run, msg.Index(t.Task.Nonce)
	}

	if a.run.Ticket != nil {
		t.TellAfter = a.run.Ticket.TellAfter
	}
	if a.line.Concurrency > 0 {
		t.Rank = a.rank()
	}
	return t
}
