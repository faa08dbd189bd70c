package raft

import (
	"time"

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
