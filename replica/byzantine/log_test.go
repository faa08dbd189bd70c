package byzantine

// Both logs run under all faults, with three kinds of liars: twins, which are two honest copies
// with one key and one counter; forgers, which change honest messages; and censors.

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/sim"
)

const storm = 1500 * time.Millisecond

// output is all applied entries, or one that Propose has accepted.
type output struct {
	Log      string
	Accepted string
}

type world = sim.World[string, output]

// rig describes the nodes of a test.
type rig struct {
	nodes         int
	trusted       bool
	liars         []replica.ID
	keys          func(replica.ID) Keys // optional
	plant         func(*Log)            // optional; changes each node at its start
	slots         int                   // optional; between the checkpoints of an object
	epochs        map[replica.ID]*Epoch // optional; those of the configurations
	quorumClients bool
}

var (
	four  = rig{nodes: 4, liars: []replica.ID{1}}
	three = rig{nodes: 3, trusted: true, liars: []replica.ID{1}}
	rigs  = []rig{four, three, {nodes: 7, liars: []replica.ID{1, 2}}, {nodes: 5, trusted: true, liars: []replica.ID{2, 1}}}
)

func (r rig) String() string { return fmt.Sprintf("%d nodes, trusted %v", r.nodes, r.trusted) }

func (r rig) open(c *replica.Context, deliver func(output)) (l *Log) {
	state := ""
	config := Config{
		Keys: SimulatedKeys(c.Self()), CheckpointSlots: 3, Heartbeat: 25 * time.Millisecond,
		Epoch:    r.epochs[c.Self()],
		Snapshot: func() []byte { return []byte(state) },
		Restore:  func(b []byte) { state = string(b); deliver(output{Log: state}) },
		Apply: func(index uint64, data []byte) {
			state += string(data) + " "
			c.Check(int(index) == strings.Count(state, " "), "index %d ends %s", index, state)
			deliver(output{Log: state})
		},
	}
	if r.keys != nil {
		config.Keys = r.keys(c.Self())
	}
	if r.trusted {
		l = NewTrusted(c, NewStoredCounter(c.In("counter"), config.Keys), config)
	} else {
		l = NewLog(c, config)
	}
	if r.plant != nil {
		r.plant(l)
	}
	return l
}

// device is a counter outside the node: a crash takes back none of its steps.
type device struct {
	*StoredCounter
	keep func()
}

func (d device) Bind(at Position, digest Digest) []byte {
	defer d.keep()
	return d.StoredCounter.Bind(at, digest)
}

func (d device) Skip(to Position) []byte {
	defer d.keep()
	return d.StoredCounter.Skip(to)
}

// withDevices gives a device to each node with an odd ID.
func (r rig) withDevices() rig {
	readings := map[replica.ID]reading{}
	if r.trusted {
		r.plant = func(l *Log) {
			if s := l.counter.(*StoredCounter); l.self%2 == 1 {
				s.state = readings[l.self]
				l.counter = device{s, func() { readings[l.self] = s.state }}
			}
		}
	}
	return r
}

type honest struct {
	*Log
	deliver func(output)
}

func (r rig) system() replica.System[string, output] {
	return replica.NewSystem(func(c *replica.Context, deliver func(output)) honest {
		return honest{r.open(c, deliver), deliver}
	}, func(h honest, text string) {
		if replacement, ok := r.parseApproval(text); ok {
			h.Approve(replacement)
		} else if h.Propose([]byte(text)) {
			h.deliver(output{Accepted: text})
		}
	})
}

// lie builds the copies of a liar.
type lie func(rig, *replica.Context) []*Log

// twinsWithTwoCounters lets each copy talk to some of the nodes, and changes these now and then.
func twinsWithTwoCounters(r rig, c *replica.Context) (copies []*Log) {
	side := map[replica.ID]int{}
	link := replica.NewLink(c, func(from replica.ID, m message) {
		if side[from] == 0 || c.Choose(100) == 0 {
			side[from] = 1 + c.Choose(3)
		}
		for i, l := range copies {
			if side[from] != i+1 {
				l.receive(from, m)
			}
		}
	})
	for i := range 2 {
		l := r.open(c.In(fmt.Sprint("twin", i)), func(output) {})
		own := l.send
		l.send = func(to replica.ID, m message) {
			if slices.Contains(r.liars, to) { // its copy of the same number
				own(to, m)
			} else if side[to] != i+1 {
				link.Send(to, m)
			}
		}
		copies = append(copies, l)
	}
	return copies
}

func twins(r rig, c *replica.Context) []*Log {
	copies := twinsWithTwoCounters(r, c)
	copies[1].counter = copies[0].counter
	return copies
}

