package byzantine

import (
	"slices"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// patienceMin is a leader's heartbeats for a request: time to repeat each phase.
	patienceMin = 8
	// doublingsMax bounds the growth of that time, by default to 25.6 s.
	doublingsMax = 6
)

// viewChange is the state of the change to the current view:
//
//  1. Each node sends the leader a report with its lock, and votes in no earlier view again.
//  2. The leader sends the reports of a quorum to all.
//  3. A quorum signs the highest of their locks. This opening goes with each proposal.
//
// A decided batch was the lock of a quorum, which shares a node with the quorum of the reports.
// This node is honest or has a Counter, so it reports this lock or a later one. The opening thus
// names this batch or a later slot, and no other batch for the slot is justified again.
type viewChange struct {
	own       *handover
	handovers []handover // at the leader
	opening   certificate
}

// lock returns the last proposal for which this node has said commit.
func (l *Log) lock() proposal {
	if l.counter != nil {
		return l.promises.Accepted
	}
	return l.promises.Prepared
}

func (l *Log) report() statement {
	return statement{Kind: report, At: Position{View: l.View()}, Lock: l.lock().at()}
}

func (l *Log) opened() bool { return l.Leader() == l.self && l.change.opening.view() == l.View() }

// tick suspects the leader if any node's request is overdue. The node still votes in the view
// until f+1 suspect it, so a lone suspicion costs nothing.
func (l *Log) tick() {
	l.ticker.Set(l.config.Heartbeat)
	l.pieces.Tick()
	longest := 0
	for _, id := range l.senders {
		p := l.peers[id]
		if _, waits := p.pending[p.next]; waits {
			p.waited++
		}
		p.pause = max(p.pause-1, 0)
		p.helped, longest = false, max(longest, p.waited)
	}
	if failed := l.View() - min(l.View(), l.last.view()); l.ordering() && longest > patienceMin<<min(failed, doublingsMax) {
		l.say(statement{Kind: suspect, At: Position{View: l.View() + 1}})
	}
	if !l.removed() {
		l.broadcast(message{Status: &status{l.promises.View, l.stable.Checkpoint, l.last.slot(), l.opened()}})
	}
}

func (l *Log) enter(view certificate) {
	l.promises.View, l.change = view, viewChange{}
	l.promiseStore.Replace(l.promises)
	for _, id := range l.senders {
		l.peers[id].waited = 0
	}
	l.context.Note("enters %s, which %v leads", viewText(l.View()), l.Leader())
	l.say(l.report())
}

func (l *Log) receiveHandover(h handover) bool {
	c := &l.change
	known := slices.ContainsFunc(c.handovers, func(other handover) bool { return other.Report.Node == h.Report.Node })
	if known || h.Report.Statement.At.View != l.View() || l.Leader() != l.self || len(c.handovers) == l.quorum {
		return true
	}
	if !l.validHandover(h, l.View()) {
		return false
	}
	if c.handovers = append(c.handovers, h); len(c.handovers) == l.quorum {
		l.broadcast(message{NewView: c.handovers})
	}
	return true
}

func (l *Log) receiveNewView(from replica.ID, handovers []handover) bool {
	if handovers[0].Report.Statement.At.View != l.View() {
		return true
	}
	if from != l.Leader() || !l.validNewView(handovers, l.View()) {
		return false
	}
	lock := highestLock(handovers)
	l.learn(lock.Previous) // so far perhaps only liars had these commits
	v := l.sign(statement{Kind: open, At: Position{l.View(), lock.at().Slot}, Digest: lock.Votes.Statement.Digest})
	l.tell(from, message{Vote: &v})
	return true
}

// highestLock returns, of the locks for the highest slot, that of the highest view.
func highestLock(handovers []handover) (highest proposal) {
	for _, h := range handovers {
		if a, b := h.Lock.at(), highest.at(); a.Slot > b.Slot || a.Slot == b.Slot && a.View > b.View {
			highest = h.Lock
		}
	}
	return highest
}
