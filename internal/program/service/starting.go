package service

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file finds and checks the signals that are declared with StartsRun. See docs/adr/0228.

// startingSignals returns the starting signals of a workflow.
func (k *Kind) startingSignals() (signals []*Handler) {
	for _, h := range k.declared() {
		if h.StartsRun && h.isSignal() {
			signals = append(signals, h)
		}
	}
	return signals
}

func (h *Handler) isSignal() bool { return h.Mode == msg.ModeSignal && !h.Replies }

func namesOfHandlers(handlers []*Handler) (names []string) {
	for _, h := range handlers {
		names = append(names, h.Name)
	}
	return names
}

// startsRun reports whether a name is that of a starting signal of a workflow.
func (p *Program) startsRun(kind, signal string) bool {
	k := p.kinds.Get(kind)
	if k == nil && p.courier != nil {
		_, remote := p.courier.Find("", kind)
		return remote != nil && remote.Handler(signal).StartsRun
	}
	return k != nil && k.definition != nil && slices.Contains(k.definition.Starting, signal)
}

// refuseStartsRun finds StartsRun on a declaration that is no signal.
func (v *validation) refuseStartsRun(has bool, at, name string) {
	if has {
		v.mistake(at, "%s: StartsRun is an option of a signal; remove it, or declare a signal with NewSignal", name)
	}
}

// checkStarting finds StartsRun on the other declarations of a kind.
func (v *validation) checkStarting(d *Kind) {
	v.refuseStartsRun(d.StartsRun && d.Form != msg.FormWorkflow, d.At, "kind "+d.Name) // a workflow's handler has it too
	for _, h := range d.declared() {
		v.refuseStartsRun(h.StartsRun && !h.isSignal(), h.At, h.word()+" "+h.String())
	}
	for _, p := range d.declaredProgress() {
		v.refuseStartsRun(p.StartsRun, p.At, "progress of workflow "+d.Name)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.states {
		v.refuseStartsRun(s.StartsRun, s.At, "state "+s.Name+" of machine "+d.Name)
	}
}

// checkStartedBySignals finds the properties of a bound workflow that its starting signals rule out.
func (v *validation) checkStartedBySignals(d *Handler, w *Workflow) {
	signals := d.Kind.startingSignals()
	if len(signals) == 0 {
		return
	}

	isQueued := slices.ContainsFunc(v.app.queued, func(q *InQueue) bool { return q.Workflow == d })
	for _, c := range []struct {
		holds           bool
		problem, remedy string
	}{
		{!d.Input.Void, "an input", "make it Void, and take the values from ctx.ID() and the signal"},
		{!d.Output.Void, "a result", "make it Void, because a run that continues for a signal would drop its result"},
		{w.Tombstones, "Tombstones", "remove them, because the signal uses an id again"},
		{w.Locks != nil || w.Shares != nil || w.Requires != nil, "Locks, Shares or Requires", "move them to a child"},
		{isQueued, "InQueue", "put its activities or a child into the queue"},
	} {
		if c.holds {
			v.mistake(signals[0].At, "signal %v has StartsRun, but its workflow has %s; %s", signals[0], c.problem, c.remedy)
		}
	}
}
