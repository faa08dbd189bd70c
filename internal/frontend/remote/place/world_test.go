package place_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/place"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: an actor is active in one process at a time, all culprits reach quarantine, at a single server
// only they do, and no attempt waits for long beside healthy, idle processes.
// Method: one goroutine runs the tables of a server or a cluster, and simulated processes, in virtual
// time; a seed decides everything. Processes exit, are killed, hang and return, lose connections, and are
// ended by inputs. The server restarts, or log groups move. A second wave of work follows an idle hour.
// At the end, a culprit meets a job whose retries come late.

var (
	seeds = flag.Int("seeds", 0, "number of simulated worlds; 0: the default")
	only  = flag.Int("seed", -1, "run only this world, and print its trace")
)

const (
	lease       = 3 * time.Second
	attemptsMax = 5
	groupsMax   = 3
	// idleWaitMax is a lease, the 10 s for which a gate stays open, and time for frames.
	idleWaitMax = lease + 12*time.Second
	// turnMax is how long a process keeps the turn of a suspect, also of one that has gone elsewhere.
	turnMax = 10 * time.Second
	// deathsMax ends a world whose culprits are never found.
	deathsMax = 200
)

type world struct {
	random *rand.Rand
	clock  time.Duration
	events timers.Set[*world]
	lines  *strings.Builder // nil: no trace

	latency, restart, boot time.Duration // of a frame, of the supervisor, of an application
	endByInput             func(*process)

	nodes     []*node
	groups    int
	slots     uint32 // of each process
	owners    [groupsMax]owner
	processes []*process // that live
	jobs      map[uint64]*job
	busyAt    time.Duration // when a process has last been busy or unhealthy

	started, deaths, evictions, quarantined int
}

type node struct {
	w       *world
	number  int
	table   *place.Table
	planned msg.Time
}

type owner struct {
	node  *node
	claim remote.Claim
}

// job is an invocation, with the state that the engine keeps of it.
type job struct {
	name   string
	token  uint64
	target remote.Target
	takes  time.Duration
	kills  bool
	then   func() // follows its end

	number, blame uint32
	attempt       *place.Attempt // that a table has; nil: none
	settled       bool
	status        uint16 // 0: it has not ended
}

// failure is the panic value of a failed check.
type failure string

func (w *world) fail(format string, arguments ...any) {
	panic(failure(fmt.Sprintf(format, arguments...)))
}

func (w *world) trace(format string, arguments ...any) {
	if w.lines != nil {
		fmt.Fprintf(w.lines, "%12v %s\n", w.clock.Round(time.Millisecond), fmt.Sprintf(format, arguments...))
	}
}

func (w *world) now() msg.Time { return 1 + msg.Time(w.clock) }

func (w *world) after(d time.Duration, f func()) { w.events.Arm(w.now().Add(d), func(*world) { f() }) }

func (w *world) upTo(d time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(d) + 1))
}

func oneOf[T any](w *world, values ...T) T { return values[w.random.IntN(len(values))] }

func newWorld(seed uint64) *world {
	w := &world{random: rand.New(rand.NewPCG(seed, 1)), events: timers.New[*world](), jobs: map[uint64]*job{}, groups: 1, slots: uint32(seed % 3)}
	const ms = time.Millisecond
	w.latency, w.restart, w.boot = oneOf(w, ms/10, 2*ms), oneOf(w, 5*ms, 100*ms, time.Second), oneOf(w, 0, 50*ms, 500*ms)
	w.endByInput = oneOf(w, (*process).exit, (*process).exit, func(p *process) { p.die(0) }, func(p *process) { p.die(lease) })
	for n := range oneOf(w, 1, 1, 2) {
		w.nodes = append(w.nodes, &node{w: w, number: n})
		if n > 0 {
			w.groups = groupsMax
		}
	}
	for _, n := range w.nodes {
		n.open()
	}
	w.owners[0].node = w.nodes[0]
	for group := 0; len(w.nodes) > 1 && group < w.groups; group++ {
		w.moveGroup(group)
	}
	for range oneOf(w, 1, 1, 2, 3) {
		w.after(w.upTo(5*time.Second), w.startProcess)
	}
	return w
}

// open gives the node a new table.
func (n *node) open() {
	w := n.w
	n.table, n.planned = place.New(w.now(), place.Config{Lease: lease, AttemptsMax: attemptsMax, Quarantine: true, Seed: w.random.Uint64()}), 0
	if len(w.nodes) > 1 {
		n.table.JoinCluster(w.groups)
		for at := time.Duration(0); at <= 2*lease; at += 300 * time.Millisecond {
			w.after(at, func() { n.step((*place.Table).Beat) })
		}
	}
	n.step((*place.Table).Open)
}

