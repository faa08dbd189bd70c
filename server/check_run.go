package server

import (
	"context"
	"encoding/json"
	"log/slog"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// checkRun reads the values of an open run. If nothing is lost, it executes the journal.
func (c *check) checkRun(ctx context.Context, of msg.Ref, w *msg.Workflow, fields msg.Fields) {
	c.runs++
	kind := c.kinds[of.Kind]
	switch {
	case kind == nil:
		c.addUnknownKind(of, of.Kind)
		return
	case kind.Form != msg.FormWorkflow && !kind.Initialised:
		c.add(of, finding{Problem: "OnCreate is creating the entity, but the program has no OnCreate: keep it until it has ended"})
		return
	}
	before, steps := c.losses, []msg.Step{}
	read := func(item []byte) bool {
		entry, err := msg.DecodeEntry(item) // the execution reports the error
		c.checkDeliveries(of, w, steps, entry)
		for _, s := range entry.Steps {
			steps = append(steps, msg.Step{Kind: s.Kind, Name: s.Name})
		}
		return err == nil
	}
	fields.Items(msg.JournalField, func(_ int, item []byte) bool { return read(item) })
	fields.Entries(msg.CarriedField, func(_ string, item []byte) bool { return read(item) })
	c.checkDeliveries(of, w, steps, msg.Entry{Deliveries: w.Begin})
	c.steps[of] = steps
	if c.losses == before { // differences would follow from the loss, and must not be accepted
		c.execute(ctx, &msg.Turn{Mode: msg.ModeQuery, Message: &msg.Message{Target: of}, State: msg.Snapshot{Fields: fields}, Workflow: w})
	}
}

// checkDeliveries checks the input, the signals and the results in an entry.
func (c *check) checkDeliveries(of msg.Ref, w *msg.Workflow, steps []msg.Step, entry msg.Entry) {
	for _, d := range entry.Deliveries {
		switch {
		case d.Kind == msg.DeliveryStart && c.forms[of.Kind] == msg.FormWorkflow:
			c.values.Value(service.Value{Of: of, Subject: "the input of the run", Slot: msg.InputSlot(of.Kind, msg.HandlerRun), Payload: d.Payload, Time: w.InputTime()})
		case d.Kind == msg.DeliveryOutcome && d.Err == nil:
			c.checkResult(of, steps, d.Step, d.Payload)
		case d.Kind == msg.DeliverySignal:
			v := service.Value{Of: of, Subject: "signal " + d.Name, Slot: msg.InputSlot(of.Kind, d.Name), Payload: d.Payload, Time: max(entry.Time, msg.AnyTime)}
			if d.By != nil && (&msg.Message{Sender: d.By.Sender}).IsForeign() {
				v.Writer = service.ByStranger
			}
			if !c.values.Value(v) {
				c.add(of, finding{Problem: "the run has received signal " + d.Name + ", which the program does not serve"})
			}
		}
	}
}

// checkResult checks the result of a step whose receiver the program serves. service.Run.NoteResult checks the others.
func (c *check) checkResult(of msg.Ref, steps []msg.Step, number msg.StepNumber, result msg.Payload) {
	if number == 0 || int(number) > len(steps) {
		return
	}
	v := service.ResultOf(&steps[number-1])
	v.Of, v.Payload, v.Time = of, result, msg.AnyTime
	if len(result.Body) > 0 { // sent work has none
		c.values.Value(v)
	}
}

// execute executes a journal. If the program's steps differ from it, the finding has the first difference.
func (c *check) execute(ctx context.Context, t *msg.Turn) {
	o := c.program.Turn(program.WithLogger(ctx, slog.New(slog.DiscardHandler)), t)
	if o.Fault == "" {
		return
	}
	f := finding{Problem: o.Fault}
	var m workflow.Mismatch
	if len(o.Output.Body) > 0 && json.Unmarshal(o.Output.Body, &m) == nil {
		f.Step, f.Recorded, f.Asked, f.Line = m.Step, m.Recorded, m.Asked, m.Line
		f.Field, f.Old, f.New, f.Acceptable = m.Field, m.Old, m.New, o.Accept != nil
	}
	c.add(t.Message.Target, f)
}
