package server

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/node/quiesce"
	"github.com/holdfast-io/holdfast/internal/node/share"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// phase is a phase in the life of a server.
type phase int32

const (
	phaseStarting phase = iota
	phaseOpen
	phaseClosing
	phaseStopped
)

// refusals are the errors of requests in the phases without admission.
var refusals = [...]*msg.Error{
	phaseStarting: msg.Errorf(msg.CodeUnavailable, "the server is recovering").With(msg.CodeRecovering),
	phaseClosing:  msg.Errorf(msg.CodeUnavailable, "the server is shutting down"),
	phaseStopped:  ingress.ErrStopped,
}

// gate is the Door of all frontends and clients during the whole life of a server. It
// forwards requests to the node's Door between recovery and shutdown, and counts those in
// progress.
type gate struct {
	description program.Description
	clock       *share.Clock
	made        time.Time // a duration since then reads one clock, and time.Now two
	observe     func(o msg.Operation, e *msg.Error, d time.Duration)
	remedy      func(*msg.Error) *msg.Error // adds the way to end a shortage of memory
	found       func(query []byte)          // gets each view.Query that was answered; may be nil
	listeners   atomic.Int64                // of feeds

	phase   atomic.Int32
	door    httpapi.Door                 // set before phaseOpen
	ingress *ingress.Ingress             // door; nil if that is the Door of a replica
	reason  atomic.Pointer[func() error] // see explain
	inside  atomic.Int64                 // requests in progress
	left    chan struct{}                // gets a token when a request leaves a closing gate

	waiting       context.Context // of requests that wait for another one; ends when the gate closes
	cancelWaiting context.CancelFunc

	hold           *quiesce.Hold
	runWaits       context.Context // a child of waiting, for requests about runs; a hold ends it
	cancelRunWaits context.CancelFunc
	ownWaits       context.Context // likewise, for the other waits of this server's attempts; only the hold of a stop ends it
	cancelOwnWaits context.CancelFunc
	overdue        atomic.Bool // the stop has given up the attempts that run at most once

	unattributed atomic.Uint64 // counts the requests that a stop or a drain has ended, and whose context names no attempt
}

var _ publicDoor = (*gate)(nil)

func newGate(d program.Description, clock *share.Clock, observe func(msg.Operation, *msg.Error, time.Duration)) *gate {
	g := &gate{description: d, clock: clock, made: time.Now(), observe: observe, left: make(chan struct{}, 1)}
	g.remedy = func(e *msg.Error) *msg.Error { return withFlag(e, eitherMemoryFlag) }
	g.waiting, g.cancelWaiting = context.WithCancel(context.Background())
	g.hold = quiesce.New(d)
	g.runWaits, g.cancelRunWaits = context.WithCancel(g.waiting)
	g.ownWaits, g.cancelOwnWaits = context.WithCancel(g.waiting)
	return g
}

// ClockOffset implements translate.Clocked.
func (g *gate) ClockOffset() time.Duration { return g.clock.Offset() }

// Describe implements httpapi.Door.
func (g *gate) Describe() program.Description { return g.description }

// Ready implements httpapi.Door.
func (g *gate) Ready() error {
	at := phase(g.phase.Load())
	if at == phaseOpen && g.hold.HasBegun() {
		return errors.New(msg.ErrHeld.Message)
	}
	if at == phaseOpen {
		return g.door.Ready()
	}
	if reason := g.reason.Load(); reason != nil {
		if err := (*reason)(); err != nil {
			return err
		}
	}
	return errors.New(refusals[at].Message)
}

// explain sets a more exact reason for Ready than the phase. It counts until open.
func (g *gate) explain(reason func() error) { g.reason.Store(&reason) }

// Do implements httpapi.Door.
func (g *gate) Do(ctx context.Context, r *msg.Request) (reply msg.Reply) {
	g.doInto(ctx, r, &reply)
	return reply
}

