package pools

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: an attempt stays in its place, and waits only while that has no room. Method: a table whose workers are
// played by the test, and a scan of all attempts and seats as the model of the dispatch.

type placeRig struct {
	table    *Table
	groups   []*Group
	now      msg.Time
	steps    msg.StepNumber
	assigned []assignment // that have not ended
	failures []string
	demand   int
	durable  []func(msg.Reply)
}

type assignment struct {
	peer *Peer
	task *Task
}

var placeActivities = []program.Activity{{Name: "apply", Pool: "p"}, {Name: "plan", Pool: "p"}, {Name: "single", Pool: "p", Concurrency: 1}}

func newPlaceRig(groups int) *placeRig {
	r := &placeRig{now: 1, groups: make([]*Group, groups)}
	r.table = New(Config{Activities: placeActivities, Lease: lease, LossesMax: 5, GivenUp: func(*Peer, int) {},
		Counted: func(_ string, delta int) { r.demand += delta }})
	r.table.Tick(r.now)
	for n := range groups {
		r.open(n)
	}
	r.pass(2 * lease)
	return r
}

func (r *placeRig) open(number int) {
	r.groups[number] = r.table.Open(GroupConfig{
		Claim: remote.Claim{Group: uint16(number)}, Groups: len(r.groups),
		Waiter: func(durable func(msg.Reply)) msg.Waiter {
			r.durable = append(r.durable, durable)
			return nil
		},
		Done: func(_ msg.Partition, o *msg.TaskOutcome) {
			if o.Err != nil {
				r.failures = append(r.failures, o.Err.Message)
			}
		},
	})
}

func (r *placeRig) pass(d time.Duration) {
	r.now = r.now.Add(d)
	r.table.Tick(r.now)
}

// join connects a worker with all activities, or with some.
func (r *placeRig) join(name, pool string, slots uint32, activities ...string) (p *Peer) {
	if activities == nil {
		activities = []string{"apply", "plan", "single"}
	}
	p, _ = r.table.Connect(&remote.Hello{Session: name, Pool: pool, Services: activities, Slots: slots}, func(f Frame) {
		if task, ok := f.(*Task); ok {
			r.assigned = append(r.assigned, assignment{p, task})
		}
	})
	for _, g := range r.groups {
		r.table.Receive(p, &remote.Report{Claim: g.Claim})
		r.table.Receive(p, &Room{Group: g.Group, Slots: slots})
	}
	return p
}

// run returns a new attempt, whose key is its place.
func (r *placeRig) run(activity, place string) *msg.TaskRun {
	r.steps++
	return &msg.TaskRun{Target: msg.Ref{Kind: "k", Key: place},
		Task: msg.Task{Run: 1, Step: r.steps, Attempt: 1, Activity: activity, Place: place, Asked: r.now}}
}

func (r *placeRig) submit(activity string, places ...string) {
	for _, place := range places {
		r.groups[0].Submit(r.run(activity, place), r.now)
	}
}

// finish lets an assigned attempt succeed.
func (r *placeRig) finish(at int) {
	a := r.assigned[at]
	r.assigned = slices.Delete(r.assigned, at, at+1)
	r.table.Receive(a.peer, &Progress{Token: a.task.Token, Answered: true, Ended: true, Began: true})
	for _, durable := range r.durable {
		durable(msg.Reply{})
	}
	r.durable = r.durable[:0]
}

