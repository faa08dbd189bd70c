package watch

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

const (
	// BeatEvery is the time between two beats.
	BeatEvery = 300 * time.Millisecond
	// Lease is the time after the start of a successful beat in which a node may answer
	// without asking whether it still owns its groups.
	Lease = time.Second
	// Gone is the time without a beat after which a node without a session is dead. A clock
	// that is a quarter faster than the node's own measures the lease as 1.25 s.
	Gone = 1250 * time.Millisecond
	// Permits is the time after the start of a successful beat in which a node may run attempts with permits.
	// The next owner begins after that beat, and keeps the permits for two seconds.
	Permits = 1500 * time.Millisecond
	// Silent is the time without a beat after which a node is dead although the database
	// still has its session: the machine or the network failed.
	Silent = 5 * time.Second
	// SilentBusy takes its place for a node that has reported WordBusy. Its work would overwhelm the next owner, too.
	SilentBusy = 30 * time.Second
	// gapMax is the longest time between two beats of this node for which it has seen all
	// beats of others.
	gapMax = time.Second
)

// WordBusy is in host.Node.Report while the node's own goroutines may delay its beats.
const WordBusy = "busy"

// Watch remembers the beats of other nodes. The zero value has seen none.
type Watch struct {
	last time.Duration // of the last observation
	seen map[host.NodeID]beat
}

// beat is the last one that was seen of a node.
type beat struct {
	number  uint64
	at      time.Duration // when it was new
	changed bool          // it changed since this node's beats are whole
}

// Observe takes the directory that a beat of this node returned. It returns the nodes that
// are dead.
func (w *Watch) Observe(now time.Duration, d *host.Directory, self host.NodeID) (dead []host.Node) {
	whole := w.seen != nil && now-w.last <= gapMax || invariant.Mutated(invariant.CountOutage)
	before := w.seen
	w.last, w.seen = now, make(map[host.NodeID]beat, len(d.Nodes))
	for _, node := range d.Nodes {
		b, known := before[node.ID]
		switch {
		case !known || !whole:
			b = beat{number: node.Beat, at: now}
		case b.number != node.Beat:
			b = beat{number: node.Beat, at: now, changed: true}
		}
		w.seen[node.ID] = b
		if node.ID != self && now-b.at > patience(&node, b) {
			dead = append(dead, node)
		}
	}
	return dead
}

// Miss notes that a beat of this node has failed. The database may have ended all sessions,
// however soon it is back, and other nodes may need longer to connect.
func (w *Watch) Miss() {
	if !invariant.Mutated(invariant.CountOutage) {
		w.seen = nil
	}
}

// patience returns the time without a beat after which a node is dead. The lack of a session
// counts only for a node that has lived since this node's beats are whole: when the database
// restarts, all sessions are gone.
func patience(node *host.Node, b beat) time.Duration {
	if !node.Connected && b.changed {
		return Gone
	}
	if node.Connected && slices.Contains(strings.Fields(node.Report), WordBusy) {
		return SilentBusy
	}
	return Silent
}