// step gives an input to the table and performs its effects, as package pool does.
func (n *node) step(input func(*place.Table)) {
	n.table.Tick(n.w.now())
	input(n.table)
	for _, e := range n.table.Effects() {
		n.perform(e)
	}
	if next := n.table.Next(); next > 0 && next != n.planned {
		n.planned = next
		n.w.after(time.Duration(next-n.w.now()), func() { n.step(func(*place.Table) {}) })
	}
}

func (n *node) perform(e place.Effect) {
	w := n.w
	var j *job
	if e.Attempt != nil {
		j = w.jobs[e.Attempt.Token]
	}
	var l *link
	if e.Process != nil {
		l, _ = e.Process.Owner.(*link)
	}
	switch e.Kind {
	case place.EffectSettle:
		w.after(w.upTo(5*time.Millisecond), func() {
			if j.attempt == e.Attempt {
				j.settled = true
				n.step(func(t *place.Table) { t.Settled(e.Attempt) })
			}
		})
	case place.EffectQuarantined:
		n.checkQuarantine(j)
	case place.EffectEnded:
		w.ended(j, e.Attempt)
	case place.EffectLeft:
		w.trace("node %d: %s has left: %s", n.number, e.Process.Hello.Session, e.Process.Left)
		l.p.fence()
	case place.EffectTaken:
		l.toProcess(func() {
			maps.DeleteFunc(l.p.runs, func(token uint64, r *run) bool { return token == e.Token && r.ended })
		})
	case place.EffectForward: // the simulated processes make no requests
	case place.EffectAssign:
		if l.closed || j.number > 1 && !j.settled && !e.Attempt.Inherited {
			w.fail("attempt %d of %s is assigned without a connection, or before the calls of the last one have ended", j.number, j.name)
		}
		n.checkSlots(e.Process, e.Attempt)
		l.toProcess(func() { l.p.handle(l, e.Kind, &e.Attempt.Assignment, nil) })
	case place.EffectEvict:
		w.evictions++
		if w.random.IntN(10) == 0 { // the rare loss of an eviction
			w.after(0, func() { w.breakConnections(l.p) })
		}
		fallthrough
	default:
		l.toProcess(func() { l.p.handle(l, e.Kind, nil, e.Message) })
	}
}

// checkQuarantine checks a job that has come into quarantine. An operator decides about it, soon or after the
// idle hour. A node of a cluster may blame an innocent job for the culprit of another node.
func (n *node) checkQuarantine(j *job) {
	w := n.w
	w.quarantined++
	if w.trace("%s is in quarantine", j.name); !j.kills && len(w.nodes) == 1 {
		w.fail("innocent %s is in quarantine", j.name)
	}
	a, again := j.attempt, !j.kills || w.random.IntN(4) == 0
	w.after(oneOf(w, time.Second, 2*time.Hour), func() {
		n.step(func(t *place.Table) {
			if j.attempt == a && !t.Decide(j.name, j.token, again) {
				w.fail("%s has left the quarantine", j.name)
			}
		})
	})
}

// submit gives the current attempt of a job to the owner of its log group.
func (w *world) submit(j *job, inherited bool) {
	j.settled, j.attempt = false, &place.Attempt{Fingerprint: msg.FingerprintOf(j.name), Blame: j.blame, Inherited: inherited,
		Assignment: remote.Assignment{Token: j.token, Attempt: j.number, Invocation: remote.Invocation{Request: j.name, Flow: j.name, Target: j.target}}}
	if j.target.Type == "missing" {
		j.attempt.StartBy = w.now().Add(j.takes)
	}
	w.owners[remote.GroupOf(j.token, w.groups)].node.step(func(t *place.Table) { t.Submit(j.attempt) })
}

// ended ends a job, or plans its next attempt.
func (w *world) ended(j *job, a *place.Attempt) {
	if j.attempt != a {
		w.fail("attempt %d of %s has ended twice", a.Attempt, j.name)
	}
	j.attempt = nil
	if a.Completion.Lost != "" {
		w.trace("attempt %d of %s is lost; blame %d", j.number, j.name, a.Blame)
		w.after(remote.AttemptsRetry.Pause(j.number), func() { w.submit(j, false) })
		j.number, j.blame = j.number+1, a.Blame
		return
	}
	j.status = a.Completion.Result.Status
	w.trace("%s ends with %d", j.name, j.status)
	for _, p := range w.processes { // its record is durable
		if r := p.runs[j.token]; r != nil && r.ended {
			delete(p.runs, j.token)
		}
	}
	w.after(w.upTo(2*time.Second), j.then)
}

// addJobs makes invocations of a target, one after the other.
func (w *world) addJobs(target remote.Target, group, count int, takes time.Duration, kills bool) {
	if count == 0 {
		return
	}
	j := w.newJob(target, group, takes, kills)
	j.then = func() { w.addJobs(target, group, count-1, takes, kills) }
	w.submit(j, false)
}

