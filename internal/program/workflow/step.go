package workflow

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// words has the names of the kinds of steps for people.
var words = map[msg.StepKind]string{
	msg.StepCall: "call", msg.StepSend: "send", msg.StepActivity: "activity", msg.StepLocal: "local step",
	msg.StepTimer: "timer", msg.StepChild: "workflow", msg.StepPromise: "promise", msg.StepPatch: "patch",
	msg.StepCancel: "cancellation", msg.StepEvent: "event", msg.StepLock: "lock", msg.StepFinish: "finish",
}

func stepText(kind msg.StepKind, name string) string {
	return strings.TrimSpace(words[kind] + " " + name)
}

// stepRequest is the request of a workflow for a step. Its name is formatted only when
// it is needed.
type stepRequest struct {
	kind msg.StepKind
	name [3]string // as in "kind/key handler"; the last two may be empty
	due  msg.Time  // of a timer, which has no name
	hash msg.Fingerprint

	reads bool // see msg.Outgoing
}

func (w *stepRequest) text() string {
	if w.kind == msg.StepTimer {
		return w.due.Std().Format(time.RFC3339Nano)
	}
	text := w.name[0]
	if w.name[1] != "" {
		text += "/" + w.name[1]
	}
	if w.name[2] != "" {
		text += " " + w.name[2]
	}
	return text
}

// addStep adds the next step and returns it. While the journal is executed, it returns
// the recorded step; if that differs from the request, addStep does not return.
func (r *run) addStep(w stepRequest) (msg.StepNumber, *msg.Step) {
	number, step := r.nextStep(w)
	if step.Hash != w.hash && (step.Kind != msg.StepTimer || w.kind != msg.StepTimer) { // see Timer
		recorded := stepText(step.Kind, step.Name)
		if recorded == stepText(w.kind, w.text()) {
			recorded += " with another input"
		}
		r.failMismatch(recorded, w)
	}
	return number, step
}

// nextStep returns a new step or, while the journal is executed, the next recorded one.
func (r *run) nextStep(w stepRequest) (msg.StepNumber, *msg.Step) {
	if r.current.halts && w.kind != msg.StepPatch && w.kind != msg.StepCancel {
		r.halt()
	}
	for r.replaying {
		if r.skipPatches(&w); len(r.recorded) > 0 {
			step := &r.recorded[0]
			r.recorded = r.recorded[1:]
			r.countStep(step.Kind)
			r.noteStep(w.kind, step)
			return r.steps, step
		}
		r.stopAhead(&Mismatch{Step: r.steps + 1, Recorded: aWait, Asked: stepText(w.kind, w.text())})
	}
	r.countStep(w.kind)
	o := r.outcome
	o.Steps = append(o.Steps, msg.Step{Kind: w.kind, Name: w.text(), Hash: w.hash})
	step := &o.Steps[len(o.Steps)-1]
	if w.reads && !r.seed.IsZero() {
		step.SetRead()
	}
	r.noteStep(w.kind, step)
	return r.steps, step
}

// countStep counts a step that the code has requested.
func (r *run) countStep(kind msg.StepKind) {
	r.steps++
	if kind == msg.StepPatch {
		return
	}
	r.lastStep = r.steps
	if r.held != nil {
		r.held.noteUse(kind)
	}
	if r.draws != nil && r.replaying {
		r.endSegment(r.steps)
	}
}

// hashing collects the parts of a request, each with its length, for a hash.
type hashing []byte

func (h hashing) number(v uint64) hashing { return binary.AppendUvarint(h, v) }

func (h hashing) text(s string) hashing { return append(binary.AppendUvarint(h, uint64(len(s))), s...) }

func (h hashing) payload(p *msg.Payload) hashing {
	h = h.text(p.ContentType)
	return append(binary.AppendUvarint(h, uint64(len(p.Body))), p.Body...)
}

func (h hashing) sum() msg.Fingerprint { return msg.FingerprintOf([]byte(h)) }

// notUserCode has prefixes of functions that are not user code.
var notUserCode = []string{
	"github.com/holdfast-io/holdfast.", "github.com/holdfast-io/holdfast/internal/program/service.",
	"github.com/holdfast-io/holdfast/internal/program/workflow.", "github.com/holdfast-io/holdfast/internal/base/value.", "iter.", "runtime.",
}

// userLine returns the innermost source line of user code on the stack.
func userLine() string {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		frame, more := frames.Next()
		own := slices.ContainsFunc(notUserCode, func(prefix string) bool { return strings.HasPrefix(frame.Function, prefix) })
		if frame.Function != "" && !own {
			return fmt.Sprintf("%s:%d", frame.File, frame.Line)
		}
		if !more {
			return ""
		}
	}
}
