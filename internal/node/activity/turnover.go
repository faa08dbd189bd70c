package activity

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/courier"
)

// This file keeps the requests that wait for another application from filling the slots of new ones
// (docs/design/calls-between-applications.md#slots-and-retries). It only ends contexts. The function of the attempt reports
// what has happened to its request.

// turnoverEvery is the time between two looks at a line with more attempts than slots.
const turnoverEvery = 50 * time.Millisecond

// turnover is the part of a line for attempts with msg.TaskRun.Yields.
type turnover struct {
	overflow  *line // has the attempts of the same activity that need no slot; nil until the first
	isWatched bool  // a look is due
}

// lineKey names a line of a pool.
type lineKey struct {
	activity   string
	isOverflow bool
}

// overflowOf returns the line beside another one that has no limit.
func (p *Pool) overflowOf(l *line) *line {
	if l.overflow == nil {
		l.overflow = p.newLine(l.stats.Name, 0, l.remote)
		p.lines[lineKey{activity: l.stats.Name, isOverflow: true}] = l.overflow
	}
	return l.overflow
}

// lacking returns the number of waiting attempts for which a line has no slot.
func (l *line) lacking() int {
	if l.limit == 0 {
		return 0
	}
	return max(l.running.Len()+l.waiting.Len()-l.limit, 0)
}

// watchSlots looks at a line after a time, if it lacks slots. The caller holds the lock.
func (p *Pool) watchSlots(l *line, after time.Duration) {
	if l.isWatched || l.lacking() == 0 {
		return
	}

	l.isWatched = true
	time.AfterFunc(after, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		l.isWatched = false
		p.turnOver(l)
		p.watchSlots(l, turnoverEvery)
	})
}

// turnOver ends the attempts that have had a wanted slot for long enough, and those that have waited as long for one.
func (p *Pool) turnOver(l *line) {
	oldBefore := p.elapsed() - msg.RemoteSlotTime

	heirs := l.heirs(l.endOld(oldBefore))
	for _, a := range heirs {
		l.waiting.Remove(&a.link)
	}

	for a := l.waiting.First(); l.lacking() > 0 && a != nil && a.run.Yields && a.pacedAt <= oldBefore; a = l.waiting.First() {
		l.waiting.Remove(&a.link)
		a.ctx.cancel()
		a.line = p.overflowOf(l)
		a.line.waiting.Push(&a.link, a, a.run)
		p.listReady(a.line)
	}

	for _, a := range slices.Backward(heirs) {
		l.waiting.Return(&a.link, a, a.run)
	}
	p.listReady(l)
	p.wake()
}

// heirs returns the waiting attempts that get a number of freed slots.
//
// In the order of arrival, a request among thousands that get no answer would leave unsent with them. So the keys of the
// other application take turns, those with fewer slots first. If all keys differ, the newest requests are the best guess.
func (l *line) heirs(slots int) []*attempt {
	if slots == 0 {
		return nil
	}

	taken := map[msg.Ref]int{}
	for a := range l.running.All() {
		taken[a.remoteTarget()]++
	}

	waiting := slices.Collect(l.waiting.Plain())
	slices.Reverse(waiting)
	ahead := make(map[*attempt]int, len(waiting))
	for _, a := range waiting {
		ahead[a] = taken[a.remoteTarget()]
		taken[a.remoteTarget()]++
	}
	slices.SortStableFunc(waiting, func(a, b *attempt) int { return cmp.Compare(ahead[a], ahead[b]) })
	return waiting[:min(slots, len(waiting))]
}

// remoteTarget returns the target of the attempt's request. The caller holds the lock.
func (a *attempt) remoteTarget() msg.Ref {
	if a.target == nil {
		a.target = new(courier.TargetOf(a.run.Task.Input.Body))
	}
	return *a.target
}

// endOld ends the contexts of the attempts that began before a time, as far as others lack slots. It returns their number.
func (l *line) endOld(before time.Duration) (ended int) {
	lacking := l.lacking()
	for a := range l.running.All() {
		if lacking == 0 || a.pacedAt > before {
			break
		}
		if !a.run.Yields {
			continue
		}

		// One that was ended at an earlier look is about to free its slot.
		lacking--
		if !a.hasYielded {
			a.hasYielded = true
			a.ctx.cancel()
			ended++
		}
	}
	return ended
}
