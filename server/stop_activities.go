package server

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file keeps the refusals of a stopping server from becoming the outcomes of its own activities and steps.

// newConn returns a connection within the process. It does not repeat a request once the gate has closed: the gate
// never opens again, and the shutdown may wait for the caller.
func (g *gate) newConn() client.Conn {
	return translate.NewConnWith(translate.ConnConfig{Door: g, DoInto: g.doInProcess, Now: g.clock.Now, Sleep: g.pause})
}

// doInProcess is doInto for such a connection.
func (g *gate) doInProcess(ctx context.Context, r *msg.Request, reply *msg.Reply) {
	g.doInto(ctx, r, reply)
	if reply.Err == msg.ErrHeld {
		g.turnAway(ctx)
	}
}

// awaitForAttempt is doWaiting for an attempt of this server, for which a stop waits in turn. The hold ends a watch
// at once. The wait for a submitted update or an event gets quietMax, because only a few are behind the lock of a held run.
func (g *gate) awaitForAttempt(ctx context.Context, r *msg.Request) msg.Reply {
	waiting := g.ownWaits
	if r.Operation.HasAnswer() || r.Operation == msg.OperationRaise {
		var cancel context.CancelFunc
		waiting, cancel = context.WithCancel(g.waiting)
		defer cancel()
		defer context.AfterFunc(g.ownWaits, func() { time.AfterFunc(quietMax, cancel) })()
	}
	reply := g.doWaiting(ctx, r, waiting)
	if reply.Err == refusals[phaseClosing] {
		reply.Err = msg.ErrHeld
	}
	return reply
}

// pause waits before the repeat of a request, unless the gate has closed.
func (g *gate) pause(ctx context.Context, pause time.Duration) bool {
	if phase(g.phase.Load()) < phaseClosing {
		return retry.Sleep(ctx, pause)
	}
	g.turnAway(ctx)
	return false
}

// turnAway discards the result of the attempt that runs in ctx. Its function may ignore the refusal. If ctx names
// no attempt, any that runs may have made the request with another context.
func (g *gate) turnAway(ctx context.Context) {
	switch caller := workflow.AttemptOf(ctx); {
	case caller == nil:
		g.unattributed.Add(1)
	case !caller.Interrupt():
		program.ResumptionOf(ctx).NoteRefusal()
	}
}

func (g *gate) isStopping() bool { return phase(g.phase.Load()) >= phaseClosing || g.hold.HasBegun() }

// hasFailed reports whether a step is a local one that has failed.
func hasFailed(s msg.Step) bool { return s.Kind == msg.StepLocal && s.Err != nil }

// excusing applies the hold of a gate, and drops the failures that the gate may have caused in the code of its server. Such work
// runs again, as that which outlasts the shutdown does.
type excusing struct {
	program.Program
	gate *gate
}

// Turn implements program.Program.
func (p excusing) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if t.Mode != msg.ModeWorkflow {
		return p.Program.Turn(ctx, t)
	}
	before := p.gate.unattributed.Load()
	o := p.gate.hold.Turn(ctx, p.Program, t)
	if p.gate.unattributed.Load() != before && slices.ContainsFunc(o.Steps, hasFailed) {
		return &msg.Outcome{Run: t.Run, Fault: "the server has refused the request of a step", Passing: true}
	}
	return o
}

// Perform implements program.Program.
func (p excusing) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	before := p.gate.unattributed.Load()
	o := p.gate.hold.Perform(ctx, p.Program, t, heartbeat)
	if !p.gate.isStopping() {
		return o
	}

	// It cannot run again, so there will be no better outcome. But a failure that the end of the stop has caused must
	// not pass for the function's own, which would say that it has had no effect.
	if t.Task.Once != 0 && (o.Err == nil || !p.gate.overdue.Load()) {
		return o
	}

	mayBeRefused := o.Err != nil && p.gate.unattributed.Load() != before
	// Entities work during a drain, and would wait for a dropped attempt until the server stops.
	canWait := p.gate.hold.CoversAttempt(t) || phase(p.gate.phase.Load()) >= phaseClosing
	if program.ResumptionOf(ctx).IsRefused() || (mayBeRefused && canWait) {
		o.Stopped = true
	}
	return o
}
