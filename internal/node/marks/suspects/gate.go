package suspects

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// groupsMax is the largest number of groups in a search. The series numbers of a search
	// begin with a multiple of it.
	groupsMax = 256

	// groups is the number of groups into which suspects are divided. Each restart leaves an
	// eighth of the suspects, so three restarts are enough for 512, the number of marks.
	groups = 8

	// closedFirst is the longest time for which a gate is closed after one death. It is
	// short, because most processes are ended from outside, and their next start should not
	// be delayed by long activities. The time doubles with each death.
	closedFirst = 200 * time.Millisecond

	// closedMax is the longest time for which a gate is ever closed. When groups are tried
	// one at a time, each group has all of it, and pause is the time for which a group that
	// still runs delays the next one.
	closedMax = 10 * time.Second
	pause     = time.Minute

	// drainMax is how long suspects wait for runs that have started before them. Most
	// handlers take much less.
	drainMax = 250 * time.Millisecond

	// arriveMax is how long a new process waits for its suspects. Durable inputs arrive with
	// the first steps of the loops; other callers may repeat their requests later or never.
	arriveMax = 20 * time.Millisecond

	// arriveAgainMax replaces arriveMax, within half of the closed time, for a suspect of several
	// deaths. If other work began just before it each time, it would be blamed for that work's crashes.
	arriveAgainMax = time.Second

	// knownMax is how long the gate remembers a suspect that does not arrive. It is longer
	// than the period of an hourly job. Until then, each run must be compared with it.
	knownMax = 2 * time.Hour
)

// isSlow reports whether groups are tried one at a time after a number of deaths in a row. A
// fast culprit is found after four. But if there are two culprits, a fast one may end the
// process before a slow one is found, so the two modes alternate.
func isSlow(deaths int) bool { return (deaths-1)/4%2 == 1 }

// tried reports whether the runs of a series are suspects on trial.
func tried(series uint32) bool { return series%groupsMax != 0 }

// OnTrial reports whether the caller must call Gate.Ended at the end of a run.
func OnTrial(t msg.Trial) bool { return tried(t.Series) }

// Run is a turn or an attempt of an activity on its way to an executor.
type Run[R any] struct {
	Input msg.Fingerprint
	Task  bool // an attempt of an activity
	Value R
	Trial msg.Trial // set by Gate.Begin

	Pausable bool // see Gate.Pause
}

// entry is a run that has not started.
type entry[R any] struct {
	Run[R]
	place     int // of a suspect in the order of trials
	withdrawn bool
}

// Gate starts suspects in groups while other runs wait. While it is open, other runs need not
// be submitted. It is not safe for concurrent use.
type Gate[R any] struct {
	suspects map[msg.Fingerprint]place // not arrived yet
	size     int                       // of a group
	turn     time.Duration             // for which a group runs alone
	closed   time.Duration             // longest time for which the gate is closed
	slow     bool                      // groups are tried one at a time

	waiting []*entry[R]                   // suspects
	late    []*entry[R]                   // suspects that arrived during a search; they wait for the next one
	held    []*entry[R]                   // other runs
	tasks   map[msg.Fingerprint]*entry[R] // the attempts and turns in waiting, late, held and crashPause
	begun   []Run[R]                      // to be returned by Begin
	group   map[msg.Fingerprint]struct{}  // suspects on trial that have not ended

	deaths     int // the most of any suspect
	awaited    int // absent suspects of several deaths; it counts only while the gate is fresh
	crashPause crashPause[R]

	series    uint32
	fresh     bool     // no run has started in this process
	forgetAt  msg.Time // when absent suspects are forgotten
	closedAt  msg.Time // 0: the gate is open
	quietAt   msg.Time // when the next group may start even if runs have not ended
	openUntil msg.Time // no search begins before
	pauseEnd  msg.Time // nor before this, while a suspect of the last group runs
}

// place is the position of a suspect in the order of trials.
type place struct {
	number int
	deaths uint8
}

// NewGate returns the gate for a new process. It is closed until the suspects have arrived,
// but at most until arriveMax or arriveAgainMax after now, which may lie ahead.
func NewGate[R any](now msg.Time, suspects []Suspect) *Gate[R] {
	g := &Gate[R]{tasks: map[msg.Fingerprint]*entry[R]{}}
	if g.Accuse(now, suspects); len(suspects) > 0 {
		g.fresh, g.closedAt = true, now
		g.awaitSuspects()
	}
	return g
}

// awaitSuspects sets the time until which a new gate waits for the absent suspects.
func (g *Gate[R]) awaitSuspects() {
	if !g.fresh || tried(g.series) {
		return
	}
	g.quietAt = after(g.closedAt, arriveMax)
	if g.awaited > 0 {
		g.quietAt = after(g.closedAt, min(g.closed/2, arriveAgainMax))
	}
}

