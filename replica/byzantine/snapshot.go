package byzantine

import (
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/pieces"
)

const (
	// stateBytesMax bounds a snapshot in pieces. No signature covers its size, so a liar can send
	// this much to a node that is behind, before the digest exposes it.
	stateBytesMax = 1 << 30
	// heartbeatBytes is the share of one heartbeat in the pause after a snapshot: 80 MiB a second
	// by default. A peer asks at each heartbeat, and would otherwise keep this node busy.
	heartbeatBytes = 4 << 20
)

// sendSnapshot sends the stable snapshot, with the seals that lead to its epoch, unless one is on
// its way. It reports whether the snapshot has left in one message.
func (l *Log) sendSnapshot(to replica.ID, seals []Seal) (whole bool) {
	p, state := l.peers[to], l.stable.Image.State
	if p.pause > 0 || l.pieces.Sending(to) {
		return false
	}
	p.pause = len(state) / heartbeatBytes

	m := message{Seals: seals, Snapshot: new(l.stable), Epoch: l.epoch.Number}
	if l.pieces.Fits(m, state) {
		l.tell(to, m)
		return true
	}
	m.Snapshot.Image.State = nil
	l.pieces.Send(to, pieces.Name{Term: m.Epoch, Index: m.Snapshot.Checkpoint.slot()}, m, state)
	return false
}

// wantsSnapshot reports whether signatures prove that this node is behind a snapshot. So a liar
// cannot fill the memory of a node that is up to date.
func (l *Log) wantsSnapshot(from replica.ID, head message, size uint64) bool {
	if !l.epoch.has(from) || head.Snapshot == nil || size > stateBytesMax || len(head.Seals) > SealsMax {
		return false
	}
	if len(head.Seals) > 0 {
		seals := sealsAfter(head.Seals, l.epoch.Number)
		_, sealed := l.after(seals)
		return len(seals) > 0 && sealed && !l.removed()
	}

	c := head.Snapshot.Checkpoint
	inEpoch := head.Epoch == l.epoch.Number && l.epoch.has(l.self) && l.ending == nil
	return inEpoch && c.slot() > l.last.slot() && l.certifies(c, checkpoint)
}

// receivePieces treats the pieces of a snapshot as if they had come in one message.
func (l *Log) receivePieces(from replica.ID, head message, state []byte) {
	whole := *head.Snapshot
	whole.Image.State = state
	l.receive(from, message{Seals: head.Seals, Snapshot: &whole, Epoch: head.Epoch})
}
