package service

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
)

// This file parks a run that cannot read the result of another application (docs/adr/0245). The effect stands there, so
// an error would make the run compensate for work that has succeeded.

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
