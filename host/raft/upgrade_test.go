package raft

import (
	"errors"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/replica"
)

// Goal: invariant 9, and no newer leader while an older voter can lead. Method: as for formats.

func TestSnapshotCarriesTheRaiseThatItReplaces(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2)
		r.lead()
		r.start(3)
		r.append(3)
		r.settle()
		r.host.replica.AskFormats(r.Context(), msg.ReaderRows)
		r.must(r.replicas[3].copy.flush())
		r.kill(3)
		r.must(host.Raise(r.Context(), r.host, msg.ReaderRows))
		for range 1500 { // entries without a frame, which would carry the format
			r.must(r.host.acquire(r.Context()))
		}
		r.kill(1, 2) // a leader that lives would keep messages for it
		r.start(1, 2)
		r.lead()
		r.start(3)
		r.await("the snapshot", func() (applied bool) {
			r.must(r.replicas[3].do(r.Context(), func(m *machine) error { applied = uint64(m.state.Epoch) == r.host.epoch.Load(); return nil }))
			return applied
		})
		r.wantStoredReader("3", 3)
	})
}

// mayServe makes a replica the leader, and reports whether AwaitUpgrade lets it stay that.
func (r *rig) mayServe(id replica.ID) bool {
	r.Helper()
	r.settle()
	time.Sleep(5 * time.Second) // all have connected
	r.must(r.replicas[r.leader()].do(r.Context(), func(m *machine) error { m.log.HandOverTo(id); return nil }))
	h, err := r.replicas[id].Lead(r.Context())
	r.must(err)
	defer h.Close()
	return h.AwaitUpgrade(r.Context(), func(error) {}) == nil
}

func TestOlderVoterLeadsUntilANewerOneHasWritten(t *testing.T) {
	simulate(t, func(r *rig) {
		for id := range replica.ID(3) {
			r.startOlder(id + 1)
		}
		r.lead()
		r.append(3)
		r.must(r.host.Close())
		for _, id := range []replica.ID{1, 2} {
			r.kill(id)
			r.start(id)
			if r.mayServe(id) || r.leader() <= id {
				r.Fatalf("with %d upgraded replicas, one of them leads", id)
			}
		}
		r.kill(3)
		if !r.mayServe(1) {
			r.Fatal("the upgraded majority does not serve alone")
		}
		r.lead()
		r.append(50) // a snapshot replaces the entry of the epoch
		r.kill(1, 2)
		r.start(1, 2)
		r.startOlder(3)
		if !r.mayServe(2) {
			r.Error("the older replica is asked to lead, but cannot read the log")
		}
	})
}

func TestLeaderWritesAgainAfterAFailedHandOver(t *testing.T) {
	simulate(t, func(r *rig) {
		r.start(1, 2)
		r.lead()
		r.host.replica.handOver(r.Context(), 3)
		defer time.AfterFunc(time.Minute, func() { r.host.end(errors.New("the entry was lost")) }).Stop()
		r.append(1)
	})
}
