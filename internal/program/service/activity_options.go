package service

import (
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file checks the uses of AtMostOnce and WorkerKey.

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
