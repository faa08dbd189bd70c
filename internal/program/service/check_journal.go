package service

import (
	"cmp"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file finds renamed fields in the values of a run: those that its journal has recorded, and those that are delivered to it.

// ResultOf describes the result of a step. It has no slot if only the code of the run knows its type.
func ResultOf(step *msg.Step) Value {
	to, handler := step.Addressee()
	switch step.Kind {
	case msg.StepActivity:
		return Value{Subject: "the result of activity " + step.Name, Slot: msg.OutputSlot(msg.ActivityKind, step.Name), Writer: ByProgram}
	case msg.StepChild:
		return Value{Subject: "the result of workflow " + to.Kind, Slot: msg.OutputSlot(to.Kind, msg.HandlerRun)}
	case msg.StepCall:
		return Value{Subject: "the result of " + to.Kind + " " + handler, Slot: msg.OutputSlot(to.Kind, handler)}
	}
	return Value{}
}

// checkJournal returns an error if a field of a recorded signal or result has been renamed. A restart keeps such
// values of an ended run, which no check has read.
func (p *Program) checkJournal(t *msg.Turn) (err error) {
	if !t.FieldLog.HasChanges() {
		return nil
	}

	var steps []msg.Step
	check := func(e msg.Entry) {
		for _, d := range e.Deliveries {
			var v Value
			if d.Kind == msg.DeliverySignal {
				v = Value{Subject: "signal " + d.Name, Slot: msg.InputSlot(t.Message.Target.Kind, d.Name)}
			} else if d.Kind == msg.DeliveryOutcome && d.Err == nil && d.Step > 0 && int(d.Step) <= len(steps) {
				v = ResultOf(&steps[d.Step-1])
			}
			v.Of = t.Message.Target
			v.Payload = d.Payload
			v.Time = e.Time
			err = cmp.Or(err, p.checkRenamed(t.FieldLog, v))
		}

		for n := range e.Steps {
			s := &e.Steps[n]
			if slot := msg.OutputSlot(msg.ActivityKind, s.Name); s.Kind == msg.StepLocal && t.FieldLog.HasRemovals(slot) {
				v := Value{Of: t.Message.Target, Subject: "the result of activity " + s.Name, Slot: slot, Payload: s.Output, Time: e.Time}
				err = cmp.Or(err, p.checkRenamed(t.FieldLog, v))
			}
		}
		steps = append(steps, e.Steps...)
	}

	if t.State.Fields != nil {
		t.State.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
			entry, _ := msg.DecodeEntry(item) // the execution reports the error
			check(entry)
			return err == nil
		})
	}
	check(msg.Entry{Time: msg.AnyTime, Deliveries: t.Workflow.Begin})
	return err
}

func (p *Program) checkRenamed(log *msg.FieldLog, v Value) error {
	s := p.slots[v.Slot]
	if s == nil || len(v.Payload.Body) == 0 || !s.hasLostFields(log) {
		return nil
	}
	reading, err := s.probe().Read(v.Payload)
	if program.IsOutage(err) { // the run itself reports other errors
		return err
	}
	for _, l := range s.losses(reading, log, v.Time) {
		if l.renamed && !l.doubt && !p.drops(s, v.Of, l.path) {
			return fmt.Errorf("%s in workflow %v has lost a field: %s", v.Subject, v.Of, s.explain(l.path))
		}
	}
	return nil
}

// Deliveries: the signals, requests and results that have waited for a run during a deployment.

// deliveryCheck checks the deliveries of one run in memory.
type deliveryCheck struct {
	program  *Program
	replayed msg.StepNumber           // the last step that earlier code may have made
	results  map[msg.StepNumber]Value // whose types have lost a field; nil before the first result
}

// newDeliveryCheck is workflow.Definition.DeliveryCheck.
func (p *Program) newDeliveryCheck(replayed msg.StepNumber) func(*msg.Turn) error {
	return (&deliveryCheck{program: p, replayed: replayed}).checkTurn
}

func (c *deliveryCheck) checkTurn(t *msg.Turn) (err error) {
	for n := 0; n < len(t.Deliveries) && err == nil; n++ {
		switch d := &t.Deliveries[n]; {
		case d.Kind == msg.DeliverySignal:
			err = c.checkSignal(t, d)
		case d.Kind == msg.DeliveryOutcome && d.Err == nil && len(d.Payload.Body) > 0 && d.Step <= c.replayed:
			err = c.checkResult(t, d)
		}
	}
	return err
}

func (c *deliveryCheck) checkSignal(t *msg.Turn, d *msg.Delivery) error {
	run := t.Message.Target
	if err := c.program.receivers[[2]string{run.Kind, d.Name}].renamedIn(d.Payload, t.FieldLog); err != nil {
		return fmt.Errorf("signal %s to workflow %v: %w", d.Name, run, err)
	}
	return nil
}

// checkResult judges a result as checkJournal would after the turn.
func (c *deliveryCheck) checkResult(t *msg.Turn, d *msg.Delivery) error {
	if c.results == nil {
		c.results = changedResults(t.State.Fields, t.FieldLog)
	}
	v, ok := c.results[d.Step]
	if !ok {
		return nil
	}
	v.Of = t.Message.Target
	v.Payload = d.Payload
	v.Time = t.Now
	return c.program.checkRenamed(t.FieldLog, v)
}

// changedResults describes the results of the steps in a journal, if their types have lost a field.
func changedResults(journal msg.Fields, log *msg.FieldLog) map[msg.StepNumber]Value {
	results := map[msg.StepNumber]Value{}
	var step msg.StepNumber
	journal.Items(msg.JournalField, func(_ int, item []byte) bool {
		entry, _ := msg.DecodeEntry(item) // the run has replayed or written it
		for n := range entry.Steps {
			step++
			if v := ResultOf(&entry.Steps[n]); log.HasRemovals(v.Slot) {
				results[step] = v
			}
		}
		return true
	})
	return results
}