// Accuse replaces the suspects that have not arrived. It is for a running process that takes
// over the work of one that has ended.
func (g *Gate[R]) Accuse(now msg.Time, suspects []Suspect) {
	g.suspects, g.forgetAt = map[msg.Fingerprint]place{}, after(now, knownMax)
	g.awaited = 0
	if len(suspects) == 0 {
		return
	}
	most := 1
	for n, s := range suspects {
		g.suspects[s.Input] = place{n, s.Deaths}
		most = max(most, int(s.Deaths))
		if s.Deaths > 1 {
			g.awaited++
		}
	}
	g.deaths = most
	g.size = (len(suspects) + groups - 1) / groups
	if g.slow = isSlow(most); g.slow {
		g.closed, g.turn = closedMax, closedMax
	} else {
		g.closed = min(closedFirst<<min(most-1, 8), closedMax)
		g.turn = g.closed / time.Duration(min(len(suspects), groups))
	}
}

// Inherit adds the suspects of a dead node that belong to a log group which this node takes
// over. All log groups of a node share a gate, because they share the process.
func (g *Gate[R]) Inherit(now msg.Time, suspects []Suspect, owns func(msg.Partition) bool) {
	if !slices.ContainsFunc(suspects, func(s Suspect) bool { return owns(s.Partition) }) {
		return
	}
	absent := g.suspects
	g.Accuse(now, suspects)
	for _, s := range suspects {
		if owns(s.Partition) {
			absent[s.Input] = g.suspects[s.Input]
		}
	}
	g.suspects = absent
}

func after(t msg.Time, d time.Duration) msg.Time { return t.Add(d) }

// Open reports whether runs that are not suspects may start.
func (g *Gate[R]) Open() bool { return g.closedAt == 0 }

// Absent yields the suspects that have not arrived, in any order.
func (g *Gate[R]) Absent() iter.Seq[msg.Fingerprint] { return maps.Keys(g.suspects) }

// ForgetAt returns the time at which Begin forgets the suspects that have not arrived.
func (g *Gate[R]) ForgetAt() msg.Time { return g.forgetAt }

// Passes reports whether a run may start without being submitted. It calls input only if
// necessary, because that may compute a hash.
func (g *Gate[R]) Passes(input func() msg.Fingerprint) bool {
	if g.closedAt > 0 || len(g.suspects) == 0 {
		return g.closedAt == 0
	}
	_, suspect := g.suspects[input()]
	return !suspect
}

// Forget removes a suspect that has arrived, here or at another process.
func (g *Gate[R]) Forget(input msg.Fingerprint) {
	if g.suspects[input].deaths > 1 {
		g.awaited--
		g.awaitSuspects()
	}
	delete(g.suspects, input)
}

// Trial returns the circumstances of a run that is not a suspect.
func (g *Gate[R]) Trial() msg.Trial { return msg.Trial{Series: g.series} }

// Submit adds a run. Begin returns it when it may start.
func (g *Gate[R]) Submit(r Run[R]) {
	e := &entry[R]{Run: r}
	known, suspect := g.suspects[r.Input]
	if suspect {
		g.Forget(r.Input)
		e.place, e.Trial.Deaths = known.number, known.deaths
	}

	switch {
	case r.Pausable && g.IsPaused():
		g.crashPause.attempts = append(g.crashPause.attempts, e)
	case suspect:
		if tried(g.series) {
			g.late = append(g.late, e)
		} else {
			g.waiting = append(g.waiting, e)
		}
	case g.closedAt > 0:
		g.held = append(g.held, e)
	default:
		g.start(e)
		return
	}
	g.tasks[r.Input] = e
}

// start adds a run to the result of Begin.
func (g *Gate[R]) start(e *entry[R]) {
	if e.withdrawn {
		return
	}
	delete(g.tasks, e.Input)
	e.Trial.Series = g.series
	g.begun = append(g.begun, e.Run)
}

// Ended notes that a run has ended. It does nothing if the run was not on trial. It reports
// whether the caller must call Begin.
func (g *Gate[R]) Ended(input msg.Fingerprint) (look bool) {
	_, onTrial := g.group[input]
	delete(g.group, input)
	return onTrial && len(g.group) == 0 && (g.closedAt > 0 || len(g.waiting) > 0)
}

// Withdraw removes an attempt of an activity that is not needed any more. If it has started
// already, Withdraw does the same as Ended.
// It returns the run if that has not started.
func (g *Gate[R]) Withdraw(task msg.Fingerprint) *Run[R] {
	if e := g.tasks[task]; e != nil {
		e.withdrawn = true
		delete(g.tasks, task)
		return &e.Run
	}
	g.Ended(task)
	return nil
}

