package service

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file checks the uses of AtMostOnce, WorkerKey and Pool.

// checkOnce adds the mistakes of options that would repeat an activity with AtMostOnce.
func checkOnce(o *workflow.Options) {
	if o.AtMostOnce && o.Retry != nil {
		o.Mistake("it has AtMostOnce and Retry; remove one of the options")
	}
	if o.AtMostOnce && o.Local {
		o.Mistake("it has AtMostOnce and Local, with which a crash repeats it; remove one of the options")
	}
}

// mistakes returns the mistakes in the options of Handle.
func (b *ActivityBinding) mistakes() []string {
	o := b.Options
	checkOnce(&o)
	if o.WorkerKey != 0 {
		o.Mistake("WorkerKey is an option of a call; pass it to Call or Start")
	}
	switch {
	case !o.HasPool:
	case msg.IsPlace(o.Pool) && msg.ValidPool(o.Pool) == nil:
		o.Mistake("Pool is the place %s, which only a call can name; give Handle the pool %s", o.Pool, msg.PoolOf(o.Pool))
	case msg.ValidName(o.Pool) != nil:
		o.Mistake("Pool is %.64q; it is 1 to %d of the characters A-Z a-z 0-9 _ - .", o.Pool, msg.NameBytesMax)
	}
	return o.Mistakes
}

// completeCall adds AtMostOnce of the binding, which may be nil, and the mistakes to the options of a call.
func (p *Program) completeCall(o *workflow.Options, bound *ActivityBinding) {
	if o.AtMostOnce {
		o.Mistake("AtMostOnce is an option of an activity's Handle; set it there")
	}
	o.AtMostOnce = bound != nil && bound.Options.AtMostOnce
	checkOnce(o)
	switch {
	case o.WorkerKey == 0:
	case bound == nil || bound.Options.Pool == "":
		o.Mistake("WorkerKey needs an activity with a Pool; add that to its Handle, or remove the key")
	case p.queuedActivities[bound.Activity.Name] != nil:
		o.Mistake("it has WorkerKey and InQueue, whose permits would wait for one worker; remove one of them")
	}
}

// placeCall sets the place of a call whose options have a Pool of their own. Pool is that of the activity's binding.
func (p *Program) placeCall(o *workflow.Options, activity, pool string) {
	switch err := msg.ValidPool(o.Pool); {
	case err != nil:
		o.Misplaced = fmt.Errorf("its Pool is %.160q; %s", o.Pool, messageOf(err))
	case pool == "":
		o.Misplaced = fmt.Errorf("it is called with Pool %s, but has no pool: add that to its Handle, or remove the option", o.Pool)
	case msg.PoolOf(o.Pool) != pool:
		o.Misplaced = fmt.Errorf("it is called with Pool %s, but runs in pool %s: name that pool or a place in it, or remove the option", o.Pool, pool)
	case o.WorkerKey != 0:
		o.Misplaced = fmt.Errorf("it has the place %s and a WorkerKey: remove one of them", o.Pool)
	case p.queuedActivities[activity] != nil:
		o.Misplaced = fmt.Errorf("it has the place %s and InQueue, whose permits would wait for that place: remove one of them", o.Pool)
	default:
		o.Place = o.Pool
	}
}

// refuseOutsidePlace returns the outcome of an attempt whose activity has left the pool of its place, or nil. The run
// is parked until the activity is back.
func (b *ActivityBinding) refuseOutsidePlace(t *msg.TaskRun) *msg.TaskOutcome {
	pool := msg.PoolOf(t.Task.Place)
	if pool == "" || pool == b.Options.Pool {
		return nil
	}
	return &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt, Unread: true,
		Fault: fmt.Sprintf("activity %s has to run in the place %s, but has left that pool; deploy code that binds it to pool %s", t.Task.Activity, t.Task.Place, pool)}
}
