package service

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds renamed fields in the signals, requests and results that have waited for a run during a deployment.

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
