package member_test

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/member"
	"github.com/holdfast-io/holdfast/internal/node/cluster/plan"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: the busiest node comes within 1.25 of the best placement, and steady load ends all moves. Method: members
// in virtual time, who all decide in each second. Their directories are old, their reports are noisy, late or lost,
// and their moves take time or fail. A lower bound stands for the best placement.

const (
	processors = 8
	boundRatio = 1.25
	lateMax    = 5 // seconds of a report or a move
)

type fleet struct {
	*testing.T
	random   *rand.Rand
	members  []*member.Member
	d, older host.Directory
	second   int
	due      map[int][]func() // by second
	moves    []plan.Move

	cpu      []float64       // by log group: processors that its keys need
	overhead map[int]float64 // by node: processors for other work, which its log groups get the blame for
	noise    float64         // largest relative error of a report

	refuses func(member.Action) error // the result of a move, if it is set and returns an error
}

func newFleet(t *testing.T, seed uint64, nodes int, cpu []float64) *fleet {
	f := &fleet{T: t, random: rand.New(rand.NewPCG(seed, 1)), cpu: cpu, due: map[int][]func(){}}
	f.d.Groups = make([]host.Ownership, len(cpu))
	for range nodes {
		f.join()
	}
	for number := range f.d.Groups {
		f.d.Groups[number] = host.Ownership{Epoch: 1, Owner: f.d.Nodes[number%nodes].ID}
		f.members[number%nodes].Opened(uint16(number), 1)
	}
	f.older = f.snapshot()
	return f
}

func (f *fleet) join() {
	id := host.NodeID{byte(len(f.members) + 1)}
	m := member.New(id, len(f.cpu))
	m.Window = member.Window
	f.members, f.d.Nodes = append(f.members, m), append(f.d.Nodes, host.Node{ID: id, Connected: true})
}

func (f *fleet) snapshot() host.Directory {
	return host.Directory{Now: msg.Time(f.now()), Nodes: slices.Clone(f.d.Nodes), Groups: slices.Clone(f.d.Groups)}
}

func (f *fleet) now() time.Duration { return time.Duration(f.second) * time.Second }

func (f *fleet) owner(number int) int { return int(f.d.Groups[number].Owner[0]) - 1 }

func (f *fleet) later(do func()) {
	at := f.second + 1 + f.random.IntN(lateMax)
	f.due[at] = append(f.due[at], do)
}

// run returns the moves within a number of minutes.
func (f *fleet) run(minutes int) []plan.Move {
	f.moves = nil
	for range 60 * minutes {
		f.second++
		for _, do := range f.due[f.second] {
			do()
		}
		delete(f.due, f.second)
		for i := range f.d.Nodes {
			f.d.Nodes[i].Beat++
		}
		f.report()
		current := f.snapshot()
		for i, m := range f.members {
			d := &current
			if f.random.IntN(2) == 0 && i < len(f.older.Nodes) {
				d = &f.older
			}
			for _, a := range m.Observe(f.now(), d) {
				f.later(func() { f.carryOut(i, a) })
			}
		}
		f.older = current
	}
	return f.moves
}

// report sends the reports of a second. A node cannot use more than its processors.
func (f *fleet) report() {
	needed := f.needed()
	for i, m := range f.members {
		loads := map[uint16]wire.Load{}
		for number, cpu := range f.cpu {
			if f.owner(number) == i {
				share := cpu / needed[i] * min(needed[i]+f.overhead[i], processors)
				loads[uint16(number)] = wire.Load{CPU: int(1000 * share * (1 + f.noise*(2*f.random.Float64()-1)))}
			}
		}
		var balance *wire.Balance
		if m.Window != 0 {
			balance = m.Balance(processors)
		}
		from := f.d.Nodes[i].ID
		for _, to := range f.members {
			if f.random.IntN(5) == 0 {
				continue
			}
			f.later(func() {
				for number, l := range loads {
					to.SetLoad(number, 1, l)
				}
				if balance != nil {
					to.SetBalance(from, balance)
				}
			})
		}
	}
}

