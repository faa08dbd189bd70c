package server

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Drain begins the hold of a stop early, for a service whose activities call its own HTTP server. After the call, this
// server begins no attempt of an activity, and holds its workflows as if they were paused. Drain returns when the
// attempts and turns that run in this process have ended. It cancels nothing, and uses up no retry.
//
// Entities, queries, starts and signals still work. /readyz, waits for open runs and calls behind their locks get
// holdfast.ErrUnavailable, which [Server.Client] does not retry. No other node takes over held runs before Run ends.
//
// If ctx ends first, Drain returns its error. The hold lasts until Run ends in any case. Drain may be called repeatedly,
// concurrently, and before Run. See docs/guide/how-to/shutdown.md.
func (s *Server) Drain(ctx context.Context) error {
	s.config.Logger.Info("draining")
	s.gate.hold.Begin()
	s.gate.cancelRunWaits()
	return s.gate.hold.Wait(ctx)
}

// awaitRun is doWaiting for a request about a run. During a hold it returns only results that need no wait.
func (g *gate) awaitRun(ctx context.Context, r *msg.Request) msg.Reply {
	asked := *r // the Door owns the original
	if !g.hold.HasBegun() {
		reply := g.doWaiting(ctx, r, g.runWaits)
		if reply.Err != refusals[phaseClosing] || g.waiting.Err() != nil {
			return reply
		}
	}
	if asked.Operation == msg.OperationCall { // its sender then submits the start, and waits with another request
		return msg.Reply{Err: msg.ErrHeld}
	}
	asked.Wait = false
	if reply := g.door.Do(ctx, new(asked)); endsWait(&asked, &reply) {
		return reply
	}
	return msg.Reply{Err: msg.ErrHeld}
}

// endsWait reports whether a request that waits would get this reply, too.
func endsWait(r *msg.Request, reply *msg.Reply) bool {
	switch {
	case reply.Err != nil:
		return true
	case r.Operation.HasAnswer():
		return reply.Status != msg.StatusPending
	case r.Operation == msg.OperationAwait:
		return reply.HasEnds()
	case r.Operation == msg.OperationDescribe:
		return reply.Workflow == nil || (reply.Workflow.Status.Ended() && !reply.Workflow.Tombstone)
	}
	return reply.Version != r.Version
}
