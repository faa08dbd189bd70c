package console

import (
	"net/url"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file finds what waits at runs that take no turn. Their own description has only what a turn has processed.

// backlogItemsMax bounds the items that a page reads for that, and is the longest page of the list.
const backlogItemsMax = 1000

// backlog is the work that waits at paused and parked runs.
type backlog struct{ answer.WaitingPage }

// backlogOf reads the backlog of one run. Empty filters select all.
func (v *visit) backlogOf(name, id string) (b backlog, err error) {
	const halted = answer.IsPaused + "," + answer.IsParked
	err = v.api.get(set(v1("waiting"), "kind", name, "key", id, "for", halted, "limit", backlogItemsMax), &b.WaitingPage)
	return b, err
}

// Cancels reports whether a cancellation waits at a run.
func (b backlog) Cancels(name, id string) bool {
	return slices.ContainsFunc(b.Waiting, func(i answer.Item) bool { return i.Type == answer.ItemCancellation && i.Kind == name && i.Key == id })
}

// Signals returns the number of signals and requests among the items that were read.
func (b backlog) Signals() (count int) {
	for _, i := range b.Waiting {
		if i.Type == answer.ItemSignal {
			count++
		}
	}
	return count
}

// isHalted reports whether a run takes no turn until an operator acts.
func isHalted(r answer.Run) bool {
	return r.Condition == answer.IsPaused || r.Condition == answer.IsParked
}

// resume promises that a run continues only if no cancellation waits for it.
func resume(v *visit, form url.Values) (*plan, error) {
	texts := plan{Command: "Resume %s", done: "Resumed %s", Effect: "A paused or parked run continues. If a cancellation waits for it, it is cancelled instead."}
	p, err := runs.action("resume", texts)(v, form)
	if err != nil || p.bulk != nil || len(form["target"]) != 1 {
		return p, err
	}

	t := targetOf(form)
	b, _ := v.backlogOf(t.kind, t.key) // without it, the general text is still true
	if b.Cancels(t.kind, t.key) {
		p.Harmful, p.Effect = true, "A cancellation waits, so the run does not continue. It is asked to stop, and its code decides how: it may undo its steps first."
	}
	return p, nil
}