func (f *fleet) carryOut(i int, a member.Action) {
	m, g := f.members[i], &f.d.Groups[a.Group]
	if a.Kind != member.Take {
		if a.Kind == member.Open {
			m.Failed(a.Group, f.now()) // its directory was old, and storage refuses that epoch
		}
		return
	}
	if f.refuses != nil {
		if err := f.refuses(a); err != nil {
			m.NotOpened(a.Group, f.now(), err)
			m.Served(a.Group, a.Epoch) // as after a node has stood in
			return
		}
	}
	from := f.members[f.owner(int(a.Group))]
	if f.random.IntN(10) == 0 || !from.Yield(a.Group, a.Epoch) {
		m.Failed(a.Group, f.now())
		return
	}
	from.Yielded(a.Group, f.now())
	g.Epoch, g.Owner = g.Epoch+1, f.d.Nodes[i].ID
	m.Opened(a.Group, g.Epoch)
	f.moves = append(f.moves, plan.Move{Group: a.Group, From: a.From, To: g.Owner, Reason: a.Reason})
}

// needed returns the processors that the log groups of each node need.
func (f *fleet) needed() []float64 {
	sums := make([]float64, len(f.members))
	for number, cpu := range f.cpu {
		sums[f.owner(number)] += cpu
	}
	return sums
}

// ratio returns the load of the busiest node, divided by a lower bound. It raises a bound that is far away, if it can.
func (f *fleet) ratio() float64 {
	busiest, bound := slices.Max(f.needed()), lowerBound(f.cpu, len(f.members))
	for busiest > 1.15*bound && overflows(f.cpu, len(f.members), 1.01*bound) {
		bound *= 1.01
	}
	return busiest / bound
}

// lowerBound returns a load that the busiest node has in every placement: the mean, or else k+1 of
// the k*nodes+1 busiest log groups, because some node has so many of them.
func lowerBound(cpu []float64, nodes int) float64 {
	sorted := slices.SortedFunc(slices.Values(cpu), func(a, b float64) int { return cmp.Compare(b, a) })
	bound := sum(cpu) / float64(nodes)
	for k := 0; k*nodes < len(cpu); k++ {
		bound = max(bound, sum(sorted[k*nodes-k:k*nodes+1]))
	}
	return bound
}

// overflows reports whether no placement stays within a limit. A log group that can share its node with at most n-1
// others takes 1/n of a node, so these parts must not exceed the nodes. The same holds for the busiest log groups alone.
func overflows(cpu []float64, nodes int, limit float64) bool {
	for rest := slices.Sorted(slices.Values(cpu)); len(rest) > nodes; rest = rest[1:] {
		parts := 0.0
		for _, own := range rest {
			n := 1
			for room := limit - own; n <= len(rest) && rest[n-1] <= room; n++ {
				room -= rest[n-1]
			}
			parts += 1 / float64(n)
		}
		if parts > float64(nodes)+1e-9 {
			return true
		}
	}
	return false
}

func sum(list []float64) (total float64) {
	for _, n := range list {
		total += n
	}
	return total
}

// skewed returns the loads of log groups whose keys follow Zipf's law. The best placement needs at least
// half of a node, so no node may stay as it is only because it is not busy.
func skewed(seed uint64, nodes, groups int) []float64 {
	random, cpu := rand.New(rand.NewPCG(seed, 2)), make([]float64, groups)
	exponent := 0.5 + 0.7*random.Float64()
	for key := range 200 << random.IntN(6) {
		cpu[random.IntN(groups)] += math.Pow(float64(key+1), -exponent)
	}
	scale := processors * (0.5 + 0.25*random.Float64()) / lowerBound(cpu, nodes)
	for number := range cpu {
		cpu[number] = cpu[number]*scale + 1e-6
	}
	return cpu
}

