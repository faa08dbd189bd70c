package raft

// A log without Config.Accept is lean. Its state is all in its snapshots, so it can encode one whenever a member
// needs it, and keeps neither the stored snapshot nor old entries in memory.

import (
	"slices"
	"time"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/holdfast-io/holdfast/replica"
)

const (
	// recentBytes is the least size of the applied entries in memory, and half of the most. After a change of the
	// leader, they serve the members that are a little behind.
	recentBytes = 4 << 20
	// offerTicks is the time for which a leader keeps a snapshot that is not on its way: 1 s by default. The library
	// asks for it after each heartbeat while a member needs it.
	offerTicks = 20
	// encodingBytes is the size of a snapshot for which a leader asks for a second of patience. A state of many small
	// values encodes about four times as fast on a busy machine.
	encodingBytes = 10 << 20
	// noticeTicks is the time before a long encoding. The heartbeats of the first tick announce it.
	noticeTicks = 2
)

// lean holds what a lean log knows about its memory.
type lean struct {
	recentBytes int    // only tests change it
	mark        uint64 // the next trim drops the entries up to this index
	markBytes   int    // of the applied entries after it

	offer     *snapshot // that members get; nil if none has needed one lately
	ticksLeft int       // of the offer
	inPieces  bool      // the offer has a name at another node

	wanted     bool // the library has asked for an offer in vain
	pauseTicks int  // that the heartbeats announce for its encoding
	noticeLeft int  // ticks until that encoding
}

// libraryStorage is the storage as the library sees it.
type libraryStorage struct {
	*etcd.MemoryStorage
	log *Log
}

// Snapshot implements etcd.Storage. It cannot encode the state, because the library may call it in the middle of
// Config.Apply or of a change of members. The library asks again with its next message for that member.
func (s libraryStorage) Snapshot() (*raftpb.Snapshot, error) {
	l := s.log
	if !l.storage.isLean {
		return s.MemoryStorage.Snapshot()
	}
	if l.lean.offer == nil {
		l.lean.wanted = true
		return nil, etcd.ErrSnapshotTemporarilyUnavailable
	}
	l.lean.ticksLeft = offerTicks
	return l.lean.offer.toLibrary(), nil
}

// makeOffer encodes a snapshot if the library has asked for one. The library must have no messages left, because
// it has to know the index of each snapshot that leaves. Otherwise the member would get a second one.
func (l *Log) makeOffer() {
	if l.lean.wanted && l.leader == l.context.Self() {
		if !l.announcePause() {
			return
		}
		l.lean.offer = new(l.snapshotNow())
		l.lean.ticksLeft, l.lean.inPieces = offerTicks, false
	}
	l.lean.wanted, l.lean.pauseTicks = false, 0
}

// announcePause asks the followers to wait for the encoding of an offer, and reports whether it may begin. Otherwise
// they would elect a leader that stands still for the same member, and so on without end.
func (l *Log) announcePause() bool {
	if l.lean.pauseTicks == 0 {
		size := l.storage.stateBytes + l.storage.intervalBytes
		l.lean.pauseTicks = l.patienceTicks(time.Second / encodingBytes * time.Duration(size))
		l.lean.noticeLeft = noticeTicks
	}
	return l.lean.pauseTicks == 0 || l.lean.noticeLeft == 0
}

// offered returns the snapshot that members get, or nil.
func (l *Log) offered() *snapshot {
	if l.storage.isLean {
		return l.lean.offer
	}
	return &l.storage.snapshot
}

// tickOffer counts down the notice of an offer, and frees one that no member has needed for a while.
func (l *Log) tickOffer() {
	l.lean.noticeLeft = max(l.lean.noticeLeft-1, 0)

	offer := l.lean.offer
	if offer == nil || slices.ContainsFunc(l.membership.Members, l.awaitsSnapshot) {
		return
	}
	if l.lean.ticksLeft--; l.lean.ticksLeft > 0 {
		return
	}

	// A second snapshot with this term and index could have other bytes, and a receiver would mix their pieces.
	isBehind := func(p Progress) bool { return p.Stored < offer.Index }
	mayRecur := l.applied == offer.Index && slices.ContainsFunc(l.Status().Members, isBehind)
	if !l.lean.inPieces || !mayRecur {
		l.lean.offer = nil
	}
}

func (l *Log) awaitsSnapshot(m Member) bool {
	p := l.peers[m.ID]
	return p.inPieces || p.snapshotLeft > 0
}

// trimIfDue counts an applied entry, and drops those from memory that are neither recent nor needed.
func (l *Log) trimIfDue(e *raftpb.Entry) {
	l.lean.markBytes += entryCostBytes + len(e.Data)
	if !l.storage.isLean || l.lean.markBytes < l.lean.recentBytes {
		return
	}
	l.drop(l.keepLacking(l.lean.mark))
	l.lean.mark, l.lean.markBytes = l.applied, 0
}

// keepLacking lowers the index up to which a leader drops entries, for the members that lack some. One that
// lacks more than an interval is served as well by a snapshot, and is probably down.
func (l *Log) keepLacking(drop uint64) uint64 {
	if l.leader != l.context.Self() {
		return drop
	}
	if offer := l.lean.offer; offer != nil {
		drop = min(drop, offer.Index)
	}

	_, bytesMax := l.interval()
	l.node.WithProgress(func(id uint64, _ etcd.ProgressType, progress tracker.Progress) {
		has := max(progress.Match, progress.PendingSnapshot)
		if p := l.peers[replica.ID(id)]; p != nil && p.catchUp != nil {
			drop = min(drop, max(has, p.catchUp.index)) // keepBacklogs has its bound
		} else if has < drop && has+1 >= l.storage.first() && l.storage.bytesAfter(has) <= bytesMax {
			drop = has
		}
	})
	return drop
}

// drop removes the entries up to an index from memory, and an offer that they would have continued.
func (l *Log) drop(index uint64) {
	if index >= l.storage.first() {
		must(l.storage.memory.Compact(index))
	}
	if offer := l.lean.offer; offer != nil && offer.Index < index {
		l.lean.offer = nil
	}
}
