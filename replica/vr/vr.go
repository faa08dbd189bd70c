// Package vr is a replicated log by viewstamped replication (Liskov and Cowling, "Viewstamped
// Replication Revisited", 2012). Its methods are those of package raft, with which the tests
// compare it. It has no elections and no randomness: the number of a view names its leader.
//
// Assumes: a fixed set of nodes that crash but do not lie; links that lose, repeat and reorder.
//
// Guarantees:
//
//  1. All nodes apply the same entry at each index.
//  2. An applied entry is on the disks of a majority, so it survives a crash of all nodes.
//  3. Proposals are applied while a majority is up and can change the view within six heartbeats.
//
// Bounds: 4,096 entries and 8 MiB that are not committed; Config.SnapshotEntries and 16 MiB
// that are applied.
//
// It differs from the paper in three ways. A disk replaces the recovery protocol. A node leaves
// a view only when a majority suspects the leader, so a node that is cut off disturbs no other.
// And a node keeps its old entries until it has all of the new view: section 5.2 of the paper
// drops them first, which can lose a committed entry.
package vr

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/pieces"
)

const (
	// windowEntries and windowBytes bound the entries that are not committed.
	windowEntries = 4096
	windowBytes   = 8 << 20
	// snapshotBytes bounds the applied entries, so that all entries fit in one message.
	snapshotBytes = 16 << 20
)

// Config configures a Log. Apply, Snapshot and Restore are required. New may call Restore.
type Config struct {
	// Apply receives the committed entries, from index 1 on without gaps. After a start it
	// continues after the last snapshot. It must not change the data.
	Apply func(index uint64, data []byte)
	// Snapshot returns the result of all applied entries. The log keeps the bytes. If they
	// exceed a message of package live, they travel in pieces.
	Snapshot func() []byte
	// Restore continues from the result of Snapshot on any node. It must not change the bytes.
	Restore func(state []byte)

	// Heartbeat is the pause between two messages of an idle leader; default 50 ms.
	Heartbeat time.Duration
	// SnapshotEntries is the number of entries between two snapshots; default 65,536.
	SnapshotEntries int
}

// Log is one node's part of the log.
type Log struct {
	context *replica.Context
	config  Config
	link    *replica.Link[message]
	pieces  *pieces.Link[message]
	store   *replica.Store[record]
	state
	views

	applied      uint64
	appliedBytes int // since the snapshot

	batch      [][]byte // proposals that wait for batchTimer
	batchBytes int
	batchTimer *replica.Timer
}

// New returns the log of a node.
func New(c *replica.Context, config Config) *Log {
	c.Check(config.Apply != nil && config.Snapshot != nil && config.Restore != nil, "vr.Config needs Apply, Snapshot and Restore")
	config.Heartbeat = cmp.Or(config.Heartbeat, 50*time.Millisecond)
	config.SnapshotEntries = cmp.Or(config.SnapshotEntries, 1<<16)
	l := &Log{context: c, config: config}
	l.link = replica.NewLink(c, l.receive)
	l.pieces = pieces.New(c, pieces.Config[message]{Wants: l.wantsSnapshot, Receive: l.receiveSnapshot})
	l.store = replica.NewStore(c, l.fold)
	l.batchTimer = replica.NewTimer(c.In("batch"), l.submit)
	c.Bound("proposals", windowEntries, func() int { return len(l.batch) })
	c.Bound("entries that are not committed", windowEntries, func() int { return int(l.last() - l.commit) })
	c.Bound("applied entries", config.SnapshotEntries, func() int { return int(l.applied - l.snapshot.Index) })
	l.restore()
	l.startViews()
	return l
}

// Leader returns the leader, which the paper calls the primary, or 0 during a view change.
func (l *Log) Leader() replica.ID {
	if l.normal < l.view {
		return 0
	}
	return l.primary()
}

