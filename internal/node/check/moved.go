package check

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// This file checks the data of kinds that an earlier program has served, and that this one has in a Remote.
//
// Invariant: work under way at such a kind is a problem, because nothing here would finish it. Data at rest is a warning.

// newHomeOf returns the application that serves a kind in place of the program, or nil.
func (c *Check) newHomeOf(kind string) *msg.Remote {
	if c.kinds[kind] != nil {
		return nil
	}
	return c.remotes[kind]
}

// remotesByKind returns the other applications of a program, by the kinds that they serve.
func remotesByKind(kinds []msg.Kind) map[string]*msg.Remote {
	remotes := map[string]*msg.Remote{}
	for n := range kinds {
		if to := kinds[n].Remote; to != nil {
			for _, name := range to.Kinds {
				remotes[name] = to
			}
		}
	}
	return remotes
}

// checkMovedInstance reports an entity or open run of a kind that has moved.
func (c *Check) checkMovedInstance(i *inventory.Instance) {
	switch {
	case i.Workflow == nil:
		c.states++
		c.warnOfMoved(i.Ref, "its state stays here", "after the move, remove it with holdfast list and holdfast delete (step 4 in "+msg.RemotePage+")")
	case c.forms[i.Ref.Kind] == msg.FormWorkflow:
		c.runs++
		c.addMoved(i.Ref, "this run is open", "until it has ended, or cancel it first")
	default:
		c.runs++
		c.addMoved(i.Ref, "OnCreate is creating this entity", "until that has ended")
	}
}

// checkMovedInput reports an input of a kind that has moved.
func (c *Check) checkMovedInput(in inventory.Input) {
	const orEnd = ", or give it up first with holdfast waiting end"
	m := in.Message
	isResult := m.Kind == msg.MessageReply || m.Kind == msg.MessageActivityOutcome

	// The finding of an open run stands for its timers and results. An activity may have been sent, and so outlive its run.
	if c.forms[m.Target.Kind] == msg.FormWorkflow && (isResult || m.Kind == msg.MessageTimer) {
		return
	}

	c.inputs++
	switch {
	case in.Part == inventory.PartDeadLetter:
		c.warnOfMoved(m.Target, "a dead letter stays here", "redeliver or discard it before the move, because afterwards only the other application can redeliver its copy")
	case in.Part == inventory.PartOutbox: // It stays there for a moment after its arrival, so the receiver may have it too.
		c.addMoved(m.Target, "a request is on its way, or has just arrived", "until it has taken effect, and check again in a few seconds")
	case m.Kind == msg.MessageTimer:
		c.addMoved(m.Target, "a reminder is set", "until it has fired or is cancelled; if the copy of the data is to take it over, delete the entity here after the move")
	case in.Part == inventory.PartTask, isResult:
		c.addMoved(m.Target, "an activity is pending", "until it has ended"+orEnd)
	case m.NotBefore != 0:
		c.addMoved(m.Target, "a delayed message waits", "until it has taken effect"+orEnd+", and send it again after the move")
	case m.ReplyTo.Workflow() && m.Kind != msg.MessageSend && !m.Sent:
		c.addMoved(m.Target, "a call waits", "until it is answered, because its caller would wait for ever")
	default:
		c.addMoved(m.Target, "a message waits", "until it has taken effect"+orEnd)
	}
}

// addMoved adds the problem of work under way. The advice continues a sentence that tells to keep the code.
func (c *Check) addMoved(of msg.Ref, work, advice string) {
	c.add(of, Finding{Problem: c.movedText(of.Kind, work) + "keep its handlers " + advice})
}

func (c *Check) warnOfMoved(of msg.Ref, data, advice string) {
	c.add(of, Finding{Warning: true, Problem: c.movedText(of.Kind, data) + advice})
}

func (c *Check) movedText(kind, fact string) string {
	return fmt.Sprintf("%s moves to Remote(%q), but %s: ", kind, c.newHomeOf(kind).Name, fact)
}
