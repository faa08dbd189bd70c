package world

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// blockedAfter is how long a handler, a workflow or a check may block.
	blockedAfter = time.Second
	// blockedOutside is how long an activity or a client may block: it may wait
	// for something real.
	blockedOutside = 10 * time.Second
)

// work is the code of the program or its test that runs now; one of the first three fields is set.
type work struct {
	turn   *msg.Turn
	client *Client
	check  string

	makers []string // the goroutines of all timed turns so far, any of which may have made the coroutine of a workflow
}

// setWorking sets the work that runs now, and returns the one before.
func (w *World) setWorking(now *work) (before *work) { return w.working.Swap(now) }

// publish lets the guard read the changes that the running work has made to the world, in case it blocks next.
func (w *World) publish() { w.working.Store(w.working.Load()) }

func (k *work) String() string {
	switch {
	case k.turn != nil && k.turn.Mode == msg.ModeWorkflow:
		return "workflow " + k.turn.Message.Target.String()
	case k.turn != nil:
		return handlerOf(k.turn)
	case k.client != nil:
		return k.client.Name
	}
	return fmt.Sprintf("the check %q", k.check)
}

// patience returns how long the work may block.
func (k *work) patience() time.Duration {
	if k.client != nil {
		return blockedOutside
	}
	return blockedAfter
}

// guarded runs a world. If the world blocks, it returns a violation.
func (w *World) guarded(run func() Result) Result {
	var result Result
	violation := runGuarded(func() { result = run() }, w.working.Load)
	if violation == "" {
		return result
	}
	invariant.Buggify(nil)
	return Result{Violation: violation, Checker: ByStandstill, Faults: w.faults.Done(), Virtual: w.clock}
}
