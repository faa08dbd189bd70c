package pools

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
)

// LeaseDefault is the default of Config.Lease.
const LeaseDefault = 10 * time.Second

// SilenceMax returns the time without a frame after which a connection has ended. It leaves a worker
// most of its lease to find the next owner.
func SilenceMax(lease time.Duration) time.Duration { return lease / 3 }

// exitWait is the time from Room.Ending to the end of the process: a second for its functions to return, and
// another one to exit.
const exitWait = 2 * time.Second

// Config configures a Table.
type Config struct {
	Activities []program.Activity // that run on workers, sorted by name
	Lease      time.Duration
	LossesMax  uint32                       // workers that attempts of a task may lose in a row, before it is quarantined
	GivenUp    func(p *Peer, attempts int)  // reports a worker that is forgotten, and the attempts that it ran
	Counted    func(pool string, delta int) // reports a change of the attempts that run, or wait without a place; may be nil
}

// Table has the workers of a node, and its attempts for them. Its owner calls Tick before other methods,
// and at Next. No callback may call the table.
type Table struct {
	config Config
	now    msg.Time
	timers timerSet
	peers  []*Peer  // in the order in which they came
	groups []*Group // by number; nil: the node does not own it
	order  uint64   // counts attempts, seats and assignments

	settled  bool   // see awaitWorkers
	settling *timer // sets settled; nil: no log group has opened since the node started or joined

	stopping     bool       // see BeginStop
	unrepeatable []*attempt // see Unrepeatable, which removes the others
}

// New returns the table of a node with one log group.
func New(c Config) *Table {
	return &Table{config: c, timers: new(timers.New[*Table]()), groups: make([]*Group, 1)}
}

// Takes reports whether an attempt runs on workers. One whose place is in another pool than its activity does not, and
// the program refuses it. Takes reads only the configuration, so it needs no Tick and is safe for concurrent use.
func (t *Table) Takes(r *msg.TaskRun) bool {
	all := t.config.Activities
	at, found := slices.BinarySearchFunc(all, r.Task.Activity, func(a program.Activity, name string) int { return strings.Compare(a.Name, name) })
	return found && (r.Task.Place == "" || msg.PoolOf(r.Task.Place) == all[at].Pool)
}

// Tick sets the time, which is above 0 and never goes back, and does what is due.
func (t *Table) Tick(now msg.Time) {
	t.now = now
	for due := t.timers.Pop(now); due != nil; due = t.timers.Pop(now) {
		due.Fire(t)
	}
}

// Next returns the time for the next Tick, or 0.
func (t *Table) Next() msg.Time { return t.timers.Next() }

type timer = timers.Timer[*Table]

// timerSet hides a tree from the importers of package server, whose Server has a Table.
// See docs/design/code-structure.md#public-types-hide-the-engine.
type timerSet interface {
	Arm(due msg.Time, fire func(*Table)) *timer
	Disarm(t *timer)
	Pop(now msg.Time) *timer
	Next() msg.Time
}

func (t *Table) after(d time.Duration, do func()) *timer {
	return t.timers.Arm(t.now.Add(d), func(*Table) { do() })
}

// patience is the time after which a worker without its owner has stopped for certain.
func (t *Table) patience() time.Duration {
	if invariant.Mutated(invariant.GiveUpEarly) {
		return t.config.Lease / 2
	}
	return t.config.Lease * 3 / 2
}

// Groups yields the log groups of the node.
func (t *Table) Groups(yield func(*Group) bool) {
	for _, g := range t.groups {
		if g != nil && !yield(g) {
			return
		}
	}
}

// Peer is a worker, as a node knows it.
type Peer struct {
	Hello    *remote.Hello
	send     func(Frame) // nil: it has no connection
	giveUp   *timer
	seats    []*seat // one for each log group to which it has reported
	seed     uint64  // see score
	ownKey   uint32  // its name as a worker key
	running  int     // attempts of all log groups
	assigned uint64  // Table.order of its last task
	draining bool
	ending   bool // as in Room
}

// Draining reports whether the worker was asked to stop. Its end is then no failure of its attempts.
func (p *Peer) Draining() bool { return p.draining }

// Connect notes a connection of a worker, which replaces its last one. Send sends frames on it, in order.
func (t *Table) Connect(h *remote.Hello, send func(Frame)) (p *Peer, isNew bool) {
	at := slices.IndexFunc(t.peers, func(p *Peer) bool { return p.Hello.Session == h.Session })
	isNew = at < 0
	if isNew {
		slices.Sort(h.Services)
		at = len(t.peers)
		t.peers = append(t.peers, &Peer{Hello: h, seed: seedOf(h.Session), ownKey: msg.WorkerKeyOf(h.Session)})
		t.moveKeys()
	}

	p = t.peers[at]
	t.Disconnect(p)
	t.timers.Disarm(p.giveUp)
	p.send = send
	return p, isNew
}

