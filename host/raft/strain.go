package raft

import (
	"errors"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/base/strain"
)

// keepAnnouncing tells the others when the work of this process delays the leader. An election would only move that work.
func (r *Replica) keepAnnouncing() {
	announce := func(delay time.Duration) {
		_ = r.node.Ask(r.context, func(m *machine) { m.log.ExpectDelay(delay) }) // it fails only when the replica stops
	}
	for {
		v, err := r.await(r.context, func(v *view) bool { return v.leading })
		if err != nil {
			return
		}
		strain.Watch(v.context, announce)
		announce(0)
	}
}

// goneEvery is about the silence after which followers forget a leader that has announced nothing.
const goneEvery = 250 * time.Millisecond

// keepDoubting ends the wait for a slow leader at whose address nothing listens any more.
func (r *Replica) keepDoubting() {
	for retry.Sleep(r.context, goneEvery) {
		if leader := r.view.Load().leader; errors.Is(r.node.Statistics().Peers[leader], syscall.ECONNREFUSED) {
			_ = r.node.Ask(r.context, func(m *machine) { m.log.NoteGone(leader) }) // it fails only when the replica stops
		}
	}
}
