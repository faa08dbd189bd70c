package raft

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

// Goal: invariant 8, and that it keeps no new group from beginning.

// empty erases the disks of nodes that are down.
func (w *world) empty(ids ...replica.ID) {
	eraser := replica.NewSystem(func(c *replica.Context, _ func(struct{})) struct{} {
		replica.NewStore(c.In("log"), func(record) {}).Replace()
		return struct{}{}
	}, func(struct{}, func(*list)) {})
	for _, id := range ids {
		w.sim.Replace(id, eraser)
	}
	w.restart(ids...)
	w.run(2 * time.Second) // for the sync, and for the last messages to the lost disks
	w.crash(ids...)
	for _, id := range ids {
		w.sim.Replace(id, w.system())
	}
}

// keepers returns the nodes that had an entry when they last ran.
func (w *world) keepers() []replica.ID {
	return slices.DeleteFunc(slices.Clone(w.ids), func(id replica.ID) bool { return !w.lists[id].log.hasEntries() })
}

func (w *world) shuffled() []replica.ID {
	ids := slices.Clone(w.ids)
	w.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}

// A majority loses its disks, between the group's first entry and many snapshots. Then nodes come and go.
func TestEmptyNodesNeverReplaceAGroupWithAnEntry(t *testing.T) {
	for seed := range seeds(30, 300) {
		w := newWorld(t, seed, options{nodes: 3 + int(seed%3), loss: 0.1 * float64(seed%2), wary: true})
		w.await("an entry", func() bool { return len(w.keepers()) > 0 })
		keeper := w.keepers()[0]
		w.run(2 * time.Millisecond) // its sync
		if seed%4 > 1 {
			w.work(w.upTo(2 * time.Second))
		}

		w.crash(w.ids...)
		others := slices.DeleteFunc(w.shuffled(), func(id replica.ID) bool { return id == keeper })
		majority := len(w.ids)/2 + 1
		emptied := others[:majority+w.random.IntN(len(others)-majority+1)]
		w.empty(emptied...)

		for range 6 {
			ids := w.shuffled()
			down := w.random.IntN(len(ids) - majority + 1)
			w.crash(ids[:down]...)
			w.restart(ids[down:]...)
			w.work(w.upTo(time.Second))
			for _, id := range emptied {
				if l, runs := w.sim.Root(id).(*list); runs && l.log.HasHistory() {
					t.Fatalf("seed %d: %v has voted or has an entry, after %v have lost their disks", seed, id, emptied)
				}
			}
		}
	}
}

// Nodes crash just after votes and first entries, when some of those are not durable yet.
func TestNewNodesAlwaysBeginAGroupWithOneName(t *testing.T) {
	for seed := range seeds(60, 600) {
		w := newWorld(t, seed, options{nodes: 1 + int(seed%5), loss: 0.1 * float64(seed%2), sync: 10 * time.Millisecond, wary: true})
		progress := func() (sum uint64) {
			for _, l := range w.lists {
				sum += l.log.storage.ballot.Term + l.log.storage.last()
			}
			return sum
		}
		for range 1 + w.random.IntN(6) {
			before, end := progress(), w.sim.Now()+2*time.Second
			w.await("a step of an election", func() bool { return progress() > before || w.sim.Now() > end })
			w.run(w.upTo(30 * time.Millisecond))
			victims := w.shuffled()[:1+w.random.IntN(len(w.ids))]
			w.crash(victims...)
			w.run(w.upTo(time.Second))
			w.restart(victims...)
			w.run(0)
		}

		w.converge(w.ids...)
		for id, l := range w.lists {
			if got, want := l.log.group(), w.lists[1].log.group(); got != want || got == 0 {
				t.Fatalf("seed %d: %v has the group %d, and n1 has %d; want one name", seed, id, got, want)
			}
		}
	}
}

// Only the first leader has an entry, so it must lead again. Its voters have moved to a later term, in which they have no vote.
func TestVotersOfTheFirstLeaderElectItAgainInALaterTerm(t *testing.T) {
	w := newWorld(t, 1, options{nodes: 3, wary: true})
	w.sim.Drop = func(_ replica.ID, m replica.Message) bool {
		kind := m.Value.(message).Kind
		return kind == raftpb.MsgApp || kind == raftpb.MsgHeartbeat
	}
	w.await("an entry", func() bool { return len(w.keepers()) > 0 })
	w.run(20 * time.Millisecond)
	first := w.keepers()[0]
	w.crash(first)

	for _, id := range w.ids {
		w.sim.Ask(id, func(l *list) {
			l.log.receive(first, message{Kind: raftpb.MsgPreVoteResp, Term: 9, Reject: true})
		})
	}
	w.run(20 * time.Millisecond)
	w.crash(w.ids...)
	w.sim.Drop = nil
	w.restart(w.ids...)
	w.converge(w.ids...)
}

func TestWaitingNodesNameTheirReason(t *testing.T) {
	initial := map[replica.ID]string{2: "other"}
	w := newWorld(t, 1, options{nodes: 4, wary: true, initial: initial})
	w.crash(4)
	w.run(5 * time.Second)
	for id, want := range map[replica.ID]string{
		1: "all of [n1 n2 n3 n4] run and are new; n2 begins with other data; n4 has not agreed",
		2: "; n1 begins with other data; n3 begins with other data; n4 has not agreed",
	} {
		if s := w.lists[id].log.Status(); s.Term != 1 || !strings.HasSuffix(s.Waiting, want) {
			t.Errorf("%v waits in term %d with %q, want no election and %q", id, s.Term, s.Waiting, want)
		}
	}

	w.crash(2)
	clear(initial)
	w.restart(2, 4)
	w.converge(w.ids...)
	if waiting := w.lists[1].log.Status().Waiting; waiting != "" {
		t.Errorf("a node with entries waits: %s", waiting)
	}
}

func TestWaryNodesKeepOrderUnderAllFaults(t *testing.T) {
	faults := replica.Faults{Loss: 0.1, Repetition: 0.1, Reordering: 0.1, Crashes: 6, PowerLosses: 1, Cuts: 4, Skew: 0.5}
	for seed := range seeds(6, 100) {
		w := newWorld(t, seed, options{nodes: 3 + int(seed%3), faults: faults, sync: 10 * time.Millisecond, wary: true})
		w.work(5 * time.Second)
		w.converge(w.ids...)
	}
}

// earlierMessage is a message as release 0.9.0 reads and writes it.
type earlierMessage struct {
	Kind                         raftpb.MessageType
	Term, LogTerm, Index, Commit uint64
	Entries                      []entry
	Reject                       bool
	RejectHint                   uint64
	Context                      []byte
	Snapshot                     *snapshot
}

func TestEarlierReleaseSkipsTheOriginAndTheGroup(t *testing.T) {
	encoded, err := codec.Encode(message{Kind: raftpb.MsgPreVote, Term: 2, Group: 3, Origin: &origin{Voters: []replica.ID{1}}})
	if err != nil {
		t.Fatal(err)
	}
	var got earlierMessage
	if err := codec.Decode(encoded, &got); err != nil || got.Kind != raftpb.MsgPreVote || got.Term != 2 {
		t.Errorf("got %+v, %v; want the pre-vote", got, err)
	}
}
