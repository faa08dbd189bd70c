package check

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// checkedJournal has the facts of a run that give its results their types.
type checkedJournal struct {
	run     msg.Index
	steps   []msg.Step
	untyped []msg.Delivery // results whose types no declaration has
	notes   *service.Notes // nil unless the program fits the journal
}

// checkRun reads the values of an open run. If nothing is lost, it executes the journal.
func (c *Check) checkRun(ctx context.Context, of msg.Ref, w *msg.Workflow, fields msg.Fields) {
	c.runs++
	kind := c.kinds[of.Kind]
	switch {
	case kind == nil:
		c.addUnknownKind(of, of.Kind)
		return
	case kind.Form != msg.FormWorkflow && !kind.Initialised:
		c.add(of, Finding{Problem: "OnCreate is creating the entity, but the program has no OnCreate: keep it until it has ended"})
		return
	}

	c.checkAttributes(of, w, kind)
	before := c.losses
	j := &checkedJournal{run: w.Run}
	read := func(item []byte) bool {
		entry, err := msg.DecodeEntry(item) // the execution reports the error
		c.checkDeliveries(of, w, j, entry)
		for _, s := range entry.Steps {
			j.steps = append(j.steps, msg.Step{Kind: s.Kind, Name: s.Name})
			if s.Kind == msg.StepLocal && len(s.Output.Body) > 0 {
				j.untyped = append(j.untyped, msg.Delivery{Step: msg.StepNumber(len(j.steps)), Payload: s.Output})
			}
		}
		return err == nil
	}
	fields.Items(msg.JournalField, func(_ int, item []byte) bool { return read(item) })
	fields.Entries(msg.CarriedField, func(_ string, item []byte) bool { return read(item) })
	c.checkDeliveries(of, w, j, msg.Entry{Deliveries: w.Begin})
	c.journals[of] = j

	w, fields = c.renewIdlePass(kind, w, fields)

	// After a loss the journal is not executed: its differences would follow from the loss, and must not be accepted.
	if c.checkEdition(of, w, fields) && c.losses == before {
		j.notes = c.execute(ctx, of, w, fields)
	}

	c.checkUntyped(of, j)
	for _, m := range c.transit.replies[of] {
		c.checkReply(m)
	}
}

// checkAttributes warns of the stored attributes that the code has renamed or removed.
func (c *Check) checkAttributes(of msg.Ref, w *msg.Workflow, kind *msg.Kind) {
	for _, a := range w.OwnAttributes() {
		if !slices.Contains(kind.Attributes, a.Name) {
			c.add(of, Finding{Warning: true, Name: a.Name, Problem: "attribute " + a.Name + " has no code: until its runs have expired, also erase and search by this name"})
		}
	}
}

// checkDeliveries checks the input, the signals and the results in an entry.
func (c *Check) checkDeliveries(of msg.Ref, w *msg.Workflow, j *checkedJournal, entry msg.Entry) {
	for _, d := range entry.Deliveries {
		switch {
		case d.Kind == msg.DeliveryStart && c.forms[of.Kind] == msg.FormWorkflow:
			c.values.Value(service.Value{Of: of, Subject: "the input of the run", Slot: msg.InputSlot(of.Kind, msg.HandlerRun), Payload: d.Payload, Time: w.InputTime()})
		case d.Kind == msg.DeliveryOutcome && d.Err == nil:
			c.checkResult(of, j, d.Step, d.Payload)
		case d.Kind == msg.DeliverySignal:
			v := service.Value{Of: of, Subject: "signal " + d.Name, Slot: msg.InputSlot(of.Kind, d.Name), Payload: d.Payload, Time: max(entry.Time, msg.AnyTime)}
			if d.By != nil && (&msg.Message{Sender: d.By.Sender}).IsForeign() {
				v.Writer = service.ByStranger
			}
			if !c.values.Value(v) {
				c.add(of, Finding{Problem: "the run has received signal " + d.Name + ", which the program does not serve"})
			}
		}
	}
}

// checkReply checks a result that is on its way to a run. No code reads one for a run that has ended.
func (c *Check) checkReply(m *msg.Message) {
	if j := c.journals[m.Target]; j != nil && m.Err == nil && m.ReplyTo.Run == j.run {
		c.checkResult(m.Target, j, m.ReplyTo.Step, m.Payload)
		c.checkUntyped(m.Target, j)
	}
}

// checkResult checks the result of a step whose receiver the program serves, and keeps the others for checkUntyped.
func (c *Check) checkResult(of msg.Ref, j *checkedJournal, number msg.StepNumber, result msg.Payload) {
	if number == 0 || int(number) > len(j.steps) || len(result.Body) == 0 { // sent work has none
		return
	}
	if c.isOwnRemote(of.Kind) { // The result is the report of another application, whose type is ours.
		return
	}
	v := service.ResultOf(&j.steps[number-1])
	v.Of = of
	v.Payload = result
	v.Time = msg.AnyTime
	if !c.values.Value(v) {
		j.untyped = append(j.untyped, msg.Delivery{Step: number, Payload: result})
	}
}

// checkUntyped checks the results without a declaration that the code of the run has not awaited.
func (c *Check) checkUntyped(of msg.Ref, j *checkedJournal) {
	for _, d := range j.untyped {
		step := &j.steps[d.Step-1]
		v := service.ResultOf(step)
		v.Of = of
		v.Payload = d.Payload
		v.Time = msg.AnyTime
		switch {
		case j.notes == nil: // the run has a problem already
		case c.values.Promised(*j.notes, d.Step, v), j.notes.HasRead(d.Payload):
		case step.Kind == msg.StepLocal:
			v.Subject = "the result of a local step"
			v.Slot = msg.OutputSlot(msg.ActivityKind, step.Name)
			v.Writer = service.ByProgram
			c.values.Value(v)
		case v.Slot != "":
			c.add(of, Finding{Warning: true, Problem: v.Subject + " is not checked: the program does not serve its sender, and the run has not read it"})
		}
	}
	j.untyped = nil
}

// execute executes a journal. If the program's steps differ from it, the finding has the first difference, and there are no notes.
func (c *Check) execute(ctx context.Context, of msg.Ref, w *msg.Workflow, journal msg.Fields) *service.Notes {
	c.values.Notes = service.NewNotes()
	o := workflow.Replay(ctx, c.program, of, w, journal)
	for _, f := range findingsOf(o) {
		c.add(of, f)
	}
	if o.Fault != "" {
		return nil
	}
	return new(c.values.Notes)
}

// mistakeWords begin the warning of a mistake that a replay has passed.
const mistakeWords = "the run has made a mistake, and is parked if it repeats it, "

// findingsOf returns the problem in the outcome of a replay, or else its warnings.
func findingsOf(o *msg.Outcome) (warnings []Finding) {
	if o.Fault == "" {
		for _, mistake := range o.Unheard {
			warnings = append(warnings, Finding{Warning: true, Problem: mistakeWords + mistake.Reason})
		}
		return warnings
	}

	f := Finding{Problem: o.Fault}
	var m workflow.Mismatch
	if len(o.Output.Body) > 0 && json.Unmarshal(o.Output.Body, &m) == nil {
		f.Step = m.Step
		f.Recorded = m.Recorded
		f.Asked = m.Asked
		f.Line = m.Line
		f.Field = m.Field
		f.Old = m.Old
		f.New = m.New
		f.Acceptable = o.Accept != nil
	}
	return []Finding{f}
}