// expect compares the attempts that run, each as its place and its worker.
func (r *placeRig) expect(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, a := range r.assigned {
		got = append(got, a.task.Target.Key+"@"+a.peer.Hello.Session)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func TestWorkerServesItsPlaceAndItsPool(t *testing.T) {
	r := newPlaceRig(1)
	r.join("a", "p/a", 4)
	r.submit("apply", "p/a", "", "p/b")
	r.expect(t, "p/a@a", "@a")

	r.join("plain", "p", 4)
	r.join("other", "q/b", 4)
	r.expect(t, "p/a@a", "@a")
}

func TestWorkersShareAPlace(t *testing.T) {
	r := newPlaceRig(1)
	r.join("one", "p/a", 2)
	r.join("two", "p/a", 2)
	r.submit("apply", "p/a", "p/a", "p/a")
	r.expect(t, "p/a@one", "p/a@two", "p/a@one")
}

func TestAttemptWaitsForTheNextWorkerOfItsPlace(t *testing.T) {
	for name, leave := range map[string]func(*placeRig, *Peer){
		"drains": func(r *placeRig, p *Peer) { r.table.Receive(p, &Room{Draining: true}) },
		"is given up": func(r *placeRig, p *Peer) {
			r.table.Disconnect(p)
			r.pass(2 * lease)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newPlaceRig(1)
			r.join("b", "p/b", 4)
			leave(r, r.join("old", "p/a", 4))
			r.submit("apply", "p/a", "p/b")
			r.pass(time.Hour)
			r.join("without the activity", "p/a", 4, "plan")
			r.expect(t, "p/b@b")

			r.join("new", "p/a", 4)
			r.expect(t, "p/b@b", "p/a@new")
		})
	}
}

func TestDeadlineEndsTheWaitForAPlace(t *testing.T) {
	r := newPlaceRig(1)
	r.join("b", "p/b", 4)
	run := r.run("apply", "p/a")
	run.Task.Deadline = r.now.Add(time.Minute)
	r.groups[0].Submit(run, r.now)
	r.pass(time.Minute)

	want := []string{"activity apply timed out: pool p/a had no free worker before its deadline"}
	if !slices.Equal(r.failures, want) {
		t.Errorf("got %q, want %q", r.failures, want)
	}
	if got := slices.Sorted(maps.Keys(r.groups[0].places)); !slices.Equal(got, []string{"p/b"}) {
		t.Errorf("got the places %q, want only that of the worker", got)
	}
}

func TestPlaceDoesNotWaitBehindTheBacklogOfItsPool(t *testing.T) {
	r := newPlaceRig(1)
	r.join("a", "p/a", 1)
	r.submit("plan", "", "", "")
	r.submit("apply", "p/a", "p/a")
	for _, want := range []string{"p/a@a", "@a", "p/a@a", "@a"} {
		r.finish(0)
		r.expect(t, want)
	}
}

func TestTableLeavesAnAttemptWhosePlaceIsInAnotherPool(t *testing.T) {
	r := newPlaceRig(1)
	for place, want := range map[string]bool{"": true, "p/a": true, "q/a": false} {
		if got := r.table.Takes(r.run("apply", place)); got != want {
			t.Errorf("place %q: got %v, want %v", place, got, want)
		}
	}
}

func TestStatusListsPlacesAndTheirWaitIsNoDemand(t *testing.T) {
	r := newPlaceRig(1)
	r.join("a", "p/a", 1)
	r.submit("apply", "p/a", "p/a", "p/typo", "")

	pool, since := r.table.Status()[0], r.now.Std()
	want := []answer.Place{
		{Name: "p/a", Workers: 1, Slots: 1, Running: 1, Waiting: 1, Oldest: since},
		{Name: "p/typo", Waiting: 1, Oldest: since, Unserved: []string{"apply"}},
	}
	if fmt.Sprint(pool.Places) != fmt.Sprint(want) || pool.Workers[0].Place != "p/a" {
		t.Errorf("got %+v and %+v, want %+v", pool.Places, pool.Workers, want)
	}
	if pool.Waiting != 3 || pool.WaitingForAny() != 1 || r.demand != 2 {
		t.Errorf("got %d waiting, %d of them without a place, and the demand %d, want 3, 1 and 2", pool.Waiting, pool.WaitingForAny(), r.demand)
	}
}

func TestOnlyAPlaceWithAWorkerStalls(t *testing.T) {
	r := newPlaceRig(1)
	r.join("a", "p/a", 1)
	r.submit("plan", "p/a", "p/a")
	r.submit("apply", "p/away")
	if got := r.table.Status()[0].Stalled; got != nil {
		t.Errorf("got %q at once, want none", got)
	}
	r.pass(stallAfter)
	if got := r.table.Status()[0].Stalled; !slices.Equal(got, []string{"plan"}) {
		t.Errorf("got %q, want plan", got)
	}
}

func TestStatusBoundsThePlacesWithoutAWorker(t *testing.T) {
	r := newPlaceRig(1)
	r.join("z", "p/z", 1)
	for n := range answer.AbsentPlacesMax {
		r.submit("apply", fmt.Sprint("p/old-", n))
	}
	r.pass(time.Second)
	r.submit("apply", "p/new")

	pool := r.table.Status()[0]
	last := pool.Places[len(pool.Places)-1]
	if len(pool.Places) != answer.AbsentPlacesMax+1 || pool.Places[0].Name != "p/old-0" || last.Name != "p/z" || !pool.MorePlaces {
		t.Errorf("got %d places from %s to %s, and more: %v; want the old ones, the worker's, and more", len(pool.Places), pool.Places[0].Name, last.Name, pool.MorePlaces)
	}
	if want := answer.AbsentPlacesMax + 1; pool.WaitingForPlaces != want {
		t.Errorf("got %d waiting attempts, want %d", pool.WaitingForPlaces, want)
	}
}

func TestPlacesOfNodesAddUp(t *testing.T) {
	own := answer.Pool{Places: []answer.Place{{Name: "p/b", Workers: 1, Slots: 4, Running: 1}}}
	AddPlaces(&own, &answer.Pool{Places: []answer.Place{
		{Name: "p/a", Waiting: 2, Unserved: []string{"apply"}}, {Name: "p/b", Workers: 1, Slots: 4, Running: 3, Waiting: 5},
	}})
	want := []answer.Place{{Name: "p/a", Waiting: 2, Unserved: []string{"apply"}}, {Name: "p/b", Workers: 1, Slots: 4, Running: 4, Waiting: 5}}
	if fmt.Sprint(own.Places) != fmt.Sprint(want) {
		t.Errorf("got %+v, want %+v", own.Places, want)
	}
}

func TestDispatchAgreesWithAScanOfAllSeats(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		r := newPlaceRig(2)
		for step := range 300 {
			r.disturb(random)
			for _, g := range r.groups {
				g.dispatch()
				if fault := r.compareWithScan(g); fault != "" {
					t.Fatalf("seed %d, step %d: %s", seed, step, fault)
				}
			}
		}
	}
}

