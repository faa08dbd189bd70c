package fold

import (
	"strconv"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file makes the steps that send messages.

// The beginnings of the ids of calls to Go. The target follows. They differ, because an SDK cancels the id of each
// call with its caller, and that of a signal or query must not cancel the workflow.
const (
	goPrefix        = "go:"
	goMessagePrefix = "go-message:"
)

// callee is the receiver of a call or send.
type callee struct {
	id      string
	ref     msg.Ref      // after which the step is named; the message may go to its object
	handler string       // of ref
	kind    msg.StepKind // of a call
	key     string       // that must be valid
	routed  bool         // later messages for the id follow this one
	message msg.Outgoing
}

// invoke performs a call or send.
func (f *Fold) invoke(e *effect) {
	notBefore := timeOf(e.Milliseconds)
	if notBefore <= f.now {
		notBefore = 0
	}

	// A delayed message has no id by which it could be cancelled. So a delayed send to Go becomes an invocation without
	// attempts, except in older journals, whose batches are not revised.
	var to callee
	w, waits := waitOf(e.Command), e.Type == frames.TypeCall
	if e.sort.IsGo() && (notBefore == 0 || !f.revised) {
		to = goCallee(e, notBefore)
		if f.revised && to.kind != msg.StepChild {
			to.id = goMessagePrefix + to.ref.String()
		}
	} else {
		to = f.serviceCallee(e, notBefore)
		if id, _ := invoke.ParseID(to.id); e.IdempotencyKey != "" && e.sort != invoke.SortWorkflow {
			w = f.waitFor(e.Command, id)
		}
	}

	f.notify(frames.InvocationID(e.IDCompletion, to.id), e.IDCompletion)
	w.claim = claimKey(to.id)
	put(&f.claims, w.claim, f.claims[w.claim])

	// Replays have to repeat the text of this error, so it must not change with that of ValidKey.
	if msg.ValidKey(to.key) != nil {
		invalid := msg.Invalid(`invalid key %.64q: want 1 to %d bytes, and not "." or ".."`, to.key, msg.KeyBytesMax)
		f.addFailure(cut(e.Service+" "+e.Handler, labelBytesMax), invalid) // also for a call: its id has used the step's number
		if waits {
			f.fail(w, invalid)
		} else {
			f.refuse(e.frame, invalid)
		}
		return
	}

	if to.routed {
		put(&f.routes, to.id, to.message.Target)
		f.routeBytes += len(to.id) + len(to.key)
	}

	switch {
	case !waits:
		f.claims[w.claim] = claim{sent: true}
		f.send(to.ref, to.handler, to.message)
	case f.join(w):
	case f.call(to, w) == 0:
		f.complete(w, frames.Result{HasValue: true})
	}
}

// call adds the step of a call, and returns its number, or 0 if the handler has no reply.
func (f *Fold) call(to callee, w wait) msg.StepNumber {
	switch to.kind {
	case msg.StepSend:
		f.send(to.ref, to.handler, to.message)
		return 0
	case msg.StepChild:
		w.child = to.ref
		return f.await(msg.StepChild, to.ref.String(), to.message, w)
	default:
		return f.await(msg.StepCall, stepName(to.ref, to.handler), to.message, w)
	}
}

func (f *Fold) serviceCallee(e *effect, notBefore msg.Time) callee {
	target := invoke.Target{Service: e.Service, Key: e.Key, Handler: e.Handler, Sort: e.sort, Scope: e.Scope}
	if e.sort == invoke.SortService {
		target.Key = ""
	}
	id := invoke.IDOf(target, e.IdempotencyKey, f.runName()+" "+strconv.FormatUint(uint64(f.steps+1), 10))
	in := invoke.Input{ID: id, Target: target, IdempotencyKey: e.IdempotencyKey, Headers: invoke.WithLimitKey(e.Headers, e.LimitKey), Argument: e.Value}
	waits := e.Type == frames.TypeCall
	out := invoke.Book(&in, invoke.Start(&in, waits, notBefore), waits)
	run := id.Ref()
	key := e.Key
	if !e.sort.IsGo() {
		key = target.Object().Key
	}
	return callee{id: run.Key, ref: run, handler: msg.HandlerRun, kind: msg.StepChild, key: key, routed: out.Target != run, message: out}
}

// runName returns a text that differs for each run, also after a restart.
func (f *Fold) runName() string { return f.id.String() + " " + strconv.FormatUint(uint64(f.run), 10) }

func goCallee(e *effect, notBefore msg.Time) callee {
	ref := msg.Ref{Kind: e.Service, Key: e.Key}
	to := callee{id: goPrefix + ref.String(), ref: ref, handler: e.Handler, kind: msg.StepSend, key: e.Key}
	to.message = msg.Outgoing{Target: ref, Handler: e.Handler, Payload: invoke.Value(e.Value), NotBefore: notBefore,
		Identity: msg.Identity{IdempotencyKey: e.IdempotencyKey}}
	switch e.sort {
	case invoke.SortGoCall:
		to.kind = msg.StepCall
	case invoke.SortGoWorkflow: // its key identifies repeats
		to.kind = msg.StepChild
		to.routed = true
		to.message.Identity = msg.Identity{}
	case invoke.SortGoSignal:
		to.message.Kind = msg.MessageSignal
	}
	return to
}

// signal sends a cancellation, another signal, or the result of an awakeable.
func (f *Fold) signal(e *effect) {
	c := e.Command
	held, isOwn := f.claims[claimKey(c.ID)]
	id, ok := invoke.ParseID(c.ID)
	to := invoke.Awakeable{ID: id, Signal: c.Signal}
	if c.Type == frames.TypeCompleteAwakeable {
		to, ok = invoke.ParseAwakeable(c.ID)
		id = to.ID
	}

	switch route, cancels := f.routes[c.ID], c.Signal == frames.SignalCancel; {
	case cancels && f.guarded && isOwn && held == claim{}:
		// All calls of this run with that id were refused or have completed. An SDK cancels those too, but by now the id
		// may name the work of another run, so the cancellation is ignored.
	case ok && cancels:
		f.send(id.Ref(), invoke.ObjectCancel, f.behindStart(id, invoke.ObjectCancel, invoke.Cancel(id.Ref())))
	case ok:
		f.send(id.Ref(), invoke.RunSignal, msg.Outgoing{Target: id.Ref(), Kind: msg.MessageSignal, Handler: invoke.RunSignal,
			Payload: invoke.Frames(to.Nonce.Mark(frames.Signal(to.Signal, c.SignalName, c.Result)))})
	case cancels && route.Kind != "":
		f.send(route, invoke.ObjectCancel, invoke.Cancel(route))
	case cancels:
		invalid := msg.Invalid("%.128q is no invocation, and no Go workflow that this one has started", c.ID)
		f.addFailure("cancel", invalid)
		if !isOwn { // an SDK also cancels its calls of Go entities
			f.refuse(e.frame, invalid)
		}
	default:
		invalid := msg.Invalid("%.128q is not the id of an invocation or awakeable: pass it unchanged", c.ID)
		f.addFailure("signal", invalid)
		f.refuse(e.frame, invalid)
	}
}

// refuse makes a dead letter of a command whose error the protocol cannot give to the handler. Only a receiver
// can fail a message, so the run's own object does.
func (f *Fold) refuse(command frames.Frame, err *msg.Error) {
	if f.guarded {
		f.out.Sends = append(f.out.Sends, msg.Outgoing{Target: f.target.Object(), Handler: invoke.ObjectRefuse, Payload: invoke.Frames(command),
			Marks: msg.MarksOf(msg.RareMarks{Call: msg.CallMarks{Reason: "in " + f.id.String() + ", " + err.Message}})})
	}
}

// attach asks for the result of an invocation. Its step is no child, so a kill or an erasure does not follow it.
func (f *Fold) attach(c *frames.Command) {
	id, ok := invoke.ParseID(c.ID)
	if c.Service != "" {
		target := invoke.Target{Service: c.Service, Key: c.Key, Handler: c.Handler, Scope: c.Scope}
		if c.Handler == "" {
			target.Sort = invoke.SortWorkflow
		}
		id, ok = invoke.IDOf(target, c.IdempotencyKey, ""), true
	}
	if !ok {
		f.fail(waitOf(c), msg.NotFound("there is no invocation %.128q", c.ID))
		return
	}
	if c.Type == frames.TypeGetOutput {
		f.await(msg.StepCall, stepName(id.Ref(), invoke.RunOutput), f.behindStart(id, invoke.ObjectOutput, invoke.Output(id)), waitOf(c))
		return
	}
	f.awaitResult(id, f.waitFor(c, id))
}

func (f *Fold) awaitResult(id invoke.ID, w wait) {
	if !f.join(w) {
		f.await(msg.StepCall, stepName(id.Ref(), msg.HandlerRun), f.behindStart(id, invoke.ObjectAttach, invoke.Attach(id)), w)
	}
}

// behindStart returns the direct message, unless that could overtake a start that went through an object.
func (f *Fold) behindStart(id invoke.ID, handler string, direct msg.Outgoing) msg.Outgoing {
	if object, ok := f.routes[id.String()]; ok {
		return invoke.Through(object, handler, id)
	}
	return direct
}

func (f *Fold) callObject(handler string, input msg.Payload, w wait) msg.StepNumber {
	object := f.target.Object()
	return f.await(msg.StepCall, stepName(object, handler), msg.Outgoing{Target: object, Handler: handler, Payload: input}, w)
}

// await adds the step of a message with a reply.
func (f *Fold) await(kind msg.StepKind, name string, out msg.Outgoing, w wait) msg.StepNumber {
	out.Step = f.addStep(stepOf(kind, name, out.Payload))
	put(&f.open, out.Step, w)
	f.countCall(w, 1)
	if w.subject != (subject{}) {
		put(&f.subjects, w.subject, out.Step)
	}
	f.out.Sends = append(f.out.Sends, out)
	return out.Step
}

// send adds the step of a message without a reply.
func (f *Fold) send(to msg.Ref, handler string, out msg.Outgoing) {
	f.addStep(stepOf(msg.StepSend, stepName(to, handler), out.Payload))
	f.out.Sends = append(f.out.Sends, out)
}

// stepName is the inverse of msg.Step.Addressee.
func stepName(to msg.Ref, handler string) string { return to.String() + " " + handler }

// stepOf returns a step with the exact input or none. A large start has its fingerprint instead: an erasure compares it.
func stepOf(kind msg.StepKind, name string, input msg.Payload) msg.Step {
	s := msg.Step{Kind: kind, Name: name, InputBytes: uint64(len(input.Body))}
	if len(input.Body) <= msg.StepInputMax {
		s.Input = input
	} else if _, handler := s.Addressee(); kind == msg.StepChild || handler == msg.HandlerRun {
		s.Hash = msg.FingerprintOf([]byte(input.ContentType), input.Body)
	}
	return s
}