// newJob returns a job before its first attempt.
func (w *world) newJob(target remote.Target, group int, takes time.Duration, kills bool) *job {
	j := &job{name: fmt.Sprint(target, "#", len(w.jobs)), token: uint64((len(w.jobs)+1)*w.groups + group%w.groups), target: target, takes: takes, kills: kills, number: 1,
		then: func() {}}
	w.jobs[j.token] = j
	return j
}

// addWave plans work and faults. Each fault from outside may count against an innocent job, so there are few.
func (w *world) addWave(wave int) {
	const ms = time.Millisecond
	for n := range oneOf(w, 0, 4, 4, 12) {
		target := oneOf(w, remote.Target{App: "a", Type: "T", ID: fmt.Sprint(wave, "-", n)}, remote.Target{App: "a", Type: "T", ID: fmt.Sprint(wave, "-", n)}, remote.Target{App: "a", Type: "s"})
		w.after(w.upTo(time.Second), func() {
			w.addJobs(target, n, 1+w.random.IntN(8), oneOf(w, ms, ms, time.Second, time.Second, 20*time.Second), false)
		})
	}
	for n := range oneOf(w, 0, 1, 1, 2) {
		w.after(w.upTo(8*time.Second), func() {
			w.addJobs(remote.Target{App: "a", Type: "T", ID: fmt.Sprint("culprit", wave, "-", n)}, n, 1, oneOf(w, ms, ms, 300*ms, 2*time.Second), true)
		})
	}
	w.addJobs(remote.Target{App: "a", Type: "missing"}, wave, 1, time.Minute, false)
	for range w.random.IntN(3) {
		w.after(w.upTo(20*time.Second), w.harmProcess)
	}
	for range w.random.IntN(4) {
		w.after(w.upTo(20*time.Second), func() {
			if len(w.nodes) > 1 {
				w.moveGroup(w.random.IntN(w.groups))
			} else if w.random.IntN(3) == 0 {
				w.restartServer()
			}
		})
	}
}

// addLateRetries plans an innocent job that has lost many attempts without blame, as to deployments, and a new culprit.
// The job's retries then pause for up to 5 s, which is longer than a gate waits by itself. If the next process did not
// wait for them, the job would start after the culprit each time, and be blamed for it.
func (w *world) addLateRetries() {
	old := w.newJob(remote.Target{App: "a", Type: "T", ID: "old"}, w.random.IntN(w.groups), 20*time.Second, false)
	old.number = 8 + w.random.Uint32N(8)
	w.submit(old, false)

	// The culprit may outlast the pause, but not the 10 s for which a gate lets it run alone.
	w.after(w.upTo(8*time.Second), func() {
		w.addJobs(remote.Target{App: "a", Type: "T", ID: "culprit"}, w.random.IntN(w.groups), 1, w.upTo(8*time.Second), true)
	})
}

func (w *world) startProcess() {
	w.started++
	p := &process{w: w, hello: remote.Hello{Session: fmt.Sprint("p", w.started), App: "a", Types: []string{"T"}, Services: []string{"s"}, Slots: w.slots},
		upAt: w.clock + w.boot, links: make([]*link, len(w.nodes)), actors: map[string]*actor{}, runs: map[uint64]*run{}}
	w.processes = append(w.processes, p)
	w.trace("%s joins", p.hello.Session)
	p.connect()
}

func (w *world) harmProcess() {
	if len(w.processes) == 0 {
		return
	}
	switch p := oneOf(w, w.processes...); w.random.IntN(4) {
	case 0:
		p.exit()
	case 1:
		p.die(0)
	case 2:
		w.breakConnections(p)
	default:
		p.thawAt = w.clock + w.upTo(4*lease)
		w.trace("%s hangs until %v", p.hello.Session, p.thawAt)
		p.cut(lease)
		p.after(0, p.connect)
	}
}

func (w *world) breakConnections(p *process) {
	w.trace("%s loses its connections", p.hello.Session)
	p.cut(0)
	p.after(w.upTo(lease/2), p.connect)
}

// inherit gives the attempts of a log group to its new owner.
func (w *world) inherit(group int) {
	for _, token := range slices.Sorted(maps.Keys(w.jobs)) {
		if j := w.jobs[token]; j.attempt != nil && int(remote.GroupOf(token, w.groups)) == group {
			w.submit(j, true)
		}
	}
}

