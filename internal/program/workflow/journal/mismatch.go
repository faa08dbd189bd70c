package journal

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Mismatch is the error of a workflow whose code does not request the steps in its
// journal.
type Mismatch struct {
	Workflow msg.Ref
	Step     msg.StepNumber
	Recorded string // the step in the journal
	Asked    string // the request of the code
	Line     string // the source line of the request
	Drawn    bool   // Recorded and Asked are the ids or random numbers before the step

	// Of a difference.
	Field    string   // of the input; empty for the whole step
	Old, New string   // its values; may be empty
	Cause    string   // the same in all steps and runs that differ in this way; empty if accepting it does not help
	Others   []string // the causes of the run's other differences
}

// Error describes the mismatch and its remedy.
func (m *Mismatch) Error() string {
	text := msg.Mismatch(m.Workflow, m.steps())
	switch {
	case m.Old != "":
		text += fmt.Sprintf(": %s was %s and is now %s", m.Field, orMissing(m.Old), orMissing(m.New))
	case m.New != "":
		text += fmt.Sprintf(", %s; the journal has only a hash of the recorded input", m.New)
	}
	if len(m.Others) > 0 {
		text += "; it also differs in " + strings.Join(m.Others[:min(len(m.Others), othersMax)], "; ")
	}
	if more := len(m.Others) - othersMax; more > 0 {
		text += fmt.Sprintf(", and in %d more", more)
	}
	if m.Cause == "" {
		return text + msg.RollBackWords + ", and then make the change in a new edition, or behind Patch"
	}
	return msg.Acceptable(text)
}

// Recorded and Asked of a Mismatch, where the run or the code has no step.
const (
	AWait  = "a wait"
	TheEnd = "the end of the run"
)

// steps compares the journal with the code.
func (m *Mismatch) steps() string {
	at := ""
	if m.Line != "" {
		at = " at " + m.Line
	}
	switch {
	case m.Drawn:
		return fmt.Sprintf("step %d came after %s, and the code now takes %s there, so a value may go to another call", m.Step, m.Recorded, m.Asked)
	case m.Recorded == AWait && m.Asked == TheEnd:
		return fmt.Sprintf("the run waited before step %d, but the code now ends%s without waiting", m.Step, at)
	case m.Recorded == AWait:
		return fmt.Sprintf("the run waited before step %d, but the code now asks%s for %s without waiting", m.Step, at, m.Asked)
	case m.Asked == TheEnd:
		return fmt.Sprintf("step %d was recorded as %s, but the code now ends before this step", m.Step, m.Recorded)
	case m.Asked == AWait:
		return fmt.Sprintf("step %d was recorded as %s, but the code now waits%s before this step", m.Step, m.Recorded, at)
	}
	if with, same := strings.CutPrefix(m.Recorded, m.Asked+" with "); same {
		return fmt.Sprintf("step %d was recorded as %s, and the code now asks for it%s with %s", m.Step, m.Asked, at, with)
	}
	return fmt.Sprintf("step %d was recorded as %s, and the code now asks%s for %s", m.Step, m.Recorded, at, m.Asked)
}

// NoValue is Old or New of a field that an input does not have.
const NoValue = "nothing"

func orMissing(value string) string {
	if value == NoValue {
		return "missing"
	}
	return value
}

// othersMax bounds the further differences that an error names.
const othersMax = 5

// Acceptance returns the delivery that accepts all differences, or nil if the mismatch is none.
func (m *Mismatch) Acceptance() *msg.Delivery {
	if m.Cause == "" {
		return nil
	}
	body, _ := json.Marshal(append([]string{m.Cause}, m.Others...)) // strings always have a JSON form
	return &msg.Delivery{Kind: msg.DeliveryAccept, Payload: msg.Payload{Body: body}}
}
