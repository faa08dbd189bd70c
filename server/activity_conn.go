package server

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file keeps the refusals of a stopping server from becoming the outcomes of its own activities and steps.

// newConn returns a connection within the process. It does not repeat a request once the gate has closed: the gate
// never opens again, and the shutdown may wait for the caller.
func (g *gate) newConn() client.Conn {
	return translate.NewConnWith(translate.ConnConfig{Door: g, DoInto: g.doInto, Sleep: g.pause})
}

// pause waits before the repeat of a request, unless the gate has closed.
func (g *gate) pause(ctx context.Context, pause time.Duration) bool {
	if phase(g.phase.Load()) < phaseClosing {
		return retry.Sleep(ctx, pause)
	}
	g.turnAway(ctx)
	return false
}

// turnAway discards the result of the attempt that runs in ctx, if there is one. Its function may ignore the refusal.
func (g *gate) turnAway(ctx context.Context) {
	if caller := workflow.AttemptOf(ctx); caller != nil && !caller.Interrupt() {
		g.turnedAway.Store(caller.TaskRun("").ID(), true)
	}
}

func (g *gate) isStopping() bool { return phase(g.phase.Load()) >= phaseClosing || g.hold.HasBegun() }

// quotesRefusal reports whether an error, which may be nil, comes from a stopping gate. Only the text survives each way
// in which a function can wrap the refusal.
func quotesRefusal(err *msg.Error) bool {
	return err != nil && (strings.Contains(err.Message, refusals[phaseClosing].Message) || strings.Contains(err.Message, ingress.ErrDraining.Message))
}

// excusing applies the hold of a gate, and drops the failures that the gate causes in the code of its server. Such work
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
	o := p.gate.hold.Turn(ctx, p.Program, t)
	if p.gate.isStopping() && slices.ContainsFunc(o.Steps, func(s msg.Step) bool { return quotesRefusal(s.Err) }) {
		return &msg.Outcome{Run: t.Run, Fault: "the server has refused the request of a step", Passing: true}
	}
	return o
}

// Perform implements program.Program.
func (p excusing) Perform(ctx context.Context, t *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	o := p.gate.hold.Perform(ctx, p.Program, t, heartbeat)
	if !p.gate.isStopping() {
		return o
	}
	if _, turnedAway := p.gate.turnedAway.LoadAndDelete(t.ID()); turnedAway || quotesRefusal(o.Err) {
		o.Stopped = true
	}
	return o
}
