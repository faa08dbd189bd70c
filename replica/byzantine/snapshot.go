package byzantine

import (
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/pieces"
)

const (
	// stateBytesMax bounds a snapshot in pieces. No signature covers its size, so a liar can send
	// this much to a node that is behind, before the digest exposes it.
	stateBytesMax = 1 << 30
	// pausedBytesPerSecond sets the pause after a snapshot. A peer asks at each heartbeat, and would
	// otherwise keep this node busy.
	pausedBytesPerSecond = 80 << 20
)

// snapshotHead is a snapshot without its state, and the seals that lead to its epoch. A receiver
// keeps it during the transfer, so wantsSnapshot has to bound each field.
type snapshotHead struct {
	Epoch               uint64
	Seals               []Seal
	Checkpoint, Commits certificate
	Index               uint64
	Numbers             map[replica.ID]uint64
}

func (s snapshot) head(epoch uint64, seals []Seal) snapshotHead {
	return snapshotHead{epoch, seals, s.Checkpoint, s.Commits, s.Image.Index, s.Image.Numbers}
}

// sendSnapshot sends the stable snapshot, with the seals that lead to its epoch, unless one is on
// its way. It reports whether the snapshot has left in one message.
func (l *Log) sendSnapshot(to replica.ID, seals []Seal) (whole bool) {
	p, state := l.peers[to], l.stable.Image.State
	if p.pause > 0 || l.pieces.Sending(to) {
		return false
	}
	pause := time.Duration(len(state)) * time.Second / pausedBytesPerSecond
	p.pause = int(pause / l.config.Heartbeat)

	m := message{Seals: seals, Snapshot: new(l.stable), Epoch: l.epoch.Number}
	if l.pieces.Fits(m, state) {
		l.tell(to, m)
		return true
	}
	head := l.stable.head(l.epoch.Number, seals)
	l.pieces.Send(to, pieces.Name{Term: head.Epoch, Index: head.Checkpoint.slot()}, head, state)
	return false
}

// wantsSnapshot reports whether signatures prove that this node is behind a snapshot. So a liar
// cannot fill the memory of a node that is up to date.
func (l *Log) wantsSnapshot(from replica.ID, head snapshotHead, size uint64) bool {
	bounded := size <= stateBytesMax && len(head.Seals) <= SealsMax && len(head.Numbers) <= len(l.nodes)
	if !l.epoch.has(from) || !bounded {
		return false
	}

	behindInEpoch := head.Epoch == l.epoch.Number && l.epoch.has(l.self) && l.ending == nil && head.Checkpoint.slot() > l.last.slot()
	behindAnEpoch := len(head.Seals) > 0 && !l.removed()
	if !behindInEpoch && !behindAnEpoch {
		return false
	}

	// A liar could pad any seal or certificate that is not checked, including the seals of
	// past epochs. So a node that has moved on refuses them, and its next status gets a new offer.
	future, sealed := l.after(head.Seals)
	return sealed && future.certifies(head.Checkpoint, checkpoint) && future.certifies(head.Commits, commit)
}

// receivePieces treats the pieces of a snapshot as if they had come in one message.
func (l *Log) receivePieces(from replica.ID, head snapshotHead, state []byte) {
	whole := snapshot{head.Checkpoint, head.Commits, image{head.Index, head.Numbers, state}}
	l.receive(from, message{Seals: head.Seals, Snapshot: &whole, Epoch: head.Epoch})
}
