//go:build integration

package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	survey "github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a purge does not end while an outbox has an earlier message. Method: a receiver that the test holds.

// countedStore counts its purges.
type countedStore struct {
	rows.Store
	purges *atomic.Int32
}

func (countedStore) Compact(context.Context, func() error) (_, _ int64, _ error) { return 0, 0, nil }

func (s countedStore) Purge(_ context.Context, publish func() error, _ func(int, int)) (_, _ int64, _ error) {
	s.purges.Add(1)
	return 0, 0, publish()
}

func TestPurgeRewritesOnceMoreAfterALateAcknowledgement(t *testing.T) {
	fulltest.Slow(t, "waits for an acknowledgement in real time")
	r, purges, gate := newClusterRig(t), new(atomic.Int32), make(chan struct{})
	open := sync.OnceFunc(func() { close(gate) })
	defer open()
	m := r.join(func(c *node.ClusterConfig) {
		c.Limits.AcceptAfter = time.Hour
		c.Rows = node.Rows{Budget: node.NewBudget(1<<30, false), Open: func(f host.Files, m host.Manifest, e msg.Epoch) (rows.Store, error) {
			store, err := openLocked(f, m, e)
			return countedStore{store, purges}, err
		}}
	})
	var keys [clusterGroups]string
	for n := range 100 {
		keys[msg.PartitionOf(msg.Ref{Kind: "cell", Key: fmt.Sprint(n)}, "", rigPartitions)%clusterGroups] = fmt.Sprint(n)
	}
	r.script.hook("do", func(_ context.Context, turn *msg.Turn) {
		if turn.Message.Target.Key == keys[1] {
			<-gate
		}
	})
	r.do(m, keys[0], order{Send: map[string]string{keys[1]: "secret"}})
	compact := func(name string) *msg.Error {
		return m.Door().Do(t.Context(), &msg.Request{Operation: msg.OperationCompact, Survey: &msg.Survey{Name: name}, Wait: true}).Err
	}
	for _, name := range []string{"", survey.CompactResume} {
		if err := compact(name); err == nil || !strings.Contains(err.Error(), "not acknowledged") {
			t.Fatalf("got %v, want an unfinished compaction", err)
		}
	}
	open()
	livetest.Eventually(t, "the compaction ends", func() bool { return compact(survey.CompactResume) == nil })
	if got := purges.Load(); got != 2 {
		t.Errorf("got %d rewrites, want 2", got)
	}
}
