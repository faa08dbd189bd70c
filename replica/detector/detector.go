// Package detector finds nodes that are down, and elects a leader among the others.
//
// Assumes: from some time on, heartbeats between nodes that are up arrive with a bounded delay.
//
// Guarantees:
//
//  1. A node that stays down is suspected for good, at most 65 periods after its last heartbeat.
//  2. In the end NewHeartbeat suspects no node whose heartbeats are less than 64 periods apart.
//     NewAccrual suspects no node whose heartbeats are as regular as its last 64.
//  3. Once the suspicions are right, all nodes that are up have the same leader, which is up.
//     Before that there may be several: a leader is a hint, not a lock.
//
// Bounds: 64 intervals for each peer; one record.
package detector

import (
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// periodsMin is the first timeout. It tolerates one lost heartbeat.
	periodsMin = 3
	// periodsMax is the longest timeout, so that a bad day cannot slow detection without limit.
	periodsMax = 64
)

// Change says that a node is now suspected, or no longer. At the start none is.
type Change struct {
	Node      replica.ID
	Suspected bool
}

type heartbeat struct{ Restarts uint64 }

// Detector sends a heartbeat in each period, and suspects silent nodes.
type Detector struct {
	context   *replica.Context
	link      *replica.Link[heartbeat]
	timer     *replica.Timer
	changed   func(Change)
	ticked    func()
	period    time.Duration
	threshold float64 // of φ; 0 selects timeouts
	peers     map[replica.ID]*peer
}

type peer struct {
	restarts        uint64
	suspected       bool
	silent, timeout int // periods
	arrivals        arrivals
}

// NewHeartbeat returns a detector with a timeout of three periods. Each wrong suspicion adds a
// period to the timeout for that node.
func NewHeartbeat(c *replica.Context, period time.Duration, changed func(Change)) *Detector {
	c.Check(period > 0, "the period is %v: want a positive time", period)
	d := &Detector{context: c, changed: changed, ticked: func() {}, period: period, peers: map[replica.ID]*peer{}}
	for _, id := range c.Nodes() {
		p := &peer{timeout: periodsMin}
		d.peers[id] = p
		c.Bound("intervals", intervalsMax, func() int { return len(p.arrivals.intervals) })
	}
	self := d.peers[c.Self()]
	store := replica.NewStore(c, func(restarts uint64) { self.restarts = restarts + 1 })
	store.Replace(self.restarts)
	d.link, d.timer = replica.NewLink(c, d.receive), replica.NewTimer(c, d.tick)
	d.timer.Set(0)
	return d
}

// Suspects reports whether a node is suspected. All that are not among the nodes are.
func (d *Detector) Suspects(id replica.ID) bool { return d.peers[id] == nil || d.peers[id].suspected }

func (d *Detector) tick() {
	d.timer.Set(d.period)
	for _, id := range d.context.Nodes() {
		if p := d.peers[id]; id != d.context.Self() {
			d.link.Send(id, heartbeat{d.peers[d.context.Self()].restarts})
			if p.silent = min(p.silent, periodsMax) + 1; !p.suspected && d.overdue(id) {
				p.suspected = true
				d.changed(Change{id, true})
			}
		}
	}
	d.ticked()
}

func (d *Detector) overdue(id replica.ID) bool {
	p := d.peers[id]
	if d.threshold > 0 {
		return p.silent > periodsMax || d.Phi(id) > d.threshold
	}
	return p.silent > p.timeout
}

func (d *Detector) receive(from replica.ID, h heartbeat) {
	p := d.peers[from]
	if p == nil || h.Restarts < p.restarts {
		return
	}
	stayedUp := h.Restarts == p.restarts
	if p.restarts, p.silent = h.Restarts, 0; d.threshold > 0 {
		p.arrivals.add(d.context.Now(), stayedUp)
	}
	if !p.suspected {
		return
	}
	if p.suspected = false; stayedUp {
		p.timeout = min(p.timeout+1, periodsMax)
	}
	d.changed(Change{from, false})
}