func TestBusiestNodeComesNearTheBestPlacementAndMovesEnd(t *testing.T) {
	for _, noise := range []float64{0, 0.5} {
		t.Run(fmt.Sprint("noise ", noise), func(t *testing.T) {
			t.Parallel()
			var before, after float64
			var moves, late int
			seeds := fulltest.Count(2, 20)
			for seed := range uint64(seeds) {
				f := newFleet(t, seed, 16, skewed(seed, 16, 64))
				f.noise, before = noise, max(before, f.ratio())
				moves += len(f.run(10))
				after = max(after, f.ratio())
				// Noise may tip a node that was just below the threshold, but only once.
				if len(f.run(10)) > 0 {
					late++
					if moved := f.run(20); noise == 0 || len(moved) > 0 {
						t.Errorf("seed %d: log groups still move", seed)
					}
				}
				if after = max(after, f.ratio()); after > boundRatio {
					t.Fatalf("seed %d: the busiest node has %.2f times the lower bound, want at most %v", seed, after, boundRatio)
				}
			}
			if before <= boundRatio {
				t.Errorf("equal counts give %.2f times the lower bound, so the loads prove nothing", before)
			}
			t.Logf("%d seeds: worst ratio %.2f before and %.2f after; %d moves, and %d seeds with late ones", seeds, before, after, moves, late)
		})
	}
}

// This test has many more loads than the simulation can afford.
func TestSpreadEndsNearTheBestPlacement(t *testing.T) {
	for _, size := range [][2]int{{16, 64}, {16, 32}, {3, 16}, {2, 16}} {
		nodes, worst, want := size[0], 0.0, boundRatio
		if size[1] < 4*nodes {
			want = 1.3 // few log groups pack less evenly, and their lower bound is less tight
		}
		for seed := range uint64(fulltest.Count(50, 5000)) {
			f := newFleet(t, seed, nodes, skewed(seed, nodes, size[1]))
			for round := 0; ; round++ {
				owners := plan.Spread(&f.d, f.cpu, slices.Repeat([]float64{processors}, nodes))
				if owners == nil {
					break
				}
				if round == 3 {
					t.Fatalf("size %v, seed %d: placements do not end", size, seed)
				}
				for number, i := range owners {
					f.d.Groups[number].Owner = f.d.Nodes[i].ID
				}
			}
			if worst = max(worst, f.ratio()); worst > want {
				t.Fatalf("size %v, seed %d: the busiest node has %.2f times the lower bound, want at most %v", size, seed, worst, want)
			}
		}
		t.Logf("%d nodes, %d log groups: worst ratio %.2f", nodes, size[1], worst)
	}
}

// lopsided returns three nodes, of which the first has three busy log groups: 0, 3 and 6.
func lopsided(t *testing.T) *fleet {
	return newFleet(t, 1, 3, []float64{2.5, 0.1, 0.1, 2.4, 0.1, 0.1, 2.3, 0.1, 0.1})
}

func TestLoadMovesNothingUnlessAllNodesMayBalance(t *testing.T) {
	for name, change := range map[string]func(*fleet){
		"the first node takes no part": func(f *fleet) { f.members[0].Window = 0 },
		"another node takes no part":   func(f *fleet) { f.members[2].Window = 0 },
		"versions differ":              func(f *fleet) { f.d.Nodes[0].Rank = 1 },
		"no node is half busy":         func(f *fleet) { f.cpu[0], f.cpu[3], f.cpu[6] = 1.3, 1.3, 1.3 },
		"the busy log groups are pinned": func(f *fleet) {
			for _, number := range []int{0, 3, 6} {
				f.d.Groups[number].Pinned = f.d.Nodes[0].ID
			}
		},
	} {
		f := lopsided(t)
		change(f)
		if moves := f.run(10); len(moves) > 0 {
			t.Errorf("%s: got the moves %v, want none", name, moves)
		}
	}
	if moves := lopsided(t).run(10); len(moves) == 0 {
		t.Error("no log group moves without these obstacles, either")
	}
}

func TestBurstMovesNothing(t *testing.T) {
	f := lopsided(t)
	busy := slices.Clone(f.cpu)
	f.cpu = slices.Repeat([]float64{0.1}, len(busy))
	idle := f.cpu
	f.due[70], f.due[90] = []func(){func() { f.cpu = busy }}, []func(){func() { f.cpu = idle }}
	if moves := f.run(5); len(moves) > 0 {
		t.Errorf("got the moves %v after 20 s of load, want none", moves)
	}
}