// Disconnect notes that the connection of a worker has ended.
func (t *Table) Disconnect(p *Peer) {
	if p.send == nil {
		return
	}

	// The worker may still run its attempts, so they are given up only when it has stopped
	// for certain. The wait is shorter if it has announced its exit.
	wait := t.patience()
	if p.ending {
		wait = min(wait, exitWait)
	}
	p.send = nil
	p.giveUp = t.after(wait, func() { t.forget(p) })

	for _, s := range p.seats {
		s.current = false
		s.setRoom(Room{})
		s.taken = nil
	}
}

// forget gives up a worker and its attempts.
func (t *Table) forget(p *Peer) {
	t.peers = slices.DeleteFunc(t.peers, func(other *Peer) bool { return other == p })
	t.config.GivenUp(p, p.running)
	for g := range t.Groups {
		g.forget(p)
	}
	t.moveKeys()
}

// Receive handles a frame of a worker's present connection.
func (t *Table) Receive(p *Peer, f Frame) {
	// Draining concerns the whole worker, so it counts even if the frame's log group has just left this node.
	if room, ok := f.(*Room); ok && room.Draining {
		p.ending = p.ending || room.Ending
		if !p.draining {
			p.draining = true
			for _, s := range p.seats {
				s.noteChange()
			}
			t.moveKeys()
		}
	}

	g := t.groups[GroupOf(f, len(t.groups))]
	if g == nil || p.send == nil {
		return
	}
	if r, ok := f.(*remote.Report); ok && r.Claim == g.Claim {
		g.report(p, r.Live)
	}

	s := g.seatOf(p)
	if s == nil || !s.current {
		return // the frame is for an earlier owner
	}

	switch f := f.(type) {
	case *Progress:
		if h := s.held[f.Token]; h != nil {
			h.progress(f)
		}
	case *Room:
		if f.Offer != "" {
			s.noteOffer(f.Offer)
		}
		if f.Callers != nil {
			s.callers = f.Callers
		}
		if !s.room.Shared {
			s.asked = Room{Shared: true} // unlike any answer: the worker has only guessed it
		}
		s.setRoom(*f)
		if f.Draining {
			s.send(f)
		}
	}

	g.dispatch()
}

func (p *Peer) serves(a *program.Activity) bool {
	_, found := slices.BinarySearch(p.Hello.Services, a.Name)
	return found && msg.PoolOf(p.Hello.Pool) == a.Pool
}

func (p *Peer) state() string {
	switch {
	case p.send == nil:
		return answer.StateUnreachable
	case p.draining:
		return answer.StateDraining
	}
	return answer.StateServing
}

// Status describes the pools, by name, with the attempts of this node.
func (t *Table) Status() []answer.Pool {
	byName := map[string]*answer.Pool{}
	pool := func(name string) *answer.Pool {
		if byName[name] == nil {
			byName[name] = &answer.Pool{Name: name, Activities: []string{}, Workers: []answer.Worker{}}
		}
		return byName[name]
	}

	for n := range t.config.Activities {
		a := &t.config.Activities[n]
		one := pool(a.Pool)
		one.Activities = append(one.Activities, a.Name)
		if !slices.ContainsFunc(t.peers, func(p *Peer) bool { return p.serves(a) && p.state() == answer.StateServing }) {
			one.Unserved = append(one.Unserved, a.Name)
		}
		for g := range t.Groups {
			g.addWaits(&g.lines[n], one)
		}
	}

	places := placeList{}
	for _, p := range slices.SortedFunc(slices.Values(t.peers), func(a, b *Peer) int { return strings.Compare(a.Hello.Session, b.Hello.Session) }) {
		waiting := t.keyedFor(p)
		if p.send == nil && p.running+waiting == 0 {
			continue
		}

		h := p.Hello
		one := pool(msg.PoolOf(h.Pool))
		worker := answer.Worker{Name: h.Session, Version: h.Code, State: p.state(), Slots: int(h.Slots), Running: p.running, Waiting: waiting}
		if msg.IsPlace(h.Pool) {
			worker.Place = h.Pool
			places.addWorker(&worker)
		}
		one.Workers = append(one.Workers, worker)
		one.Running += p.running
		if p.state() == answer.StateServing {
			one.Slots += int(h.Slots)
		}
		for g := range t.Groups {
			if s := g.seatOf(p); s != nil {
				s.addHolders(one, nil)
			}
		}
	}

	places.addAttempts(t, pool)
	places.addTo(pool)

	list := []answer.Pool{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		list = append(list, *byName[name])
	}
	return list
}
