package workflow

import (
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file answers Patch. A call that has returned true does so in each execution, or the run is parked.

// way is the answer of a run to a patch.
type way uint8

const (
	wayUnknown way = iota
	wayOld         // a call has found no record at its place
	wayNew
	waySkipped // the journal has the patch at a place where the code has not asked for it
)

func patchRequest(name string) stepRequest {
	return stepRequest{kind: msg.StepPatch, name: [3]string{name}, hash: msg.FingerprintOf("patch", name)}
}

// patch reports whether the run takes the new way at a change of its code.
func (r *run) patch(name string) bool {
	known := r.patches[name]
	if known == wayNew || known == wayOld && !r.replaying {
		return known == wayNew
	}
	w := patchRequest(name)
	if !r.replaying || r.recordedPatch(&w) {
		r.addStep(w)
	} else if known != waySkipped {
		r.setWay(name, wayOld)
		return false
	}
	r.setWay(name, wayNew)
	return true
}

func (r *run) setWay(name string, w way) {
	if r.patches == nil {
		r.patches = map[string]way{}
	}
	r.patches[name] = w
}

// recordedPatch reports whether the journal has the patch at this place.
func (r *run) recordedPatch(w *stepRequest) bool {
	for i := range r.recorded {
		if r.recorded[i].Kind != msg.StepPatch {
			return false
		}
		if r.recorded[i].Hash == w.hash {
			return true
		}
	}
	return false
}

// skipPatches skips recorded patches that are not in the code any more. Patch may be
// removed from the code once all runs take the new way.
func (r *run) skipPatches(w *stepRequest) {
	for len(r.recorded) > 0 && r.recorded[0].Kind == msg.StepPatch {
		step := &r.recorded[0]
		if w != nil && w.kind == msg.StepPatch && w.hash == step.Hash {
			return
		}
		r.recorded = r.recorded[1:]
		r.steps++
		r.noteSkipped(step.Name)
	}
}

// noteSkipped notes a recorded patch for which the code has not asked at its place. If it has asked earlier, it got
// false where the run got true.
func (r *run) noteSkipped(name string) {
	switch r.patches[name] {
	case wayUnknown:
		r.setWay(name, waySkipped)
	case wayOld:
		text := stepText(msg.StepPatch, name)
		if cause := "the place of " + text; r.difference(cause) == nil {
			r.differences = append(r.differences, &Mismatch{Workflow: r.target, Step: r.steps, Recorded: text + " with an earlier call", Asked: text,
				Field: "its result", Old: "true", New: "false", Cause: cause})
		}
	case wayNew, waySkipped:
	}
}

// takesMark reports whether the run takes a way that earlier releases did not have, and records that.
// During replay, the journal decides in place of wanted.
func (r *run) takesMark(mark *msg.JournalMark, wanted bool) bool {
	w := stepRequest{kind: msg.StepPatch, name: [3]string{mark.Name}, hash: mark.Hash}
	if r.replaying {
		wanted = r.recordedPatch(&w)
	}
	if wanted {
		r.addStep(w)
	}
	return wanted
}

// RefuseValue reports whether the run refuses a value that would lose data. It does, and
// records that, unless its journal has gone on with the value.
func (x *Context) RefuseValue() bool { return x.live().takesMark(&msg.MarkRefusal, true) }
