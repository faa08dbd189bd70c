package engine

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// earlySignals makes dead letters of the signals whose run does not start (docs/design/messages.md#signals-without-a-run).
// Until then they wait in the inbox of the ID, under the limits of any inbox.
//
// Invariants:
//
//  1. While a due signal is in the inbox of a workflow without a header, a timer is armed, or the inbox is not queued yet.
//  2. A signal expires Limits.SignalRetention after the latest of three times: its arrival, the end of its delay, and
//     owned.dated. Earlier releases do not write Record.Dated, so their signals get the whole time after an upgrade.
//  3. An expiry deletes no dead letter.
type earlySignals struct {
	p *Partition
	i *instance
}

// isSignal reports whether a message is a signal for the workflow of the instance.
func (i *instance) isSignal(m *msg.Message) bool {
	if !i.kind.isWorkflow() {
		return false
	}
	h := i.kind.handlers[m.Handler]
	return h != nil && h.Mode == msg.ModeSignal
}

// expiry returns the time at which a signal becomes a dead letter.
func (e earlySignals) expiry(a *accepted) msg.Time {
	since := max(a.since, a.message.NotBefore, cmp.Or(e.i.owned.dated, e.p.now))
	return e.p.expiry.Gaps.After(since, e.p.config.Limits.SignalRetention)
}

// first returns the signal that expires first among the first lookMax that are due, or nil.
func (e earlySignals) first() (first *accepted) {
	count := 0
	for a := range e.i.owned.inbox.All() {
		if a.message.NotBefore > e.p.now || !e.i.isSignal(a.message) {
			continue
		}
		if first == nil || e.expiry(a) < e.expiry(first) {
			first = a
		}
		count++
		if count == lookMax {
			break
		}
	}
	return first
}

// watch arms or disarms the timer after the header or the inbox has changed.
func (e earlySignals) watch() {
	switch o := e.i.owned; {
	case o == nil:
	case o.workflow != nil || o.inbox.Len() == 0:
		e.p.timers.Disarm(o.expiry)
		o.expiry = nil
	case o.expiry == nil && e.i.kind.isWorkflow():
		if a := e.first(); a != nil && o.dated == 0 {
			o.expiry = e.p.timers.Arm(atOnce, e.fire)
		} else if a != nil {
			o.expiry = e.p.timers.Arm(e.expiry(a), e.fire)
		}
	}
}

// fire dates the inbox, or ends one signal, because its dead letter has the whole message.
func (e earlySignals) fire(p *Partition) {
	i := e.i
	i.owned.expiry = nil
	switch a := e.first(); {
	case a == nil || i.workflow() != nil:
	case i.owned.dated == 0:
		r := p.recordOf(i)
		r.Dated = true
		p.commit(r)
	case e.expiry(a) > p.now:
	default:
		_ = items(e).endMessage(a, msg.NotFound("no run of %s has started within %v after the signal: start it, and redeliver the signal",
			i.ref, p.config.Limits.SignalRetention)) // without a run, no signal is being processed
	}
	e.watch()
}
