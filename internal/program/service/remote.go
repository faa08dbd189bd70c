package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/courier"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// This file declares the kinds of other applications to the program, and checks their results. Package courier carries the requests.

// Remote names the kinds that another application serves.
type Remote struct {
	Name, At string
	Conn     client.Conn
	Kinds    []*Kind
}

// AddTo implements Part.
func (r *Remote) AddTo(a *App) { a.remotes = appendNew(a.remotes, r) }

func (r *Remote) remoteChildKind(workflow string) string {
	return (&msg.Remote{Name: r.Name}).RemoteChildKind(workflow)
}

// addRemotes adds the courier of an app that calls others. It follows addSlots.
func (p *Program) addRemotes(a *App) {
	var applications []courier.Application
	for _, caller := range a.callers() {
		for _, r := range caller.remotes {
			other := courier.Application{Name: r.Name, Conn: r.Conn, Carried: caller.carried()}
			if a.members != nil {
				other.Conn = nil
				other.Callers = caller.kindNames()
			}
			for _, k := range r.Kinds {
				other.Kinds = append(other.Kinds, p.addRemoteKind(r, k))
			}
			applications = append(applications, other)
		}
	}
	if len(applications) == 0 {
		return
	}

	p.courier = courier.New(applications, p.runtime)
	d := &p.description
	d.Kinds = append(d.Kinds, p.courier.Kinds()...)
	d.Activities = append(d.Activities, p.courier.Activities()...)
	if !queue.IsServed(*d) { // Remote outboxes repeat their requests through hidden queues.
		d.Kinds = append(d.Kinds, p.queues.Describe().Kinds...)
	}
}

// addRemoteKind adds the types of a kind, by which replays and checks read the values in journals, and describes it.
func (p *Program) addRemoteKind(r *Remote, d *Kind) courier.Kind {
	k := courier.Kind{Name: d.Name, Form: d.Form}
	for _, h := range d.declared() {
		in := p.inputs[[2]string{d.Name, h.Name}] // A simulation also serves the kind.
		if in == nil {
			in = shape.NewInput(h.String(), &h.Input)
		}

		stored := []string{d.Name}
		if h.Mode == msg.ModeWorkflow {
			stored = append(stored, r.remoteChildKind(d.Name))
			k.Output = h.readShownOutput
		}
		for _, kind := range stored {
			for _, name := range append([]string{h.Name}, h.Aliases...) {
				p.inputs[[2]string{kind, name}] = in
				p.slots[msg.InputSlot(kind, name)] = newSlot(msg.InputSlot(kind, name), &h.Input, h.Drops)
				p.slots[msg.OutputSlot(kind, name)] = newSlot(msg.OutputSlot(kind, name), &h.Output, h.Drops)
			}
		}

		k.Handlers = append(k.Handlers, msg.Handler{
			Name: h.Name, Mode: h.Mode, StartsRun: h.StartsRun, Type: in.Type(), Input: h.Input.Schema(), Output: h.Output.ResultSchema(),
		})
	}
	return k
}

// readShownOutput is courier.Kind.Output.
func (h *Handler) readShownOutput(shown []byte) (msg.Payload, error) {
	switch {
	case h.Output.Void || len(shown) == 0:
		return msg.Payload{}, nil
	case h.Output.Codec == nil:
		return msg.Payload{Body: shown}, nil
	}

	// Any object unwraps to an empty body, which a codec may read as zero.
	p, err := shape.Unwrap(shown)
	if err == nil && p.ContentType == "" && string(shown) != "null" {
		err = fmt.Errorf("it is JSON, want %s", h.Output.Codec.ContentType())
	}
	return p, err
}

// route returns the outcome of a turn with its messages to other applications on their way.
func (p *Program) route(ctx context.Context, t *msg.Turn, o *msg.Outcome) *msg.Outcome {
	if p.courier != nil {
		o = p.courier.Route(ctx, t, o)
	}
	if m := p.app.members; m != nil {
		o = m.refuseStrangers(t, o)
	}
	return o
}

// remoteOf returns the application in which the run reaches a kind, and that kind. Both are nil for any other kind.
func (r *Run) remoteOf(kind string) (*msg.Remote, *courier.Kind) {
	if r.program.courier == nil {
		return nil, nil
	}
	return r.program.courier.Find(r.Target().Kind, kind)
}

// prepareRemoteCall marks a call of another application, and parks a run that makes one under locks.
func (r *Run) prepareRemoteCall(out *msg.Outgoing) {
	to, k := r.remoteOf(out.Target.Kind)
	if to == nil {
		return
	}
	if r.Locked() {
		r.FailUnlessReplaying(courier.Refusal("a call under locks", to))
	}
	out.Reads = out.Reads || (out.Kind == 0 && k.Handler(out.Handler).Mode == msg.ModeRead)
	out.Drawn = out.Drawn && !out.Reads
	out.Crosses = true
}

// noteRemoteSend marks a message to another application. It rules out a later Finish, if that application answers the
// message before it has handled it. Finish never waits for signals.
func (r *Run) noteRemoteSend(out *msg.Outgoing) {
	to, k := r.remoteOf(out.Target.Kind)
	out.Crosses = to != nil
	if to != nil && k.Form != msg.FormEntity && out.Kind != msg.MessageSignal {
		r.RefuseFinish(courier.Refusal("Finish after a Send to "+k.Name, to))
	}
}

// remoteChildFor turns the start of a workflow in another application to its remote child. It leaves a start with another
// policy for the courier to refuse.
func (r *Run) remoteChildFor(out *msg.Outgoing) (isRemote bool) {
	to, _ := r.remoteOf(out.Target.Kind)
	out.Crosses = to != nil
	if to != nil && out.OnConflict == msg.ConflictAttach {
		out.Target.Kind = to.RemoteChildKind(out.Target.Kind)
		out.Affinity = ""
	}
	return to != nil
}

