package raft

import (
	"bytes"
	"encoding/binary"

	etcd "go.etcd.io/raft/v3"
)

// reads are the waiting reads. One round at a time asks the leader for its commit index, which a
// majority confirms. Reads that begin during a round share the next one.
type reads struct {
	next, current []func()
	rounds        uint64
	name          []byte // of the current round
	index         uint64 // answer to the current round; 0: none yet
}

func (r *reads) count() int { return len(r.next) + len(r.current) }

// Read calls ready when this node has applied all entries that were committed before the call. A
// read of the state in ready is linearizable. Read writes nothing, works on every member, and waits
// as long as there is no majority. It reports false if too many reads wait.
func (l *Log) Read(ready func()) bool {
	if l.reads.count() == waitingMax {
		return false
	}
	if l.reads.count() == 0 {
		l.batchTimer.Set(0)
	}
	l.reads.next = append(l.reads.next, ready)
	return true
}

// beginRound begins a round if reads wait and none is in progress.
func (l *Log) beginRound() {
	r := &l.reads
	if len(r.current) > 0 || len(r.next) == 0 {
		return
	}
	r.rounds++
	// The name has the number of the start, because an answer may arrive after a restart.
	r.name = binary.AppendUvarint(binary.AppendUvarint(nil, l.storage.starts), r.rounds)
	r.current, r.next, r.index = r.next, nil, 0
	l.askLeader()
}

// askLeader sends the question of a round without an answer. A new leader must commit an entry
// first: the library does not wait for that if it is the only voter, and would answer with the
// stored commit index.
func (l *Log) askLeader() {
	if r := &l.reads; len(r.current) > 0 && r.index == 0 && (l.leader != l.context.Self() || l.leading()) {
		l.node.ReadIndex(r.name)
	}
}

// endRound ends the round if its index is known and applied.
func (l *Log) endRound(answers []etcd.ReadState) {
	r := &l.reads
	for _, a := range answers {
		if r.index == 0 && bytes.Equal(a.RequestCtx, r.name) {
			r.index = a.Index
		}
	}
	if len(r.current) == 0 || r.index == 0 || r.index > l.applied {
		return
	}
	ended := r.current
	r.current = nil
	for _, ready := range ended {
		ready()
	}
	l.beginRound()
}
