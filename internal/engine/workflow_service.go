package engine

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file ends waits around the invocations of services: the retention, the wait for the next attempt, and that of a caller.

// ownRetention returns the retention that the handler of an invocation has asked for, or 0. See invoke.AttributeRetention.
func ownRetention(w *msg.Workflow) time.Duration {
	text := msg.HeaderOf(w.Attributes, "retention")
	if text == "" {
		return 0
	}
	retention, _ := time.ParseDuration(strings.Trim(text, `"`)) // the fold has written it
	return retention
}

// hastenAttempt writes into the record of a cancellation that the next attempt is due, because only the
// service can end the run. It returns the task that needs a new timer after the commit, or nil.
func (i *instance) hastenAttempt(r *msg.Record, now msg.Time) *task {
	for t := range i.owned.tasks.All() { // an invocation has at most one
		t.hastened = t.running
		if t.timer != nil && t.Due > now {
			next := t.Task
			next.Due = now
			r.Tasks = append(r.Tasks, next)
			return t
		}
	}
	return nil
}

// detachWord begins the payload of a cancellation that ends only the waits of one caller. The key of that
// invocation, its run and the key of the callee follow, as in invoke.Detach.
const detachWord = "detach"

// sendDetach writes into the record that the run no longer waits for another invocation.
func (f runRecord) sendDetach(callee msg.Ref) {
	f.sendCancel(&msg.Outgoing{Target: callee, Payload: msg.Payload{Body: fmt.Appendf(nil, "%s %s %d %s", detachWord, f.i.ref.Key, f.w.Run, callee.Key)}})
}

// isDetach reports whether an input ends the waits of a caller.
func (in *input) isDetach() bool {
	return in.message.Kind == msg.MessageCancel && in.target.kind.isForeign() && strings.HasPrefix(string(in.message.Payload.Body), detachWord+" ")
}

// detachCaller removes an ended run from the callers of an invocation, which may have no header.
func (in *input) detachCaller(p *Partition, w *msg.Workflow) {
	words := strings.Fields(string(in.message.Payload.Body))
	isGone := func(to msg.ReplyTo) bool {
		return to.Target.Kind == in.target.ref.Kind && to.Target.Key == words[1] && strconv.FormatUint(uint64(to.Run), 10) == words[2]
	}
	if w == nil || len(words) < 3 || !slices.ContainsFunc(w.Callers, isGone) {
		p.dropInput(in)
		return
	}
	r := p.recordOf(in.target)
	p.consumeInput(r, in, &msg.Outcome{})
	r.Workflow = new(*w)
	r.Workflow.Callers = append([]msg.ReplyTo(nil), slices.DeleteFunc(slices.Clone(w.Callers), isGone)...) // nil if empty, as after a decoding
	p.commit(r)
}
