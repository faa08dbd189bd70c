package service

import (
	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// This file has the option Varies, which a declaration keeps in the shape of its input.

// WholeInput stands for all fields in Contract.Varies.
const WholeInput = value.Whole

// checkVaries finds a varying field that an input lacks.
func (v *validation) checkVaries(at, name string, input *shape.Shape) {
	if err := input.CheckVaries(); err != nil {
		v.mistake(at, "%s: %v", name, err)
	}
}

// refuseVaries finds Varies on the declarations of a kind that have no input.
func (v *validation) refuseVaries(d *Kind) {
	const cure = "Varies is an option of a declaration with an input, such as a handler or an activity"
	if len(d.Varies) > 0 && d.Form != msg.FormWorkflow {
		v.mistake(d.At, "kind %s: %s", d.Name, cure)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.states {
		if len(s.Varies) > 0 {
			v.mistake(s.At, "state %s of machine %s: %s", s.Name, d.Name, cure)
		}
	}
}
