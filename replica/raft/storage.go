package raft

import (
	"math"

	etcd "go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/internal/shared"
)

// firstIndex is the index of the snapshot with which the first voters begin. It has no state.
const firstIndex = 1

// ballot is the library's hard state. The stored Commit may be too small.
type ballot struct{ Term, Vote, Commit uint64 }

// record is one write. Its entries replace those with the same and higher indexes.
type record struct {
	Starts   uint64
	Ballot   ballot
	Entries  []entry
	Snapshot *snapshot // only in the first record
	Group    groupName
}

// summary is a record with a snapshot, which replaces earlier records that say the same.
type summary record

var _ shared.Summary = summary{}

// IsSummary implements shared.Summary.
func (summary) IsSummary() {}

// storage keeps the log on the disk, and in memory for the library.
type storage struct {
	store     *replica.Store[record]
	summarize func(...summary) // is store.Replace, for the other type
	memory    *etcd.MemoryStorage
	starts    uint64 // of this node, with the current one
	ballot    ballot
	voted     bool // in any term; a node without entries has all its records, which show it
	group     groupName

	isLean     bool
	snapshot   snapshot // the stored one; in a lean log without its state
	stateBytes int      // of that snapshot

	intervalStart uint64 // index from which entries count for the next snapshot
	intervalBytes int

	// These serve the check of the bound on applied entries.
	longestInterval int // in entries
	backlog         int // entries before the last interval that are kept for a member
}

// open reads the disk. If it is empty, the log begins with a snapshot and a name.
func (s *storage) open(c *replica.Context, first snapshot, drawName func(membership) groupName) {
	s.memory = etcd.NewMemoryStorage()
	s.store = replica.NewStore(c, func(r record) {
		s.starts, s.group = r.Starts, r.Group
		s.setBallot(r.Ballot)
		if r.Snapshot != nil {
			s.load(*r.Snapshot)
			r.Entries = detached(r.Entries)
		}
		must(s.memory.Append(libraryEntries(r.Entries)))
	})
	s.summarize = (*replica.Store[summary])(s.store).Replace
	if s.starts++; s.starts == 1 {
		s.ballot = ballot{Term: first.Term, Commit: first.Index}
		s.group = drawName(first.Membership)
		s.install(first)
	} else {
		s.append(nil)
	}
	b := s.ballot
	must(s.memory.SetHardState(&raftpb.HardState{Term: &b.Term, Vote: &b.Vote, Commit: &b.Commit}))
}

func (s *storage) setBallot(b ballot) {
	s.ballot = b
	s.voted = s.voted || b.Vote != 0
}

// append writes entries and the ballot.
func (s *storage) append(entries []*raftpb.Entry) {
	must(s.memory.Append(entries))
	s.store.Append(record{Starts: s.starts, Ballot: s.ballot, Entries: entriesOf(entries), Group: s.group})
}

// load replaces all entries in memory with a snapshot.
func (s *storage) load(from snapshot) {
	s.snapshot, s.stateBytes = from, len(from.State)
	s.intervalStart, s.intervalBytes = from.Index, 0
	must(s.memory.ApplySnapshot(from.toLibrary()))
}

// install replaces all entries with a snapshot.
func (s *storage) install(from snapshot) {
	s.load(from)
	s.store.Replace(s.whole())
	s.release()
}

// urgency is true if a snapshot must be durable with the other writes of its step.
type urgency bool

const (
	atOnce     urgency = true
	eventually urgency = false
)

// compact stores a snapshot of this node.
func (s *storage) compact(own snapshot, when urgency) {
	if own.Index <= s.snapshot.Index {
		return
	}
	_, err := s.memory.CreateSnapshot(own.Index, own.toLibrary().Metadata.ConfState, nil)
	must(err)
	s.snapshot, s.stateBytes = own, len(own.State)

	// A log that is not lean may remove the files that its earlier snapshot names.
	if when == eventually && s.isLean {
		s.summarize(summary(s.whole()))
	} else {
		s.store.Replace(s.whole())
	}
	s.release()
}

// whole returns the record that replaces all others: the snapshot and the entries after it.
func (s *storage) whole() record {
	return record{Starts: s.starts, Ballot: s.ballot, Snapshot: new(s.snapshot), Entries: s.after(s.snapshot.Index), Group: s.group}
}

// release frees the state of the stored snapshot, unless members get it.
func (s *storage) release() {
	if s.isLean {
		s.snapshot.State = nil
	}
}

// after returns the entries after an index.
func (s *storage) after(index uint64) []entry {
	if index == s.last() {
		return nil
	}
	entries, err := s.memory.Entries(index+1, s.last()+1, math.MaxUint64)
	must(err)
	return entriesOf(entries)
}

// bytesAfter returns about the memory of the entries after an index.
func (s *storage) bytesAfter(index uint64) (size int) {
	if index == s.last() {
		return 0
	}
	entries, err := s.memory.Entries(index+1, s.last()+1, math.MaxUint64)
	must(err)
	for _, e := range entries {
		size += entryCostBytes + len(e.Data)
	}
	return size
}

func (s *storage) first() uint64 {
	index, _ := s.memory.FirstIndex() // never fails
	return index
}

func (s *storage) last() uint64 {
	index, _ := s.memory.LastIndex() // never fails
	return index
}
