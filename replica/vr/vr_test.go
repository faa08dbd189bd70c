package vr

// The tests run this log and raft with the same seeds. So both get the same proposals, crashes
// and cuts at the same times, and the same fate for the n-th message between two nodes.

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/raft"
	"github.com/holdfast-io/holdfast/replica/sim"
)

var _ = fulltest.Spacious()

// inPieces names this log with all snapshots in pieces of one byte.
const inPieces = "vr in pieces"

type log interface {
	Propose([]byte) bool
	Leader() replica.ID
}

// applied is the state of a node. An entry is the time of its proposal.
type applied struct {
	Count        int
	Entry, Chain time.Duration
}

type world = sim.World[time.Duration, applied]

func system(name string) replica.System[time.Duration, applied] { return systemWith(name, 20) }

func systemWith(name string, snapshotEntries int) replica.System[time.Duration, applied] {
	return replica.NewSystem(func(c *replica.Context, deliver func(applied)) log {
		var a applied
		apply := func(_ uint64, data []byte) {
			entry := time.Duration(binary.BigEndian.Uint64(data))
			a = applied{a.Count + 1, entry, a.Chain*31 + entry}
			deliver(a)
		}
		snapshot := func() []byte { b, _ := codec.Encode(a); return b }
		restore := func(b []byte) { c.Check(codec.Decode(b, &a) == nil, "invalid snapshot") }
		if name == "raft" {
			return raft.New(c, raft.Config{Apply: apply, Snapshot: snapshot, Restore: restore, SnapshotEntries: snapshotEntries})
		}
		l := New(c, Config{Apply: apply, Snapshot: snapshot, Restore: restore, SnapshotEntries: snapshotEntries})
		if name == inPieces {
			l.pieces.MessageBytesMax, l.pieces.PieceBytes = 0, 1
		}
		return l
	}, func(l log, entry time.Duration) { l.Propose(binary.BigEndian.AppendUint64(nil, uint64(entry))) })
}

// load proposes at one node after the other, and checks that all apply the same entries.
func load(w *world) (states map[int]applied) {
	states, turn := map[int]applied{}, 0
	w.Every(20*time.Millisecond, func() {
		turn++
		w.Ask(replica.ID(turn%len(w.History().Up)+1), w.Now())
	})
	w.OnDeliver = func(id replica.ID, a applied) {
		if first, ok := states[a.Count]; ok && first != a {
			w.Fail(fmt.Errorf("%v has %v, another node had %v", id, a, first))
		}
		states[a.Count] = a
	}
	return states
}

// current reports whether each node that is up has applied a proposal from after a time.
func current(h replica.History[applied], since time.Duration) bool {
	for i, list := range h.Delivered {
		if h.Up[i] && (len(list) == 0 || list[len(list)-1].Entry <= since) {
			return false
		}
	}
	return true
}

func TestBothLogsKeepOneOrderOnTheSameSchedules(t *testing.T) {
	for _, config := range []sim.Config{
		{Nodes: 1, Faults: replica.Faults{Crashes: 5}},
		{Nodes: 3, Faults: replica.Faults{Crashes: 8, PowerLosses: 2, Loss: 0.1, Repetition: 0.1, Reordering: 0.1, Skew: 0.2}},
		{Nodes: 3, Sync: 20 * time.Millisecond, Faults: replica.Faults{Crashes: 8, Cuts: 8, Loss: 0.2}},
		{Nodes: 5, Faults: replica.Faults{Stops: 2, Crashes: 4, Cuts: 4, Loss: 0.1, Reordering: 0.1}},
	} {
		for _, name := range []string{"vr", "raft", inPieces} {
			entries, messages := 0, 0
			s := sim.Scenario[time.Duration, applied]{Config: config, System: system(name), Calm: 3 * time.Second}
			s.Prepare = func(w *world) {
				states := load(w)
				w.Drop = func(replica.ID, replica.Message) bool { messages++; return false }
				w.Check = func(h replica.History[applied]) error {
					if !h.Quiet {
						return nil
					}
					if entries += len(states); !current(h, w.Now()-500*time.Millisecond) {
						return fmt.Errorf("a node is behind after the calm")
					}
					return nil
				}
			}
			if err := s.Search(fulltest.Count(4, 30)); err != nil {
				t.Errorf("%s, %+v: %v", name, config, err)
			}
			t.Logf("%-4s %d nodes: %6d entries, %4.1f messages each", name, config.Nodes, entries, float64(messages)/float64(entries))
		}
	}
}

func TestBothLogsFailOverWithinASecond(t *testing.T) {
	for _, name := range []string{"vr", "raft"} {
		var times []time.Duration
		for seed := range fulltest.Count(10, 100) {
			w := sim.New(system(name), sim.Config{Seed: uint64(seed)})
			load(w)
			crash := time.Second + time.Duration(seed)*time.Millisecond
			w.After(crash, func() { w.Crash(w.Root(1).(log).Leader()) })
			if err := w.RunUntil(crash+time.Second, func() bool { return current(w.History(), crash) }); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			times = append(times, (w.Now() - crash).Round(time.Millisecond))
		}
		slices.Sort(times)
		t.Logf("%-4s failover: median %v, longest %v", name, times[len(times)/2], slices.Max(times))
	}
}

func TestNodeThatWasCutOffCausesNoViewChange(t *testing.T) {
	w := sim.New(system("vr"), sim.Config{})
	load(w)
	w.After(3*time.Second, w.Cut(3))
	if err := w.Run(4 * time.Second); err != nil || !current(w.History(), 3*time.Second) || w.Root(3).(*Log).view != 1 {
		t.Errorf("got view %d, %v, want all entries in view 1", w.Root(3).(*Log).view, err)
	}
}
