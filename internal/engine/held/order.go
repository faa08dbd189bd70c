package held

import (
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// lane names the commands that keep their order: those of an instance, a session or a channel. One field is set.
type lane struct {
	instance msg.Ref
	session  msg.SessionID
	channel  int // its source plus 1
}

// eachLane calls do with the lanes of a command. A lane may come twice.
func eachLane(c *msg.Command, do func(lane)) {
	switch c.Kind {
	case msg.CommandRequest:
		do(lane{instance: c.Request.Target})
		for _, ref := range c.Request.Refs {
			do(lane{instance: ref})
		}
		if session := c.Request.Identity.Session; !session.IsZero() {
			do(lane{session: session})
		}
	case msg.CommandDeliver:
		do(lane{channel: int(c.Message.ID.Source) + 1})
		if c.Message.Target.Kind != "" {
			do(lane{instance: c.Message.Target})
		}
		for _, key := range c.Message.Keys {
			do(lane{instance: key.Ref})
		}
	default:
	}
}

// eachLane also names the instance of an outcome.
func (h *Command) eachLane(do func(lane)) {
	if h.Kind == msg.CommandOutcome && h.of.Kind != "" {
		do(lane{instance: h.of})
	}
	eachLane(&h.Command, do)
}

// isWide reports whether a command may concern instances or requests that its lanes do not name.
func isWide(c *msg.Command) bool {
	if c.Kind != msg.CommandRequest {
		return c.Kind == msg.CommandLeave
	}
	scope := c.Request.Operation.Scope()
	return scope != msg.ScopeEntity && scope != msg.ScopeWorkflow && scope != msg.ScopeEvent && scope != msg.ScopeStarts
}

// IsBehind reports whether a new command has to wait for a held one.
func (q *Queue) IsBehind(c *msg.Command) bool {
	if q.held.Len() == 0 || invariant.Mutated(invariant.OvertakeHeld) {
		return false
	}
	behind := isWide(c)
	eachLane(c, func(l lane) { behind = behind || q.last[l] != nil })
	return behind
}

// join puts a command behind those that it must not pass.
func (q *Queue) join(h *Command) {
	if q.last == nil {
		q.last = map[lane]*Command{}
	}
	if h.Wide && q.held.Len() > 0 {
		h.waits++
	}
	q.held.Push(&h.link, h)
	h.eachLane(func(l lane) {
		if before := q.last[l]; before != nil && before != h {
			before.followers = append(before.followers, h)
			h.waits++
		}
		q.last[l] = h
	})
}

// leave removes a command, and ends the waits for it.
func (q *Queue) leave(h *Command) {
	h.eachLane(func(l lane) {
		if q.last[l] == h {
			delete(q.last, l)
		}
	})
	wasFirst := q.held.First() == h
	q.held.Remove(&h.link)
	if first := q.held.First(); wasFirst && first != nil && first.Wide {
		q.endWait(first)
	}
	for _, follower := range h.followers {
		q.endWait(follower)
	}
}