// TakeBack is Withdraw for an attempt or a turn that still counts as running if it has begun.
func (g *Gate[R]) TakeBack(task msg.Fingerprint) *Run[R] {
	if g.tasks[task] == nil {
		return nil
	}
	return g.Withdraw(task)
}

// Idle reports whether no run waits.
func (g *Gate[R]) Idle() bool {
	return len(g.waiting)+len(g.late)+len(g.held)+len(g.crashPause.attempts) == 0
}

// MayDelayAbsent reports whether a suspect that has not arrived would wait for one that runs. The caller must then call
// Ended even if the gate is open and idle.
func (g *Gate[R]) MayDelayAbsent() bool { return g.slow && len(g.group) > 0 && len(g.suspects) > 0 }

// Holds reports whether a run waits.
func (g *Gate[R]) Holds(input msg.Fingerprint) bool { return g.tasks[input] != nil }

// Begin returns the runs that may start now.
func (g *Gate[R]) Begin(now msg.Time) (begun []Run[R]) {
	if now >= g.forgetAt {
		clear(g.suspects)
	}
	for g.decide(now) {
	}
	begun, g.begun = g.begun, nil
	return begun
}

// decide performs the next step of the search and reports whether there was one.
func (g *Gate[R]) decide(now msg.Time) bool {
	switch {
	case g.closedAt == 0 && g.IsPaused() && now >= g.resumeAt():
		g.resume(now)
	case g.closedAt == 0 && (len(g.waiting) == 0 || now < g.nextSearch()):
		return false
	case g.closedAt == 0:
		g.closedAt, g.quietAt = now, after(now, min(drainMax, g.closed/2))
	case !g.quiet(now):
		return false
	case len(g.waiting) == 0 || g.slow && tried(g.series) || now >= after(g.closedAt, g.closed):
		g.open(now)
	default:
		g.startGroup(now)
	}
	return true
}

// quiet reports whether the next group may start.
func (g *Gate[R]) quiet(now msg.Time) bool {
	switch {
	case now >= g.quietAt:
		return true
	case tried(g.series):
		return len(g.group) == 0
	}
	return g.fresh && len(g.suspects) == 0
}

// startGroup starts the next group of suspects.
func (g *Gate[R]) startGroup(now msg.Time) {
	if !tried(g.series) {
		sorting.Slice(g.waiting, func(a, b *entry[R]) int { return cmp.Compare(a.place, b.place) })
	}
	if g.series%groupsMax < groupsMax-1 {
		g.series++
	}
	size := min(g.size, len(g.waiting))
	g.group = make(map[msg.Fingerprint]struct{}, size)
	for _, e := range g.waiting[:size] {
		if g.start(e); !e.withdrawn {
			g.group[e.Input] = struct{}{}
		}
	}
	g.waiting = slices.Delete(g.waiting, 0, size)
	g.quietAt = min(after(now, g.turn), after(g.closedAt, g.closed))
}

// open starts all other runs. It also starts the remaining suspects, unless groups are tried
// one at a time. Late suspects wait for the next search.
func (g *Gate[R]) open(now msg.Time) {
	g.series = (g.series/groupsMax + 1) * groupsMax
	closed := min(time.Duration(now-g.closedAt), g.closed) // a late call of Begin must not delay the next search
	g.openUntil, g.pauseEnd, g.closedAt, g.fresh = after(now, closed), 0, 0, false
	if g.slow {
		g.pauseEnd = after(now, pause)
	} else {
		g.held, g.waiting = slices.Concat(g.waiting, g.held), nil
	}
	for _, e := range g.held {
		g.start(e)
	}
	g.waiting, g.late, g.held = append(g.waiting, g.late...), nil, nil
}

// Next returns the time at which the caller must call Begin again even if no run is submitted
// or ends; 0 if that is not necessary.
func (g *Gate[R]) Next() msg.Time {
	switch {
	case g.closedAt > 0:
		return g.quietAt
	case g.IsPaused() && (len(g.waiting) == 0 || g.resumeAt() < g.nextSearch()):
		return g.resumeAt()
	case len(g.waiting) > 0:
		return g.nextSearch()
	}
	return 0
}

// nextSearch returns the time from which an open gate may close again.
func (g *Gate[R]) nextSearch() msg.Time {
	if len(g.group) > 0 || invariant.Mutated(invariant.PauseWithoutTrial) {
		return max(g.openUntil, g.pauseEnd)
	}
	return g.openUntil
}