func forger(r rig, c *replica.Context) []*Log {
	l := r.open(c, func(output) {})
	send := l.send
	l.send = func(to replica.ID, m message) {
		if to != c.Self() && c.Choose(3) == 0 {
			m = clone(m)
			changes := changesOf(reflect.ValueOf(&m))
			changes[c.Choose(len(changes))]()
			if m.Vote != nil && !r.trusted {
				*m.Vote = l.sign(m.Vote.Statement)
			}
		}
		send(to, m)
	}
	return []*Log{l}
}

func clone[T any](value T) (copied T) {
	encoded, err := codec.Encode(value)
	if err = errors.Join(err, codec.Decode(encoded, &copied)); err != nil {
		panic(err)
	}
	return copied
}

// changesOf returns functions that each change one part of a value.
func changesOf(v reflect.Value) (changes []func()) {
	switch {
	case v.CanUint():
		return []func(){func() { v.SetUint(v.Uint() + 1) }}
	case v.IsZero():
		return nil
	case v.Kind() == reflect.Pointer:
		return append(changesOf(v.Elem()), func() { v.Elem().SetZero() })
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			changes = append(changes, changesOf(v.Field(i))...)
		}
	case v.Kind() == reflect.Slice, v.Kind() == reflect.Array:
		changes = changesOf(v.Index(0))
	}
	return append(changes, v.SetZero)
}

// censor leads well, but sees no requests of n3.
func censor(r rig, c *replica.Context) []*Log {
	l := r.open(c.In("censor"), func(output) {})
	l.send = replica.NewLink(c, func(from replica.ID, m message) {
		l.receive(from, m)
		clear(l.peers[3].pending)
	}).Send
	return []*Log{l}
}

func (r rig) replace(w *world, build lie) {
	for _, id := range r.liars {
		w.Replace(id, r.liar(build))
	}
}

func (r rig) liar(build lie) replica.System[string, output] {
	return replica.NewSystem(func(c *replica.Context, _ func(output)) []*Log { return build(r, c) },
		func(copies []*Log, text string) {
			for i, l := range copies {
				if replacement, ok := r.parseApproval(text); ok {
					l.Approve(replacement)
				} else {
					l.Propose(fmt.Append(nil, text, "/", i))
				}
			}
		})
}

// watch fails a world in which logs differ. It returns a function that reports whether each
// honest node has the longest log, with its accepted entries once and in order.
func watch(w *world) (complete func() bool) {
	longest, logs, accepted := "", map[replica.ID]string{}, map[replica.ID][]string{}
	w.OnDeliver = func(id replica.ID, o output) {
		if o.Accepted != "" {
			accepted[id] = append(accepted[id], o.Accepted)
		} else if logs[id] = o.Log; strings.HasPrefix(o.Log, longest) {
			longest = o.Log
		} else if !strings.HasPrefix(longest, o.Log) {
			w.Fail(fmt.Errorf("%w: %q and %q", errDiffer, o.Log, longest))
		}
	}
	return func() bool {
		for i, up := range w.History().Up {
			id := replica.ID(i + 1)
			own := slices.DeleteFunc(strings.Fields(longest), func(e string) bool { return !slices.Contains(accepted[id], e) })
			if up && !w.History().Replaced[i] && (logs[id] != longest || !slices.Equal(own, accepted[id])) {
				return false
			}
		}
		return longest != ""
	}
}

// run runs one seed. All entries must be applied within 10 s after the storm.
func (r rig) run(seed int, build lie) (*world, error) {
	faults := replica.Faults{Crashes: 4, PowerLosses: 1, Cuts: 4, Loss: float64(seed%3) / 6, Repetition: 0.05, Reordering: 0.1, Skew: 0.2}
	if build == nil {
		faults.Stops, r.liars = len(r.liars), nil
	}
	w := sim.New(r.withDevices().system(), sim.Config{Seed: uint64(seed), Nodes: r.nodes, Storm: storm, Faults: faults})
	r.replace(w, build)
	complete := watch(w)
	for i := range 30 {
		w.After(time.Duration(i)*storm/30, func() { w.Ask(replica.ID(i%r.nodes+1), fmt.Sprint("m", i)) })
	}
	// With odd seeds, decisions are lost and commits reach one node, so views end with locks.
	w.Drop = func(_ replica.ID, sent replica.Message) bool {
		m, _ := sent.Value.(message) // or a piece of a snapshot
		lucky := replica.ID(int(w.Now()/(storm/3))+seed/2)%replica.ID(r.nodes) + 1
		return seed%2 == 1 && w.Now() < storm && (m.Decision != nil || m.Vote != nil && m.Vote.Statement.Kind == commit && sent.To != lucky)
	}
	for w.Run(storm); !complete() && w.Run(50*time.Millisecond) == nil; {
		if w.Now() > storm+10*time.Second {
			w.Fail(errors.New("an entry is missing, repeated or out of order"))
		}
	}
	return w, r.verdict(w)
}