func TestPinsDrainsAndNewNodesOverrideAPlacement(t *testing.T) {
	f := lopsided(t)
	settle := func(what string, want plan.Reason) {
		t.Helper()
		if moves := f.run(15); len(moves) == 0 || moves[0].Reason != want {
			t.Fatalf("%s: got the moves %v, want a first one for %s", what, moves, want)
		}
		if moves, planned := f.run(15), f.members[1].Moves(&f.d); len(moves) > 0 || len(planned) > 0 {
			t.Fatalf("%s: got the further moves %v, and %v are planned", what, moves, planned)
		}
	}
	settle("at first", plan.ForLoad)
	f.d.Groups[3].Pinned = f.d.Groups[0].Owner
	if settle("after a pin", plan.ForPin); f.d.Groups[3].Owner != f.d.Groups[3].Pinned || f.owner(0) == f.owner(3) {
		t.Errorf("log groups 0 and 3 are at nodes %d and %d, want 3 at its pin and 0 elsewhere", f.owner(0), f.owner(3))
	}
	drained := f.owner(6)
	f.d.Nodes[drained].Drained = true
	if settle("after a drain", plan.ForDrain); f.needed()[drained] != 0 {
		t.Errorf("the drained node has the load %v", f.needed()[drained])
	}
	f.join()
	if settle("after a join", plan.ForCount); slices.Max(f.needed()) > 3.3 {
		t.Errorf("the nodes have the loads %v, want one busy log group at each", f.needed())
	}
}

func TestBusyNodeIsRelievedBesideALogGroupThatFillsAnother(t *testing.T) {
	f := newFleet(t, 1, 4, []float64{8, 3.5, 0.1, 0.1, 0.1, 3.5, 0.1, 0.1})
	if f.run(5); f.owner(1) == f.owner(5) {
		t.Errorf("the nodes have the loads %v, want log groups 1 and 5 apart", f.needed())
	}
}

func TestNodesGetLoadByTheirProcessors(t *testing.T) {
	f := newFleet(t, 1, 2, slices.Repeat([]float64{0.5}, 12))
	owners := plan.Spread(&f.d, f.cpu, []float64{2, 6})
	if small := len(slices.DeleteFunc(owners, func(i uint16) bool { return i != 0 })); small != 3 {
		t.Errorf("the node with a quarter of the processors gets %d of 12 equal log groups, want 3", small)
	}
}

// The first node serves all clients. Its log groups look busy, and the next ones do so when those have left.
func TestMovesThatDoNotHelpBecomeRare(t *testing.T) {
	f := newFleet(t, 1, 3, slices.Repeat([]float64{0.6}, 16))
	f.overhead = map[int]float64{0: 4}
	f.run(6 * 60)
	hours := 0
	for range 6 {
		if len(f.run(60)) > 0 {
			hours++
		}
	}
	if hours > 1 {
		t.Errorf("log groups have moved in %d of the last 6 hours, want at most 1", hours)
	}
}

func TestMoveByLoadIsGivenUpAfterAFault(t *testing.T) {
	f, attempts := lopsided(t), map[uint16]int{}
	f.refuses = func(a member.Action) error {
		attempts[a.Group]++
		return errors.New("cannot load")
	}
	f.run(3)
	for n, m := range f.members {
		if d := f.snapshot(); len(attempts) == 0 || len(m.Moves(&d)) > 0 {
			t.Errorf("node %d lists the moves %v after the attempts %v, want attempts and no move", n, m.Moves(&d), attempts)
		}
	}
	f.run(2)
	for number, count := range attempts {
		if count > 1 {
			t.Errorf("log group %d has %d attempts in one placement, want 1", number, count)
		}
	}
	if f.refuses = nil; len(attempts) == 0 || len(f.run(5)) == 0 {
		t.Errorf("got the attempts %v, want some, and moves by the next placement", attempts)
	}
}