// disturb lets one random thing happen.
func (r *placeRig) disturb(random *rand.Rand) {
	place := []string{"", "p/a", "p/b", "p/c"}[random.IntN(4)]
	g := r.groups[random.IntN(len(r.groups))]
	var p *Peer
	if all := r.table.peers; len(all) > 0 {
		p = all[random.IntN(len(all))]
	}

	switch choice := random.IntN(40); {
	case choice < 3 || p == nil:
		r.steps++
		pool := []string{"p", "p/a", "p/b", "p/c"}[random.IntN(4)]
		r.join(fmt.Sprint(r.steps), pool, 1+random.Uint32N(3), []string{"apply", "plan", "single"}[random.IntN(2):]...)
	case choice < 18:
		run := r.run(placeActivities[random.IntN(3)].Name, place)
		if place == "" && random.IntN(3) == 0 {
			run.Task.WorkerKey = 1 + random.Uint32N(5)
		}
		run.Inherited = random.IntN(5) == 0
		if place == "" && run.Task.WorkerKey == 0 && !run.Inherited && random.IntN(2) == 0 {
			run.Ticket = &msg.Ticket{Name: run.Task.Name(), Claim: msg.Claim{Queue: "q", Priority: random.Int64N(3)}}
		}
		g.Submit(run, r.now)
	case choice < 28 && len(r.assigned) > 0:
		r.finish(random.IntN(len(r.assigned)))
	case choice < 30 && len(r.assigned) > 0:
		a := r.assigned[0]
		r.assigned = r.assigned[1:]
		r.table.Receive(a.peer, &Progress{Token: a.task.Token, Returned: true, Later: choice == 29})
	case choice < 34:
		r.table.Receive(p, &Room{Group: g.Group, Slots: random.Uint32N(p.Hello.Slots + 1), Shared: choice > 30})
	case choice == 34:
		r.table.Receive(p, &Room{Group: g.Group, Draining: true})
	case choice == 35:
		r.table.Disconnect(p)
	case choice == 36 && !g.Idle():
		g.Interrupt(g.oldestFirst()[0].run.ID())
	case choice == 37 && random.IntN(4) == 0:
		r.open(int(g.Group))
	default:
		r.pass(time.Duration(random.IntN(8)) * time.Second)
	}
}

// compareWithScan returns the first fault of a group after a dispatch, or "".
func (r *placeRig) compareWithScan(g *Group) string {
	named := map[string]bool{}
	for _, a := range g.oldestFirst() {
		place := a.run.Task.Place
		named[place] = true
		if a.stage == stageHeld && place != "" && a.at.seat.peer.Hello.Pool != place {
			return fmt.Sprintf("an attempt of %s runs in %s", place, a.at.seat.peer.Hello.Pool)
		}
		if a.stage == stageWaiting && scanFor(g, a) != nil {
			return fmt.Sprintf("an attempt of %q waits, although a worker has room", place)
		}
	}
	for n := range g.lines {
		if a := (&attempt{line: &g.lines[n], index: n}); g.choose(a) != scanFor(g, a) {
			return "the heap of " + a.line.Name + " has not chosen the least busy worker"
		}
	}

	for _, s := range g.seats {
		named[s.peer.Hello.Pool] = true
		before := s.asked
		s.ask()
		if !before.equals(&s.asked) {
			return fmt.Sprintf("a worker was asked for %+v, want %+v", before, s.asked)
		}
	}
	delete(named, "")
	delete(named, "p")
	if got, want := slices.Sorted(maps.Keys(g.places)), slices.Sorted(maps.Keys(named)); !slices.Equal(got, want) {
		return fmt.Sprintf("got the places %q, want %q", got, want)
	}
	return ""
}

func scanFor(g *Group, a *attempt) (best *seat) {
	for _, s := range g.seats {
		if a.accepts(s.peer) && s.hasSlot() && s.roomFor(a.index) > 0 && (best == nil || s.peer.compare(best.peer) < 0) {
			best = s
		}
	}
	return best
}