// Propose asks the leader for an entry of at most 8 MiB, and reports false if there is no leader
// or no room. The data must not change afterwards. As in package raft, a proposal may be lost,
// and that of a follower may be applied twice.
func (l *Log) Propose(data []byte) bool {
	l.context.Check(len(data) <= windowBytes, "a proposal has %d bytes, want at most %d", len(data), windowBytes)
	if l.Leader() == 0 || len(l.batch) == windowEntries || l.batchBytes+len(data) > windowBytes {
		return false
	}
	l.batch = append(l.batch, data)
	l.batchBytes += len(data)
	l.batchTimer.Set(0)
	return true
}

func (l *Log) submit() {
	l.link.SendNow(l.primary(), message{Kind: request, View: l.view, Entries: l.batch})
	l.batch, l.batchBytes = nil, 0
}

func (l *Log) leading() bool { return l.Leader() == l.context.Self() }

func (l *Log) receive(from replica.ID, m message) {
	i := slices.Index(l.context.Nodes(), from)
	if i < 0 || m.View < l.view {
		return
	}
	if m.View > l.view {
		l.enter(m.View)
	}
	switch p := &l.peers[i]; m.Kind {
	case request:
		l.order(m.Entries)
	case prepare:
		l.silent = 0
		l.follow(from, m)
	case prepareOK:
		p.stored, p.answers = max(p.stored, m.Index), quorumTicks
		l.advance()
	case startViewChange:
		p.suspects = suspicionTicks
		l.leaveIfSuspected()
	case doViewChange:
		p.report = &m
		l.chooseLog()
	case getState:
		l.sendState(from, m.Index)
	case newState:
		l.takeState(m)
	}
	l.apply()
}

// order adds proposals to the leader's log.
func (l *Log) order(entries [][]byte) {
	open := l.after(l.commit)
	if !l.leading() || len(open)+len(entries) > windowEntries || size(open)+size(entries) > windowBytes {
		l.context.Note("drops %d proposals", len(entries))
		return
	}
	index := l.last()
	l.write(index, entries, nil)
	l.announce(index)
}

// announce sends the entries after an index to all nodes. They do not wait for the leader's
// disk: its own answer does, like any other.
func (l *Log) announce(index uint64) {
	m := message{Kind: prepare, View: l.view, Index: index, Entries: l.after(index), Commit: l.commit}
	for _, id := range l.context.Nodes() {
		l.link.SendNow(id, m)
	}
}

// follow stores and acknowledges the leader's entries, or asks for those before them.
func (l *Log) follow(leader replica.ID, m message) {
	if l.normal < l.view || m.Index > l.last() {
		l.askState(leader)
		return
	}
	l.merge(m)
	l.acknowledge()
}

func (l *Log) acknowledge() {
	l.link.Send(l.primary(), message{Kind: prepareOK, View: l.view, Index: l.last()})
}

// advance commits the entries that a majority has stored in this view.
func (l *Log) advance() {
	for _, p := range l.peers {
		if p.stored > l.commit && l.majority(func(q peer) bool { return q.stored >= p.stored }) {
			l.commit = p.stored
		}
	}
}

func (l *Log) restore() {
	if l.snapshot.Index > l.applied {
		l.applied, l.appliedBytes = l.snapshot.Index, 0
		l.config.Restore(l.snapshot.State)
	}
}

// apply applies the committed entries, and takes a snapshot if one is due.
func (l *Log) apply() {
	l.restore()
	for _, data := range l.after(l.applied)[:l.commit-l.applied] {
		l.applied++
		l.appliedBytes += len(data)
		l.config.Apply(l.applied, data)
	}
	if int(l.applied-l.snapshot.Index) >= l.config.SnapshotEntries || l.appliedBytes >= snapshotBytes {
		l.appliedBytes = 0
		l.write(l.applied, l.after(l.applied), &snapshot{l.applied, l.config.Snapshot()})
	}
}

func size(entries [][]byte) (bytes int) {
	for _, data := range entries {
		bytes += len(data)
	}
	return bytes
}