// verdict returns the failure of a run. The accusation of an honest node is one.
func (r rig) verdict(w *world) error {
	for _, a := range w.History().Accusations {
		if !slices.Contains(r.liars, a.Accused) && !slices.Contains(r.liars, a.By) {
			w.Fail(fmt.Errorf("an honest node is accused: %+v", a))
		}
	}
	return w.Run(0)
}

func logOf(w *world, id replica.ID) *Log {
	h, _ := w.Root(id).(honest)
	return h.Log
}

func TestLogsKeepOneOrderAndApplyEveryEntry(t *testing.T) {
	for name, build := range map[string]lie{"stops": nil, "twins": twins, "forger": forger, "censor": censor} {
		for _, r := range rigs {
			t.Run(fmt.Sprint(name, ", ", r), func(t *testing.T) {
				views, checkpoints, accusations := uint64(0), uint64(0), 0
				for seed := range 2 + fulltest.Count(40, 200)/r.nodes/r.nodes {
					w, err := r.run(seed, build)
					if err != nil {
						t.Fatal(err)
					}
					for id := range replica.ID(r.nodes) {
						if l := logOf(w, id+1); l != nil {
							views, checkpoints = views+l.View(), checkpoints+l.stable.Checkpoint.slot()
						}
					}
					accusations += len(w.History().Accusations)
				}
				if views == 0 || checkpoints == 0 || name == "forger" && accusations == 0 {
					t.Errorf("the seeds are too mild: %d views, %d checkpoints, %d accusations", views, checkpoints, accusations)
				}
			})
		}
	}
}

func TestPlantedBugsOfLogsAreFound(t *testing.T) {
	planted := func(r rig, plant func(*Log)) rig { r.plant = plant; return r }
	for name, c := range map[string]struct {
		rig
		lie
	}{
		"a quorum is too small":   {planted(four, func(l *Log) { l.quorum-- }), twins},
		"two of four lie":         {rig{nodes: 4, liars: []replica.ID{1, 2}}, twins},
		"a counter can be copied": {three, twinsWithTwoCounters},
		"a restart forgets votes": {planted(four, func(l *Log) { l.promises = promises{View: l.promises.View} }), twins},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range 1000 {
				if _, err := c.run(seed, c.lie); errors.Is(err, errDiffer) {
					t.Log(err)
					return
				}
			}
			t.Error("no seed finds the bug")
		})
	}
}

// calm returns a world without faults, and a function that lets n2 add entries one by one.
func (r rig) calm(t *testing.T) (w *world, add func(count int)) {
	w = sim.New(r.system(), sim.Config{Nodes: r.nodes})
	complete := watch(w)
	return w, func(count int) {
		t.Helper()
		for range count {
			w.Ask(2, fmt.Sprint(w.Steps()))
			if err := errors.Join(w.Run(5*time.Millisecond), w.RunUntil(time.Second, complete)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestLeaderReturnsThroughASnapshotWithRealSignatures(t *testing.T) {
	private, public := map[replica.ID]ed25519.PrivateKey{}, map[replica.ID]ed25519.PublicKey{}
	for id := range replica.ID(5) {
		private[id] = ed25519.NewKeyFromSeed(append(make([]byte, 31), byte(id)))
		public[id] = private[id].Public().(ed25519.PublicKey)
	}
	keys := func(id replica.ID) Keys { return Ed25519{"log", private[id], public} }
	signature := keys(1).Sign(Digest{1})
	if keys(2).Verify(2, Digest{1}, signature) || keys(2).Verify(9, Digest{1}, signature) || (Ed25519{"other", nil, public}).Verify(1, Digest{1}, signature) {
		t.Error("a signature is valid for another node or log")
	}
	for _, r := range rigs[:2] {
		r.keys = keys
		w, add := r.calm(t)
		w.Crash(1)
		add(4)
		w.Start(1)
		add(1)
		if first := w.History().Delivered[0][0].Log; len(strings.Fields(first)) != 3 || logOf(w, 1).Leader() != 2 {
			t.Errorf("%v: n1 begins with %q and follows %v, want three entries and n2", r, first, logOf(w, 1).Leader())
		}
	}
}

func TestLogWaitsAtItsBoundsWhileNoCheckpointIsStable(t *testing.T) {
	w, add := four.calm(t)
	w.Drop = func(_ replica.ID, m replica.Message) bool {
		v := m.Value.(message).Vote
		return v != nil && v.Statement.Kind == checkpoint
	}
	add(5)
	w.Ask(2, strings.Repeat("x", EntryBytesMax+1))
	for i := range pendingMax + 10 {
		w.Ask(2, fmt.Sprint("m", i))
	}
	if err := w.Run(100 * time.Millisecond); err != nil || logOf(w, 2).index != 5 {
		t.Fatalf("got %v and %d entries, want 5", err, logOf(w, 2).index)
	}
	w.Drop = nil
	if add(1); logOf(w, 2).index != 5+pendingMax {
		t.Errorf("got %d entries, want %d", logOf(w, 2).index, 5+pendingMax)
	}
}
