package server

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/node/leader"
)

// damageCheckEvery is the time after which a replica learns that its node has found a damaged file.
const damageCheckEvery = 250 * time.Millisecond

// reportDamage disqualifies a leader whose stored state is damaged, because the others have copies of their own.
// It returns at the latest when ctx ends.
func (n *replicaNode) reportDamage(ctx context.Context, t *leader.Term) {
	for retry.Sleep(ctx, damageCheckEvery) {
		if err := t.Ready(); errors.Is(err, host.ErrCorrupt) {
			n.replica.Disqualify(new(replicaBackend).explain(err))
			return
		}
	}
}

func registerReplicaMetrics(registry prometheus.Registerer, r *raft.Replica) {
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_replica_leader", Help: "ID of the replica that leads; 0 if this one knows none.",
	}, func() float64 {
		id, _ := r.Leader()
		return float64(id)
	}))
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "holdfast_replica_unfit", Help: "1 while this replica could not lead, for a full disk, a damaged file or a missing key, otherwise 0.",
	}, func() float64 {
		if r.Unfit() != nil {
			return 1
		}
		return 0
	}))
}
