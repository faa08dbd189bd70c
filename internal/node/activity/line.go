package activity

import (
	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/fair"
)

// line holds the attempts of one activity, under the pool's lock.
type line struct {
	limit   int  // attempts at once; 0: none
	remote  bool // attempts run in another process
	waiting fair.Line[*attempt]
	running chain.List[*attempt]
	listed  bool // the line is in Pool.ready
	stats   ActivityStats
}

// hasRoom reports whether another attempt may run.
func (l *line) hasRoom() bool { return l.limit == 0 || l.running.Len() < l.limit }

// LacksRoom reports whether the attempt of a task waits because of a limit.
func (p *Pool) LacksRoom(task msg.TaskID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.attempts[task]
	return a != nil && a.state == stateWaiting && (!a.line.hasRoom() || p.running >= p.config.RunningMax)
}

// listReady adds a line to Pool.ready, if it belongs there. The caller holds the
// lock.
func (p *Pool) listReady(l *line) {
	if !l.listed && l.waiting.Len() > 0 && l.hasRoom() {
		l.listed = true
		p.ready = append(p.ready, l)
	}
}

// nextReady moves the next attempt to the running ones and returns it; nil if none
// waits or there is no room. The caller holds the lock.
func (p *Pool) nextReady() *attempt {
	for len(p.ready) > 0 && p.running < p.config.RunningMax {
		l := p.ready[0]
		if p.ready = p.ready[1:]; len(p.ready) == 0 {
			p.ready = p.readyRoom[:0] // mostly, all attempts are of one activity
		}
		l.listed = false
		a := l.waiting.First()
		if a == nil {
			continue // all were interrupted
		}
		l.waiting.Take(&a.link)
		l.running.Push(&a.link.Link, a)
		p.countRunning(l, 1)
		p.listReady(l)
		return a
	}
	return nil
}

// countRunning counts attempts that run in this process.
func (p *Pool) countRunning(l *line, by int) {
	if !l.remote {
		p.running += by
	}
}

// releaseRoom gives the room of an attempt to others. The caller holds the lock.
func (p *Pool) releaseRoom(a *attempt) {
	a.line.running.Remove(&a.link.Link)
	p.countRunning(a.line, -1)
	p.listReady(a.line)
	p.wake()
}