// refuseAddress returns an error if an address, whose names may come from a client, leads to another application.
func (p *Program) refuseAddress(sender, kind string) error {
	if p.courier == nil {
		return nil
	}
	if p.courier.Serves(kind) {
		return fmt.Errorf("an Address cannot name the kind %s: see %s", kind, msg.RemotePage)
	}
	if to, _ := p.courier.Find(sender, kind); to != nil {
		return courier.Refusal("an Address of "+kind, to)
	}
	return nil
}

// CheckAddress parks the run if a message to an address must not leave.
func (r *Run) CheckAddress(kind string) {
	if err := r.program.refuseAddress(r.Target().Kind, kind); err != nil {
		r.FailUnlessReplaying(err)
	}
}

// CheckAddress fails the turn if a message to an address must not leave.
func (t *Turn) CheckAddress(kind string) {
	if err := t.live().handler.program.refuseAddress(t.turn.Message.Target.Kind, kind); err != nil {
		t.Fail(err)
	}
}

// checkRemotes finds the mistakes in the declarations of other applications.
func (v *validation) checkRemotes() {
	a := v.app
	if len(a.remotes) == 0 || a.members != nil { // A simulation has checked each of its apps.
		return
	}

	places := map[string]string{} // of the kinds that the app has
	for name, k := range v.kinds {
		places[name] = "bound in this app"
		if strings.HasPrefix(name, msg.RemotePrefix) {
			v.mistake(k.At, "kind %s: an app with Remote reserves the prefix %s; choose another name", name, msg.RemotePrefix)
		}
	}
	for _, b := range a.activities {
		if b.Activity != nil && strings.HasPrefix(b.Activity.Name, msg.RemotePrefix) {
			v.mistake(b.At, "activity %s: an app with Remote reserves the prefix %s; choose another name", b.Activity.Name, msg.RemotePrefix)
		}
	}

	for n, r := range a.remotes {
		if first := slices.IndexFunc(a.remotes, func(other *Remote) bool { return other.Name == r.Name }); first < n {
			v.mistake(r.At, "Remote %q is declared twice, first at %s; list all its kinds there", r.Name, a.remotes[first].At)
		}
		v.checkRemote(r, places)
	}
}

func (v *validation) checkRemote(r *Remote, places map[string]string) {
	switch err := msg.ValidName(r.Name); {
	case err != nil:
		v.mistake(r.At, "Remote %q: %s", r.Name, messageOf(err))
	case strings.Contains(r.Name, "."):
		v.mistake(r.At, "Remote %q: the name has a dot; use - or _", r.Name)
	case r.Conn == nil:
		v.mistake(r.At, "Remote %q has no client; pass the result of holdfast.Dial", r.Name)
	case len(r.Kinds) == 0:
		v.mistake(r.At, "Remote %q has no kinds; list the entities, machines and workflows that this app calls there", r.Name)
	}

	for n, k := range r.Kinds {
		switch {
		case k == nil:
			v.mistake(r.At, "Remote %q: kind %d is not declared; use the result of NewEntity, NewMachine, NewWorkflow or NewLoop", r.Name, n+1)
		case places[k.Name] != "":
			v.mistake(r.At, "Remote %q: the kind %s is also %s; remove one of the two", r.Name, k.Name, places[k.Name])
		case msg.ValidName(k.Name) != nil:
			v.mistake(k.At, "kind %q: %s", k.Name, messageOf(msg.ValidName(k.Name)))
		case len(r.remoteChildKind(k.Name)) > msg.NameBytesMax:
			v.mistake(r.At, "Remote %q: the stored name %s has more than %d bytes; choose a shorter name", r.Name, r.remoteChildKind(k.Name), msg.NameBytesMax)
		default:
			places[k.Name] = fmt.Sprintf("in Remote %q", r.Name)
		}
	}
}

// Unreadable results. A run is parked if it cannot read the result of another application
// (docs/design/calls-between-applications.md#values-that-cannot-be-read). The effect stands there, so an error would make the run
// compensate for work that has succeeded.

// CheckResult follows the first decoding of a handler's result, whose error may be nil. It does not return if the result
// is from another application, and the run cannot read it or would read zero in place of a renamed field.
func (r *Run) CheckResult(h *Handler, result []byte, err error) {
	to, _ := r.remoteOf(h.Kind.Name)
	if to == nil || r.program.checker != nil { // A check reads the recorded results by itself.
		return
	}
	rules, isReplayed := r.Entry()
	if !rules.Defaults() {
		return
	}

	// A replay goes on with each value that it can decode. Otherwise a caller that reads a part of a result would park
	// all its open runs by adding a field.
	switch {
	case isReplayed && (err == nil || loss.Is(err)):
		return
	case err == nil:
		err = r.renameIn(h, result)
	default:
		r.WaitIfUnreadable(err)
	}
	if err != nil {
		r.Fail(fmt.Errorf("cannot read the result of %v from application %s; deploy code that can: %w", h, to.Name, err))
	}
}

// renameIn returns an error if a result has a field that looks renamed, and that no declaration drops.
func (r *Run) renameIn(h *Handler, result []byte) error {
	for _, e := range h.Output.Substitutes(result) {
		s := newSlot(msg.OutputSlot(h.Kind.Name, h.Name), &h.Output, h.Drops)
		if !r.program.drops(s, r.Target(), e.Path) {
			return fmt.Errorf("a field looks renamed: the result lacks the field %s of type %v, and has the unknown %.200q; "+
				"use that name, or add holdfast.Drops(%.200[3]q) to the workflow if the two are unrelated", e.Absent[0], h.Output.Value, e.Path)
		}
	}
	return nil
}