func TestUnfinishedMovesExpire(t *testing.T) {
	f := lopsided(t)
	f.refuses = func(member.Action) error { return host.ErrFenced }
	f.run(2)
	if d := f.snapshot(); len(f.members[1].Moves(&d)) == 0 {
		t.Fatal("no move is planned")
	}
	f.cpu = slices.Repeat([]float64{0.1}, len(f.cpu))
	f.run(5)
	if f.refuses = nil; len(f.run(5)) > 0 {
		t.Errorf("got the moves %v five minutes after the end of the load, want none", f.moves)
	}
}

func TestLoadCountsSoonAfterAChangeOfTheNodes(t *testing.T) {
	f := newFleet(t, 1, 3, slices.Repeat([]float64{0.6}, 16))
	f.overhead = map[int]float64{0: 4}
	f.run(3 * 60) // the moves do not help, so the rest grows
	f.overhead[0] = 6
	f.join()
	if moves := f.run(4); !slices.ContainsFunc(moves, func(m plan.Move) bool { return m.Reason == plan.ForLoad }) {
		t.Errorf("got the moves %v, want some for the load", moves)
	}
}

func TestPlacementDoesNotReturnWithItsMembers(t *testing.T) {
	f := lopsided(t)
	if len(f.run(2)) == 0 {
		t.Fatal("no placement was made")
	}
	old := f.members[0].Balance(processors)
	f.cpu = slices.Repeat([]float64{0.1}, len(f.cpu))
	f.d.Nodes[2].Drained = true
	f.run(1)
	f.d.Nodes[2].Drained = false
	for _, m := range f.members {
		m.SetBalance(f.d.Nodes[0].ID, old)
	}
	if moves := f.run(2); len(moves) == 0 || slices.ContainsFunc(moves, func(m plan.Move) bool { return m.Reason != plan.ForCount }) {
		t.Errorf("got the moves %v, want only some for equal counts", moves)
	}
}

func TestLogGroupThatNoNodeCanOpenPushesNoOtherAway(t *testing.T) {
	self, other := host.NodeID{1}, host.NodeID{2}
	d := &host.Directory{
		Nodes:  []host.Node{{ID: self, Connected: true}, {ID: other, Connected: true}},
		Groups: []host.Ownership{{Epoch: 1, Owner: self}, {Epoch: 1, Owner: other}, {Epoch: 8, Owner: other}, {Epoch: 1, Owner: other}},
	}
	m := member.New(self, len(d.Groups))
	m.Opened(0, 1)
	m.Offered(2, 7)
	if actions := m.Observe(time.Hour, d); len(actions) > 0 {
		t.Fatalf("got %v, want no action while log group 2 does not run", actions)
	}
	m.Served(2, 8)
	if actions := m.Observe(time.Hour, d); len(actions) != 1 || actions[0].Reason != plan.ForCount {
		t.Errorf("got %v, want a move for equal counts", actions)
	}
}

func TestLoadHasNoReasonOfAnotherEpoch(t *testing.T) {
	m, l := member.New(host.NodeID{1}, 1), wire.Load{Entities: 5, Moved: 9, Reason: "pin"}
	m.SetLoad(0, 3, l)
	if same, next := m.Load(0, 3), m.Load(0, 4); same != l || next != (wire.Load{Entities: 5}) {
		t.Errorf("got %+v for the epoch of the report and %+v for the next, want a move only in the first", same, next)
	}
}

func TestPlacementSpreadsBeforeItsMovesBegin(t *testing.T) {
	self, other := host.NodeID{1}, host.NodeID{2}
	f := newFleet(t, 1, 2, []float64{4, 0.1, 3.9, 0.1})
	f.refuses = func(member.Action) error { return host.ErrFenced }
	f.run(2)
	b, d := f.members[0].Balance(processors), f.snapshot()
	m := member.New(other, len(d.Groups))
	m.Opened(1, 1)
	m.Opened(3, 1)
	m.SetBalance(self, b)
	for _, age := range []time.Duration{member.ReportEvery, time.Minute} {
		d.Now = b.Placement.Made + msg.Time(age)
		if actions := m.Observe(time.Hour, &d); (len(actions) > 0) != (age == time.Minute) {
			t.Errorf("got %v at the age of %v, want a move only after a minute", actions, age)
		}
	}
}
