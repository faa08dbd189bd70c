package msg

import (
	"math"
	"strconv"
)

// This file defines and encodes the decisions of a restart about the descendants of its run. They need FormatRules.
// See docs/design/restarts.md#the-plan-for-descendants.

// ChildRun returns the number of the run that has produced an outcome, or 0 if that was not recorded.
func (d *Delivery) ChildRun() Index {
	if d.Name == "" {
		return 0
	}
	number, _ := strconv.ParseUint(d.Name, 10, 64) // SetChildRun has written it
	return Index(number)
}

// SetChildRun sets the result of ChildRun in the delivery of an outcome.
func (d *Delivery) SetChildRun(run Index) {
	if run != 0 {
		d.Name = strconv.FormatUint(uint64(run), 10)
	}
}

// VerdictsField is the name of the map with a key for each MessageVerdict that its target has not confirmed yet.
const VerdictsField = `\pending-verdicts`

// Verdict is the decision of a restart about a descendant that starts over. The zero value means none.
type Verdict struct {
	Unread  uint32 // the first entry of its journal that the restart has not judged, from 1, or AllRead
	Repeats bool   // it has completed, and the next call of a workflow begins another run
	Covered bool   // a compensation or cleanup of an ancestor may undo the work of the unread entries
}

// AllRead is Verdict.Unread of a run about which nothing is left to decide.
const AllRead = math.MaxUint32

// VerdictRepaired is the verdict on a child with ConflictRejectIfOpen that an operator has restarted: the repeat of
// its parent's step gets this run, and does not begin another. No other verdict has Covered without Unread.
var VerdictRepaired = Verdict{Covered: true}

// RunVerdict is a verdict with the run that it applies to.
type RunVerdict struct {
	Run     Holder
	Verdict Verdict
}

// RestartPlan has the decisions of a restart.
type RestartPlan struct {
	Basis    Fingerprint // of the calls of the old run, as they were read
	Verdicts []RunVerdict
}

func appendVerdictField(b []byte, field FieldNumber, v Verdict) []byte {
	if v == (Verdict{}) {
		return b
	}
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(v.Unread))
	b = AppendBoolField(b, 2, v.Repeats)
	b = AppendBoolField(b, 3, v.Covered)
	return CloseMessage(b, mark)
}

func (d *Decoder) verdict() (v Verdict) {
	for s := range d.nested("Verdict") {
		switch s.Field() {
		case 1:
			v.Unread = s.Uint32()
		case 2:
			v.Repeats = s.Bool()
		case 3:
			v.Covered = s.Bool()
		default:
			s.Unknown()
		}
	}
	return v
}

// Payload returns the payload of a MessageVerdict.
func (v *RunVerdict) Payload() Payload {
	return Payload{Body: appendVerdictField(AppendHolderField(nil, 1, &v.Run), 2, v.Verdict)}
}

// DecodeRunVerdict decodes the payload of a MessageVerdict.
func DecodeRunVerdict(p Payload) (v RunVerdict, _ error) {
	d := NewDecoder("RunVerdict", p.Body)
	for d.Next() {
		switch d.Field() {
		case 1:
			v.Run = d.Holder()
		case 2:
			v.Verdict = d.verdict()
		default:
			d.Unknown()
		}
	}
	return v, d.Err()
}
