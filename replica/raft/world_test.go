package raft

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/sim"
)

const snapshotEntries = 16

// leanWorlds makes the logs of all worlds lean, with three to six entries in memory.
var leanWorlds bool

// TestMain runs all tests in each mode.
func TestMain(m *testing.M) {
	for _, leanWorlds = range []bool{false, true} {
		if code := m.Run(); code != 0 {
			fmt.Println("the worlds were lean:", leanWorlds)
			os.Exit(code)
		}
	}
}

// list is a replicated list of words. It compares each one with those of the other nodes in the
// step that applies it, which is stricter than a delivery: that would wait for the disk.
type list struct {
	world    *world
	context  *replica.Context
	log      *Log
	words    []string
	status   Status
	restores int
}

func (w *world) newList(c *replica.Context, _ func(struct{})) *list {
	l := &list{world: w, context: c}
	accept := func(replica.ID, []byte) bool { w.refusals--; return w.refusals < 0 }
	config := Config{
		Apply:    func(_ uint64, data []byte) { l.add(string(data)) },
		Snapshot: func() []byte { return w.pad(strings.Join(l.words, " ")) },
		Restore: func(state []byte) {
			l.words, l.restores = nil, l.restores+1
			for word := range strings.FieldsSeq(l.unpad(state)) {
				l.add(word)
			}
		},
		Changed: func(s Status) { l.status = s },
		Join:    int(c.Self()) == len(c.Nodes())+1, // later nodes forget it

		Wary:            w.wary,
		Initial:         []byte(w.initial[c.Self()]),
		SnapshotEntries: snapshotEntries,
	}
	if !w.lean {
		config.Accept = accept
	}
	l.log = New(c.In("log"), config)
	l.log.config.Accept = accept // a lean leader must survive refusals too
	l.log.lean.recentBytes = 3 * entryCostBytes
	summarize := l.log.storage.summarize
	l.log.storage.summarize = func(records ...summary) {
		if records[0].Snapshot.Index%3 > 0 { // package live has not finished the others when the node crashes
			summarize(records...)
		}
	}
	if w.padding > 0 {
		l.log.pieces.MessageBytesMax, l.log.pieces.PieceBytes = 0, pieceBytes
	}
	w.lists[c.Self()] = l
	return l
}

func (l *list) add(word string) {
	w, at := l.world, len(l.words)
	if l.words = append(l.words, word); at == len(w.order) {
		w.order = append(w.order, word)
	}
	l.context.Check(w.order[at] == word, "word %d is %s, and was %s", at, word, w.order[at])
}

func (l *list) propose() {
	l.world.proposed++
	l.log.Propose(fmt.Append(nil, l.world.proposed))
}

func (l *list) read() {
	known := len(l.world.order)
	l.world.reading++
	l.log.Read(func() {
		l.world.reading--
		l.context.Check(len(l.words) >= known, "a read sees %d words, want at least %d", len(l.words), known)
	})
}

type options struct {
	nodes, joiners int
	loss           float64 // also the share of repeated messages, and of late ones
	sync, delay    time.Duration
	faults         replica.Faults // within 5 s, in place of loss
	padding        int            // bytes that are added to each snapshot, which then travels in pieces
	wary           bool
	lean           bool // in each mode
	initial        map[replica.ID]string
}

type world struct {
	*testing.T
	sim    *sim.World[func(*list), struct{}]
	random *rand.Rand
	ids    []replica.ID
	lists  map[replica.ID]*list // of the last start
	heal   func()

	order    []string // all words that any node has applied
	working  bool
	proposed int
	reading  int // reads without an answer
	refusals int // snapshots that are still to be refused

	wary    bool
	lean    bool
	initial map[replica.ID]string

	padding   int
	snapshots int // taken by all nodes
}

func newWorld(t *testing.T, seed uint64, o options) *world {
	w := &world{T: t, random: rand.New(rand.NewPCG(seed, 1)), lists: map[replica.ID]*list{}, padding: o.padding, wary: o.wary, initial: o.initial}
	w.lean = o.lean || leanWorlds
	config := sim.Config{Seed: seed, Nodes: o.nodes, Sync: o.sync, Delay: o.delay, Faults: cmp.Or(o.faults, replica.Faults{Loss: o.loss, Repetition: o.loss, Reordering: o.loss})}
	if o.loss > 0 {
		config.Storm = time.Hour
	}
	w.sim = sim.New(w.system(), config)
	for i := range o.nodes + o.joiners {
		if w.ids = append(w.ids, replica.ID(i+1)); i >= o.nodes {
			w.sim.Add()
		}
	}
	w.sim.Every(20*time.Millisecond, func() {
		if w.working {
			w.sim.Ask(w.ids[w.random.IntN(len(w.ids))], (*list).propose)
			w.sim.Ask(w.ids[w.random.IntN(len(w.ids))], (*list).read)
		}
	})
	w.run(0)
	return w
}

func (w *world) system() replica.System[func(*list), struct{}] {
	return replica.NewSystem(w.newList, func(l *list, do func(*list)) { do(l) })
}

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.random.Int64N(int64(d))) }

func (w *world) isolate(id replica.ID) { w.heal = w.sim.Cut(id) }

func (w *world) crash(ids ...replica.ID) {
	for _, id := range ids {
		w.sim.Crash(id)
	}
	w.run(0)
}

func (w *world) restart(ids ...replica.ID) {
	for _, id := range ids {
		w.sim.Start(id)
	}
}

func (w *world) run(d time.Duration) {
	w.Helper()
	if err := w.sim.Run(d); err != nil {
		w.Fatal(err)
	}
}

func (w *world) await(what string, holds func() bool) {
	w.Helper()
	if err := w.sim.RunUntil(30*time.Second, holds); err != nil {
		w.Fatalf("wait for %s: %v", what, err)
	}
}

// workUntil proposes and reads at random nodes until a condition holds.
func (w *world) workUntil(what string, holds func() bool) {
	w.Helper()
	w.working = true
	w.await(what, holds)
	w.working = false
}

func (w *world) work(d time.Duration) {
	w.Helper()
	end := w.sim.Now() + d
	w.workUntil("the end of the work", func() bool { return w.sim.Now() >= end })
}

func (w *world) leader() replica.ID {
	w.Helper()
	leads := func(id replica.ID) bool { return w.sim.History().Up[id-1] && w.lists[id].status.Leading }
	w.await("a leader", func() bool { return slices.ContainsFunc(w.ids, leads) })
	return w.ids[slices.IndexFunc(w.ids, leads)]
}

// converge waits until nodes have applied a new word, and all others.
func (w *world) converge(ids ...replica.ID) {
	w.Helper()
	before := len(w.order)
	w.workUntil("a new word", func() bool { return len(w.order) > before })
	w.await("equal lists", func() bool {
		return !slices.ContainsFunc(ids, func(id replica.ID) bool { return len(w.lists[id].words) < len(w.order) })
	})
}

// change repeats a change until a leader has applied it.
func (w *world) change(m Member) {
	w.Helper()
	for range 200 {
		if w.lists[w.leader()].log.membership.role(m.ID) == m.Role {
			return
		}
		w.sim.Ask(w.leader(), func(l *list) { _ = l.log.Change(m) })
		w.work(100 * time.Millisecond)
	}
	w.Fatalf("the change %+v was not applied", m)
}
