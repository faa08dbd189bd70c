//go:build integration

package large

import (
	"bytes"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/byzantine"
	"github.com/holdfast-io/holdfast/replica/gossip"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
	"github.com/holdfast-io/holdfast/replica/vr"
)

// machine has a state that is large from the first entry on.
type machine struct {
	state    []byte
	applied  atomic.Int64
	restored atomic.Bool
	begun    atomic.Bool // a raft log has applied its first entry
}

func (m *machine) apply(uint64, []byte) { m.applied.Add(1) }
func (m *machine) snapshot() []byte     { return m.state }
func (m *machine) restore(state []byte) { m.restored.Store(bytes.Equal(state, m.state)) }

// mayKeepAllEntries reports whether a late node could still catch up from this node's log, without a state.
func (m *machine) mayKeepAllEntries() bool {
	return m.applied.Load() < entriesMin && !m.restored.Load()
}

// blob is a value for package gossip, in which the longer of two wins.
type blob struct{ data []byte }

func (b *blob) Bytes() []byte { return b.data }

func (b *blob) Merge(other *blob) {
	if len(other.data) > len(b.data) {
		b.data = other.data
	}
}

func (b *blob) UnmarshalBinary(data []byte) error {
	b.data = data
	return nil
}

const (
	// entriesMin takes each log beyond the entries that it keeps.
	entriesMin = 12
	// entryBytes overflows the queue for the late node, which could otherwise catch up from it.
	entryBytes = 60 << 10
)

var components = map[string]func(*replica.Context, *machine) (propose func([]byte) bool){
	"raft": func(c *replica.Context, m *machine) func([]byte) bool {
		changed := func(s raft.Status) { m.begun.Store(s.Applied > 1) }
		return raft.New(c, raft.Config{Apply: m.apply, Snapshot: m.snapshot, Restore: m.restore, Changed: changed, SnapshotEntries: 5}).Propose
	},
	"vr": func(c *replica.Context, m *machine) func([]byte) bool {
		return vr.New(c, vr.Config{Apply: m.apply, Snapshot: m.snapshot, Restore: m.restore, SnapshotEntries: 5}).Propose
	},
	"byzantine": func(c *replica.Context, m *machine) func([]byte) bool {
		return byzantine.NewLog(c, byzantineConfig(c, m)).Propose
	},
	"trusted": func(c *replica.Context, m *machine) func([]byte) bool {
		config := byzantineConfig(c, m)
		return byzantine.NewTrusted(c, byzantine.NewStoredCounter(c.In("counter"), config.Keys), config).Propose
	},
	"gossip": func(c *replica.Context, m *machine) func([]byte) bool {
		g := gossip.New(c, 200*time.Millisecond, func(b *blob) { m.restore(b.data) })
		return func([]byte) bool {
			m.applied.Add(1)
			g.Update(func(b *blob) *blob {
				b.data = m.state
				return new(blob)
			})
			return true
		}
	},
}

func byzantineConfig(c *replica.Context, m *machine) byzantine.Config {
	return byzantine.Config{
		Keys: byzantine.SimulatedKeys(c.Self()), Apply: m.apply, Snapshot: m.snapshot, Restore: m.restore, CheckpointSlots: 5,
	}
}

func TestNodeThatIsBehindGetsAStateAboveAMessage(t *testing.T) {
	fulltest.Drill(t)
	state := bytes.Repeat([]byte("7 bytes"), 10_000_000)
	for _, name := range fulltest.Sample(t, 2, slices.Sorted(maps.Keys(components))) {
		open := components[name]
		t.Run(name, func(t *testing.T) {
			count := replica.ID(3)
			if name == "byzantine" {
				count = 4
			}
			dirs, peers := map[replica.ID]string{}, map[replica.ID]string{}
			for id := range count {
				dirs[id+1], peers[id+1] = t.TempDir(), livetest.FreeAddress(t)
			}
			var nodes []*live.Node[[]byte]
			start := func(id replica.ID) *machine {
				m := &machine{state: state}
				system := replica.NewSystem(func(c *replica.Context, _ func(struct{})) func([]byte) bool { return open(c, m) },
					func(propose func([]byte) bool, data []byte) { propose(data) })
				config := live.Config{Self: id, Peers: peers, Dir: dirs[id], Logger: slog.New(slog.DiscardHandler)}
				node, err := live.Start(system, config, func(struct{}) {})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = node.Close() }) // await has reported its error
				nodes = append(nodes, node)
				return m
			}
			await := func(what string, holds func() bool) {
				livetest.Eventually(t, what, func() bool {
					for _, node := range nodes {
						if err := node.Err(); err != nil {
							t.Fatal(err)
						}
					}
					return holds()
				})
			}
			var early []*machine
			for id := count - 1; id > 0; id-- {
				early = append(early, start(id))
			}
			if name == "raft" { // its first election needs all nodes
				all := append(slices.Clone(early), start(count))
				await("the first entry", func() bool { return !slices.ContainsFunc(all, func(m *machine) bool { return !m.begun.Load() }) })
				_ = nodes[count-1].Close() // await has reported its error
				nodes = nodes[:count-1]
			}
			await("several snapshots", func() bool {
				time.Sleep(50 * time.Millisecond) // lets each entry have its own slot
				nodes[len(nodes)-1].TryAsk(make([]byte, entryBytes))
				return early[len(early)-1].applied.Load() >= entriesMin
			})
			await("as many at each early node", func() bool { return !slices.ContainsFunc(early, (*machine).mayKeepAllEntries) })

			late := start(count)

			await("the state at the late node", late.restored.Load)
		})
	}
}
