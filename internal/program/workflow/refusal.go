package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// refusal marks the place in a journal where the run has refused a value. It is a patch: the
// runs of releases that accepted every value have taken the old way.
var refusal = stepRequest{kind: msg.StepPatch, name: [3]string{"refused value"}, hash: msg.FingerprintOf("refusal")}

// RefuseValue reports whether the run refuses a value that would lose data. It does, and
// records that, unless its journal has gone on with the value.
func (x *Context) RefuseValue() bool {
	r := x.live()
	if r.replaying && !r.recordedPatch(&refusal) {
		return false
	}
	r.addStep(refusal)
	return true
}
