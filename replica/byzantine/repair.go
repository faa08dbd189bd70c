package byzantine

import "github.com/holdfast-io/holdfast/replica"

// overdueHeartbeats is the age at which a request is passed on: at least one whole heartbeat.
const overdueHeartbeats = 2

// receiveStatus sends a peer the messages that it may lack. It does so once in a heartbeat, which
// bounds the traffic that a liar can cause.
func (l *Log) receiveStatus(from replica.ID, s status) bool {
	if s.View.view() > l.View() {
		if !l.certifies(s.View, suspect) {
			return false
		}
		l.enter(s.View)
	}
	if s.Stable.slot() > l.stable.Checkpoint.slot() {
		if !l.certifies(s.Stable, checkpoint) {
			return false
		}
		l.stabilise(s.Stable)
	}
	p := l.peers[from]
	p.serves = p.serves || s.Slot >= l.epoch.Slot
	if !p.helped && from != l.self {
		p.helped = true
		l.repeatLog(from, s)
		l.repeatViewChange(from, s)
		l.repeatVotes(from, s)
	}
	return true
}

func (l *Log) repeatLog(to replica.ID, s status) {
	// The decisions are of no use to a peer that still waits for the snapshot before them.
	canFollow := s.Slot >= l.stable.Checkpoint.slot() || l.sendSnapshot(to, nil)
	for _, d := range l.decisions {
		if canFollow && d.Commits.slot() > s.Slot {
			l.tell(to, message{Decision: new(d)})
		}
	}
	if overdue := l.batch(overdueHeartbeats); len(overdue) > 0 {
		l.tell(to, message{Requests: overdue})
	}
}

func (l *Log) repeatViewChange(to replica.ID, s status) {
	c := l.change
	if c.own != nil && to == l.Leader() && !s.Opened {
		l.tell(to, message{Handover: c.own})
	}
	if len(c.handovers) == l.quorum && (!l.opened() || l.last.slot()+1 < c.opening.slot()) {
		l.tell(to, message{NewView: c.handovers})
	}
}

// repeatVotes also passes the proposal on, which exposes a leader that has made two.
func (l *Log) repeatVotes(to replica.ID, s status) {
	if l.offered.at().Slot > max(s.Slot, l.last.slot()) {
		l.tell(to, message{Proposal: new(l.offered)})
	}
	repeat := func(k kind, after uint64) {
		if v := l.peers[l.self].votes[k]; v.Statement.At.Slot > after {
			l.tell(to, message{Vote: new(v)})
		}
	}
	repeat(prepare, s.Slot)
	repeat(commit, s.Slot)
	repeat(checkpoint, s.Stable.slot())
	for _, k := range []kind{approve, seal} {
		if v, ok := l.peers[l.self].votes[k]; ok {
			l.tell(to, message{Vote: new(v)})
		}
	}
}