// doInto is Do with memory for the reply. It counts the request before it reads the phase, so that
// close waits for every request that was admitted.
func (g *gate) doInto(ctx context.Context, r *msg.Request, reply *msg.Reply) {
	g.inside.Add(1)
	defer g.endRequest()
	if at := phase(g.phase.Load()); at != phaseOpen {
		*reply = msg.Reply{Err: refusals[at]}
		return
	}
	began := time.Since(g.made)
	operation, watches := r.Operation, r.Operation == msg.OperationWatch || r.Wait && (r.Operation == msg.OperationProgress || r.Operation == msg.OperationAwait)
	body := r.Payload.Body
	isFirstTry := r.Wait && operation == msg.OperationCall // see awaitRun
	switch {
	case r.Wait && g.hold.Covers(r.Target.Kind):
		*reply = g.awaitRun(ctx, r)
	case r.Wait && workflow.AttemptOf(ctx) != nil:
		*reply = g.awaitForAttempt(ctx, r)
	case r.Wait:
		*reply = g.doWaiting(ctx, r, g.waiting)
	case g.ingress != nil:
		g.ingress.DoInto(ctx, r, reply)
	default:
		*reply = g.door.Do(ctx, r)
	}
	g.advise(reply)
	failed := reply.Err
	if failed == msg.ErrHeld && !isFirstTry && g.hold.IsDrain() { // an attempt may be the caller, by way of its own HTTP server
		g.turnAway(ctx)
	}
	if operation == msg.OperationFind && failed == nil && g.found != nil {
		g.found(body)
	}
	if operation.HasAnswer() && reply.Status != msg.StatusUnknown {
		failed = nil // it is the error of the invocation, not of this request
	}
	if !watches { // it ends with a timeout unless something changes
		g.observe(operation, failed, time.Since(g.made)-began)
	}
}

// advise adds to an error the flag that ends a shortage of memory.
func (g *gate) advise(reply *msg.Reply) {
	if e := reply.Err; e != nil && e.Has(msg.CodeMemoryShort) {
		reply.Err = g.remedy(e)
	}
}

// doWaiting forwards a request that waits for the end of another one. It cancels the wait
// when waiting ends, because the other request may take hours.
func (g *gate) doWaiting(ctx context.Context, r *msg.Request, waiting context.Context) msg.Reply {
	if r.Bare {
		g.listeners.Add(1)
		defer g.listeners.Add(-1)
	}
	inner, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(waiting, cancel)()
	reply := g.door.Do(inner, r)
	if reply.Status == msg.StatusUnknown && reply.Err != nil && waiting.Err() != nil && ctx.Err() == nil {
		reply.Err = refusals[phaseClosing]
	}
	return reply
}

// Listen implements httpapi.ListenDoor.
func (g *gate) Listen(r *msg.Request, w msg.Waiter) (end func(replied bool)) {
	g.inside.Add(1)
	if phase(g.phase.Load()) != phaseOpen || g.ingress == nil {
		g.endRequest()
		return nil
	}
	abandon := g.ingress.SendHidden(r, w)
	g.listeners.Add(1)
	leave := func(replied bool) {
		g.listeners.Add(-1)
		if !replied {
			abandon()
			w.Answer(msg.Reply{Err: refusals[phaseClosing]})
		}
		g.endRequest()
	}
	stop := context.AfterFunc(g.waiting, func() { leave(false) })
	return func(replied bool) {
		if stop() {
			leave(replied)
		}
	}
}

func (g *gate) endRequest() {
	g.inside.Add(-1)
	if phase(g.phase.Load()) != phaseOpen {
		select {
		case g.left <- struct{}{}:
		default:
		}
	}
}

// open starts to forward requests to the node's Door.
func (g *gate) open(d httpapi.Door) {
	g.door = d
	g.ingress, _ = d.(*ingress.Ingress)
	g.phase.Store(int32(phaseOpen))
	g.reason.Store(nil)
}

// quietMax is how long a stop waits for requests of which none is answered. They may wait for a run that is held.
const quietMax = 2 * time.Second

// answerTravel is the last part of that time, in which the reply of a handler that has just returned arrives.
const answerTravel = quietMax / 10

// close stops admission and waits until all requests have ended, or ctx ends. If none has ended for quietMax, it waits
// on only while isAnswering holds. It returns the number of requests that are still in progress.
func (g *gate) close(ctx context.Context, isAnswering func(context.Context) bool) (inside int64) {
	g.phase.Store(int32(phaseClosing))
	g.cancelWaiting()
	quiet := time.NewTimer(quietMax - answerTravel)
	defer quiet.Stop()
	wasAnswering := true
	for inside = g.inside.Load(); inside > 0; {
		select {
		case <-g.left:
		case <-quiet.C:
			if !wasAnswering {
				return g.inside.Load()
			}
			wasAnswering = isAnswering(ctx)
			quiet.Reset(answerTravel)
		case <-ctx.Done():
			return inside
		}
		if now := g.inside.Load(); now < inside { // a refused request comes and goes, and is no progress
			inside = now
			wasAnswering = true
			quiet.Reset(quietMax - answerTravel)
		}
	}
	return 0
}

// stop changes the refusal to that of a server that has stopped.
func (g *gate) stop() {
	g.phase.Store(int32(phaseStopped))
	g.cancelWaiting()
}