func (w *world) moveGroup(group int) {
	o := &w.owners[group]
	if o.claim.Epoch > 0 {
		o.node.step(func(t *place.Table) { t.StopGroup(t.GroupOf(uint64(group))) })
	}
	o.node, o.claim = oneOf(w, w.nodes...), remote.Claim{Group: uint16(group), Epoch: o.claim.Epoch + 1}
	w.trace("log group %d moves to node %d", group, o.node.number)
	o.node.step(func(t *place.Table) { t.OpenGroup(o.claim) })
	w.inherit(group)
	for _, p := range w.processes {
		p.routes[group] = nil
		p.after(w.upTo(time.Second), func() { p.follow(group) })
	}
}

// restartServer restarts a single server, which places new invocations without waiting for reports.
func (w *world) restartServer() {
	w.trace("the server restarts")
	w.nodes[0].open()
	for _, p := range w.processes {
		p.fence()
		w.breakConnections(p)
	}
	w.inherit(0)
}

func (p *process) fence() {
	for _, a := range p.actors {
		a.fenced = true
	}
}

func (w *world) checkActivation(at *process, target remote.Target) {
	for _, p := range w.processes {
		if a := p.actors[target.ID]; a != nil && !a.fenced {
			w.fail("%v is active in %s and in %s", target, p.hello.Session, at.hello.Session)
		}
	}
}

// checkWaits checks the time until the next event, in which nothing changes.
func (w *world) checkWaits(next time.Duration) {
	if len(w.processes) == 0 || slices.ContainsFunc(w.processes, func(p *process) bool { return !p.isHealthy() || p.isBusy() }) {
		w.busyAt = next
	}
	most := idleWaitMax + 2*turnMax*time.Duration(len(w.nodes)-1)
	if next-w.busyAt <= most {
		return
	}
	for _, n := range w.nodes {
		for a := range n.table.Waiting {
			if a.Wait != place.WaitQuarantine && a.Invocation.Target.Type != "missing" && next-time.Duration(a.Since) > most {
				w.fail("%s waits for over %v beside idle processes: %s", a.Invocation.Request, most, a.Wait)
			}
		}
	}
}

// run runs the world to its end. It returns the failed check, if there is one.
func (w *world) run() (wrong string) {
	defer func() {
		p := recover()
		if f, ok := p.(failure); ok {
			wrong = string(f)
		} else if p != nil {
			panic(p)
		}
	}()
	w.addWave(0)
	w.after(time.Hour, func() { w.addWave(1) })
	w.after(4*time.Hour, w.addLateRetries)
	for next := w.events.Next(); next > 0; next = w.events.Next() {
		w.checkWaits(time.Duration(next - 1))
		w.clock = time.Duration(next - 1)
		if w.events.Pop(next).Fire(w); w.deaths > deathsMax {
			w.fail("%d processes have ended", w.deaths)
		}
	}
	for _, token := range slices.Sorted(maps.Keys(w.jobs)) {
		j, want := w.jobs[token], uint16(200)
		if j.kills {
			want = 500
		} else if j.target.Type == "missing" {
			want = 404
		}
		if j.status != want {
			w.fail("%s has ended with status %d, want %d", j.name, j.status, want)
		}
	}
	return ""
}

func tracedWorld(seed uint64) (trace, wrong string) {
	w := newWorld(seed)
	w.lines = new(strings.Builder)
	wrong = w.run()
	return w.lines.String(), wrong
}

func TestWorlds(t *testing.T) {
	if *only >= 0 {
		if trace, wrong := tracedWorld(uint64(*only)); wrong != "" {
			t.Fatal("\n" + trace + wrong)
		}
		return
	}
	deaths, evictions, quarantined := 0, 0, 0
	count := cmp.Or(*seeds, fulltest.Count(100, 1000))
	for seed := range uint64(count) {
		w := newWorld(seed)
		if wrong := w.run(); wrong != "" {
			t.Errorf("%s; for its trace: go test ./internal/frontend/remote/place -run TestWorlds -seed=%d", wrong, seed)
		}
		deaths, evictions, quarantined = deaths+w.deaths, evictions+w.evictions, quarantined+w.quarantined
	}
	t.Logf("%d worlds, %d deaths of processes, %d evictions, %d times in quarantine", count, deaths, evictions, quarantined)
	if deaths == 0 || evictions == 0 || quarantined == 0 {
		t.Error("got no death, no eviction or no quarantine, want all")
	}
}

// In this cluster, a process returns after its lease, is the first to report an actor to a new owner, and ends. The
// process that runs the actor by then has not reported yet.
func TestAttemptWaitsForReportsAgainWhenItsActorsProcessEnds(t *testing.T) {
	if wrong := newWorld(14884).run(); wrong != "" {
		t.Error(wrong)
	}
}

func TestWorldIsDeterministic(t *testing.T) {
	for seed := range uint64(10) {
		first, _ := tracedWorld(seed)
		if second, _ := tracedWorld(seed); first != second {
			t.Errorf("seed %d: two runs have different traces", seed)
		}
	}
}
