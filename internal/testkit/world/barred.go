package world

import (
	"errors"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// barring is the part of a node for fault.Barred, as after a change of the database's password: open
// connections work, and new ones fail.
type barring struct {
	barredUntil time.Duration
	barredLate  bool                     // openings fail after they have acquired the log group, not before
	neglected   map[uint16]time.Duration // when the node found that no staying node runs a log group
	crashes     int                      // of the world, at the last look
}

// barredMax bounds the time for which a node is barred. It is far above member.LastResort.
const barredMax = time.Minute

var errBarred = errors.New("the node gets no new connection to the database")

// mayBar lets fault.Barred happen.
func (n *node) mayBar() {
	if w := n.world; !n.isBarred() && w.faults.Happen(fault.Barred) {
		length := w.faults.Time(barredMax)
		n.barredUntil, n.barredLate = w.clock+length, length%2 == 0
		n.line("cannot open log groups for %v", length)
	}
}

func (n *node) isBarred() bool { return !n.world.calm && n.world.clock < n.barredUntil }

// measureNeglect notes in Result.Neglect the longest time for which no staying node ran a log group,
// although this one could have. The time begins anew at each end of a process.
func (n *node) measureNeglect() {
	w := n.world
	if n.neglected == nil || n.isBarred() || n.left > 0 || n.crashes != w.result.Crashes {
		n.neglected, n.crashes = map[uint16]time.Duration{}, w.result.Crashes
	}
	for number := range uint16(len(n.open)) {
		if since, known := n.neglected[number]; w.isRunByStayingNode(number) {
			delete(n.neglected, number)
		} else if known {
			w.result.Neglect = max(w.result.Neglect, w.clock-since)
		} else {
			n.neglected[number] = w.clock
		}
	}
}

func (w *World) isRunByStayingNode(number uint16) bool {
	for p := range w.processes {
		if p.node.open[number] != nil && p.node.left == 0 {
			return true
		}
	}
	return false
}
