package workflow

import (
	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file leaves the varying fields of an input out of its comparison with the journal. A step that keeps its input needs
// nothing for that. A larger one has the hash of the other fields as its ValueHash. See docs/adr/0157.

// keepVarying is keepInput for a large input with varying fields. Its outline has them all the same,
// because an erasure recognises a child by it.
func (r *run) keepVarying(step *msg.Step, typ InputType, input msg.Payload, hash hasher) {
	v, readable := r.readInput(typ, input, false)
	if readable && input.ContentType == "" {
		step.Input.Body = value.Outline(v, msg.StepInputMax)
	}
	if readable {
		step.ValueHash = hash(msg.Payload{Body: typ.Varies().Rest(v)})
	}
}

// varyingOutline compares an input with the outline of a step whose ValueHash differs, as it does if other fields were
// varying at its time. Only the hashes have the options of a message, so they cannot be told from its input then.
func (c *comparison) varyingOutline(old, now value.Value) {
	if !c.values(old, c.outlineLike(old, now)) && !c.to.Activity {
		c.run.differ(c.mismatch("another option, or its large input was recorded before Varies", "an option"))
	}
}

// outlineLike returns an input in which the same parts are replaced as in the recorded one.
func (c *comparison) outlineLike(old, now value.Value) value.Value {
	outline, _ := value.Of(value.OutlineLike(now, old), c.typ.Type())
	return outline
}
