package kafka

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

const (
	// sourcePrefix begins the group of a source.
	sourcePrefix = "holdfast-"
	// copyEvery is the pause between two copies of a position, unless Config.CheckEvery is shorter.
	copyEvery = 3 * time.Second
	// copyAgain is the age at which an unchanged position is copied again. Kafka forgets it after days.
	copyAgain = time.Hour
)

// monitor copies the position of a source to a group, for the tools that show lag. It reports no failure:
// the source works without the copy, and may lack the ACL for it.
type monitor struct {
	stop func()

	mu   sync.Mutex
	next []uint64
}

func (c *conn) startMonitor(source, topic string) *monitor {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	m := &monitor{stop: func() { cancel(); running.Wait() }}
	running.Go(func() {
		var copied []uint64
		var at time.Time
		for retry.Sleep(ctx, min(copyEvery, c.config.CheckEvery)) {
			m.mu.Lock()
			next := slices.Clone(m.next)
			m.mu.Unlock()
			if len(next) > 0 && (!slices.Equal(next, copied) || time.Since(at) > copyAgain) && c.commit(ctx, sourcePrefix+source, topic, next) {
				copied, at = next, time.Now()
			}
		}
	})
	return m
}

// confirm takes a position that is durable.
func (m *monitor) confirm(next []uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.next = append(m.next[:0], next...)
}

// commit reports whether it has stored the offsets of a group.
func (c *conn) commit(ctx context.Context, group, topic string, next []uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var offsets kadm.Offsets
	for p, offset := range next {
		offsets.AddOffset(topic, int32(p), int64(offset), -1)
	}
	return kadm.NewClient(c.kgo).CommitAllOffsets(ctx, group, offsets) == nil
}
