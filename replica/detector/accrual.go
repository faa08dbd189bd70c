package detector

import (
	"math"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// intervalsMax is the size of the sample: enough for a deviation, and soon renewed.
const intervalsMax = 64

// NewAccrual returns a detector that suspects a node whose Phi exceeds a threshold, such as 8
// (Hayashibara and others, "The φ accrual failure detector", 2004). It is quick on a steady
// network and patient on an unsteady one. It reads the clock, so it cannot be explored.
func NewAccrual(c *replica.Context, period time.Duration, threshold float64, changed func(Change)) *Detector {
	c.Check(threshold > 0, "the threshold is %v: want a positive number, such as 8", threshold)
	d := NewHeartbeat(c, period, changed)
	d.threshold = threshold
	for _, id := range c.Nodes() {
		d.peers[id].arrivals.last = c.Now()
	}
	return d
}

// Phi returns φ, where 10^-φ is the chance that a node which is up stays silent for as long as
// this one has. It takes the intervals between heartbeats as normally distributed.
func (d *Detector) Phi(id replica.ID) float64 {
	d.context.Check(d.threshold > 0 && d.peers[id] != nil, "no φ for %v: it needs NewAccrual, and one of the nodes", id)
	if id == d.context.Self() {
		return 0
	}
	a := &d.peers[id].arrivals
	mean, deviation := a.estimate(d.period.Seconds())
	silence := (d.context.Now() - a.last).Seconds()
	return -math.Log10(math.Erfc((silence-mean)/(deviation*math.Sqrt2)) / 2)
}

type arrivals struct {
	begun     bool
	last      time.Duration
	intervals []float64 // seconds
}

// add notes a heartbeat. The time that a node was down says nothing about the network.
func (a *arrivals) add(now time.Duration, stayedUp bool) {
	if a.begun && stayedUp {
		a.intervals = append(a.intervals[max(len(a.intervals)+1-intervalsMax, 0):], (now - a.last).Seconds())
	}
	a.begun, a.last = true, now
}

// estimate counts the period as one more interval. The deviation is at least a quarter of it, or
// the first small delay on a steady network would cause a suspicion.
func (a *arrivals) estimate(period float64) (mean, deviation float64) {
	count, sum, squares := float64(len(a.intervals)+1), period, period*period
	for _, interval := range a.intervals {
		sum, squares = sum+interval, squares+interval*interval
	}
	mean = sum / count
	return mean, math.Sqrt(max(squares/count-mean*mean, period*period/16))
}
