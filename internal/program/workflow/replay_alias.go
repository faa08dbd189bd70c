package workflow

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/value"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/journal"
)

// This file lets a journal outlast a change of the names in it. It looks them up through the aliases of their handlers
// (docs/design/changing-types.md#renamed-inputs), and follows a kind that has moved between applications.

// signalName returns the name under which the code receives a signal or request of the journal.
func (r *run) signalName(recorded string) string {
	if slices.Contains(r.inbox.overlooked, recorded) {
		return recorded
	}
	return cmp.Or(r.definition.Signals[recorded], recorded)
}

// isSameHandler reports whether two names belong to one handler of a kind.
func (r *Runtime) isSameHandler(kind, name, other string) bool {
	return r.config.SameHandler != nil && r.config.SameHandler(kind, name, other)
}

// takeRecordedName gives a request the name that its step has for the same handler, and reports whether that is
// another one. The hash of the step depends on it, and so do the differences that an operator has accepted.
func (r *run) takeRecordedName(step *msg.Step, w *journal.Request, to *Receiver) bool {
	_, recorded := step.Addressee()
	if w.Name[2] != to.Name || recorded == to.Name || !r.runtime.isSameHandler(to.Kind, to.Name, recorded) {
		return false
	}
	w.Name[2], to.Name = recorded, recorded
	return true
}

// isAlias reports whether a difference is only another name for the handler of an address in the input.
func (c *comparison) isAlias(d value.Difference) bool {
	if _, name := msg.SplitPath(d.Field); name != "Handler" {
		return false
	}
	unquoted := func(name string) string { return strings.Trim(name, `"`) }
	return slices.ContainsFunc(value.AddressKinds(c.step.Input.Body), func(kind []byte) bool {
		return c.run.runtime.isSameHandler(unquoted(string(kind)), unquoted(d.Old), unquoted(d.New))
	})
}

// withoutOverlooked returns a run that fits the journal of a turn, or else the unfit one. Release 0.5.0 and earlier
// overlooked a stored signal after its renaming, and a run that has gone on without it must do so in each replay.
func (r *Runtime) withoutOverlooked(ctx context.Context, d *Definition, t *msg.Turn, unfit *run) *run {
	names := d.overlookedIn(t.State.Fields)
	if len(names) == 0 {
		return unfit
	}

	// The second replay takes the place of the first among the copies, or it would wait for a run that this turn still needs.
	second := r.freshRun(ctx, d, t)
	second.asCopy, unfit.asCopy = unfit.asCopy, nil
	fits := false
	defer func() { // also if user code has ended this goroutine
		if !fits {
			unfit.asCopy, second.asCopy = second.asCopy, nil
			r.unwind(second)
		}
	}()

	second.inbox.overlooked = names
	second.context = unfit.context
	second.writer.SetLimits(t)
	second.showRequests(t.State.Fields)
	second.executeFor(t)
	if fits = !second.unfit; !fits {
		return unfit
	}
	r.unwind(unfit)
	return second
}

// overlookedIn returns the names of delivered signals for which a later entry without rules has another name.
func (d *Definition) overlookedIn(stored msg.Fields) (names []string) {
	if stored == nil || d.Signals == nil {
		return nil
	}

	var delivered []string
	note := func(later string) {
		for _, name := range delivered {
			if name != later && d.Signals[name] == d.Signals[later] && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}

	stored.Items(msg.JournalField, func(_ int, item []byte) bool {
		e, err := msg.DecodeEntry(item)
		if err != nil || e.Rules.Unified() {
			return false
		}

		for _, in := range e.Deliveries {
			if in.Kind == msg.DeliverySignal && d.Signals[in.Name] != "" && d.Requests[in.Name] == "" && !slices.Contains(delivered, in.Name) {
				note(in.Name)
				delivered = append(delivered, in.Name)
			}
		}
		for _, name := range e.AwaitsSignals {
			note(name)
		}
		return true
	})
	return names
}

// Moved kinds. A journal has to outlast the move of a kind to another application, or back
// (docs/design/calls-between-applications.md#the-calling-side).

// FailUnlessReplaying is Fail for a request that the journal may have from before such a move.
func (x *Context) FailUnlessReplaying(err error) {
	if r := x.live(); !r.cursor.Replaying() {
		r.fail(err)
	}
}

// RefuseFinish makes each later Finish of the run a mistake.
func (x *Context) RefuseFinish(err error) { x.live().finishRefusal = err }

// takeRecordedKind gives the start of a child the kind that its step has, if one of the two is a remote child for the
// workflow of the other. It reports whether it has.
func takeRecordedKind(step *msg.Step, w *journal.Request) bool {
	if step.Kind != msg.StepChild || w.Kind != msg.StepChild {
		return false
	}
	recorded := msg.ParseRef(step.Name).Kind
	if recorded == w.Name[0] || msg.WorkflowOfRemoteChild(recorded) != msg.WorkflowOfRemoteChild(w.Name[0]) {
		return false
	}
	w.Name[0] = recorded
	return true
}
