package world

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/pools"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// The defaults of package server.
const (
	workerSlots = 16
	drainMax    = 30 * time.Second
)

// workersDefault is the number of workers of a pool, unless Config.Workers names it.
const workersDefault = 2

// fleet has the workers of a world. Without pools it plans no event and draws no random number.
type fleet struct {
	pools   []string // whose workers have been started
	places  []string // the same
	workers []*worker
	starts  int
	runs    map[uint64]*msg.TaskRun // by token: as the engine has asked for them
}

// worker is the process of a worker. It does with events what a live.Runner does with goroutines.
type worker struct {
	*group   // only its life and its guests
	stepped  *pools.Worker
	name     string
	place    string // its successor has the same one
	program  program.Program
	version  int
	alarm    alarm
	links    []*workLink
	owners   []workOwner // by log group
	jobs     []*workerJob
	cut      time.Duration // until when it reaches no node
	draining bool
}

// workerJob is a job whose function has not returned.
type workerJob struct {
	*pools.Job
	run      *msg.TaskRun
	code     *guest // nil: it has not begun
	start    *start // nil: it has no permit, or has not begun
	time     stopwatch
	stopped  bool // its context has ended
	stubborn bool // its function does not notice that
	waits    bool // its code has returned, and its end is planned

	context context.Context // of its code
	cancel  context.CancelFunc
}

// alarm plans the ticks of a stepped value.
type alarm struct{ at msg.Time }

// steppedNow is the time of tables and workers, which is never 0.
func (w *World) steppedNow() msg.Time { return 1 + msg.Time(w.clock) }

// set plans a call of tick for a time, or 0, unless an earlier one is planned.
func (a *alarm) set(l *life, next msg.Time, tick func()) {
	if next == 0 || (a.at != 0 && a.at <= next) {
		return
	}

	a.at = next
	l.after(max(0, time.Duration(next-l.process.world.steppedNow())), func() {
		if a.at == next {
			a.at = 0
			tick()
		}
	})
}

// deployWorkers starts the workers of new pools, and replaces those of an older version.
func (w *World) deployWorkers() {
	for _, k := range slices.Clone(w.fleet.workers) {
		if k.version != w.upgrades {
			k.drain(drainMax)
		}
	}

	for _, a := range w.program.Describe().Activities {
		if a.Pool == "" || slices.Contains(w.fleet.pools, a.Pool) {
			continue
		}
		if w.fleet.runs == nil {
			w.fleet.runs = map[uint64]*msg.TaskRun{}
		}
		w.fleet.pools = append(w.fleet.pools, a.Pool)
		w.startPool(a.Pool)
	}
}

// startPool starts the workers of a pool. Unless Config.Workers names their place, each has one of its own: pool/1 and so on.
func (w *World) startPool(pool string) {
	count := w.config.Workers[pool]
	if !w.configures(pool) {
		count = workersDefault
	}
	for n := range count {
		w.startPlace(fmt.Sprint(pool, "/", n+1), 1)
	}
	for _, name := range slices.Sorted(maps.Keys(w.config.Workers)) {
		if msg.IsPlace(name) && msg.PoolOf(name) == pool {
			w.startPlace(name, 0)
		}
	}
}

// startPlace starts the workers of a new place: as many as Config.Workers says, or else a default number.
func (w *World) startPlace(name string, otherwise int) {
	if slices.Contains(w.fleet.places, name) {
		return
	}
	w.fleet.places = append(w.fleet.places, name)
	count, named := w.config.Workers[name]
	if !named {
		count = otherwise
	}
	for range count {
		w.startWorker(name)
	}
}

// providePlace gives a worker to the place of an attempt, which may be empty, unless the test has set the workers of its pool.
func (w *World) providePlace(name string) {
	if name != "" && !w.configures(msg.PoolOf(name)) {
		w.startPlace(name, 1)
	}
}

// configures reports whether Config.Workers names a pool, or a place in it.
func (w *World) configures(pool string) bool {
	return slices.ContainsFunc(slices.Sorted(maps.Keys(w.config.Workers)), func(name string) bool { return msg.PoolOf(name) == pool })
}

func (w *World) startWorker(place string) {
	w.fleet.starts++
	p := &process{world: w, number: firstGuest + w.fleet.starts, openings: 1}
	k := &worker{
		group: &group{life: life{process: p, uncounted: true}, world: w}, name: fmt.Sprint("worker-", w.fleet.starts),
		place: place, program: w.program, version: w.upgrades, owners: make([]workOwner, w.config.Groups),
	}
	k.executors.init(k.group)
	k.activities.init(k.group)
	k.stepped = pools.NewWorker(pools.WorkerConfig{
		Slots: k.slots(), Activities: k.program.Describe().Activities, Start: k.startJob, Interrupt: k.interruptJob, Refuse: k.refuseCall,
		Send: func(group uint16, f pools.Frame) { k.owners[group].link.sendUp(f) },
		Exit: func(why error) { k.after(0, func() { k.exit(why.Error()) }) },
	})
	w.fleet.workers = append(w.fleet.workers, k)
	w.trace.Line(w.clock, "%s of pool %s starts", k.name, msg.PoolOf(place))
	for p := range w.processes {
		k.dial(p)
	}
}

func (k *worker) slots() int { return cmp.Or(k.world.config.Slots, workerSlots) }

// step calls a function that uses the stepped worker.
func (k *worker) step(do func()) {
	k.stepped.SetTime(k.world.steppedNow())
	do()
	k.alarm.set(&k.life, k.stepped.Next(), func() { k.step(k.stepped.Tick) })
	if k.draining && k.stepped.Drained() {
		k.after(networkMax, func() { k.exit("it has drained") })
	}
}

// exit ends the process, and plans the start of another.
func (k *worker) exit(why string) {
	w := k.world
	w.trace.Line(w.clock, "%s ends: %s", k.name, why)
	k.end()
	for _, l := range k.links {
		l.closeAtNode(networkMax)
	}
	w.fleet.workers = slices.DeleteFunc(w.fleet.workers, func(o *worker) bool { return o == k })
	w.after(w.brief(downMax), nil, func() { w.startWorker(k.place) })
}

// drain is SIGTERM for a worker with a shutdown timeout.
func (k *worker) drain(timeout time.Duration) {
	if k.draining {
		return
	}
	k.world.trace.Line(k.world.clock, "%s drains", k.name)
	k.draining = true
	k.step(k.stepped.Drain)
	k.after(timeout, func() { k.step(k.stepped.Abort) })
	k.after(timeout+msg.LeaveAfter, func() { k.exit("its time is over") })
}

// disturb makes the faults of workers happen, and reports whether the process has died.
func (k *worker) disturb() (died bool) {
	w := k.world
	if w.faults.Happen(fault.WorkerDrain) {
		k.drain(drainMax >> (4 * w.faults.Details().IntN(3))) // a short timeout leaves functions behind
	}
	if w.faults.Happen(fault.WorkerCut) {
		k.cutOff()
	}
	died = w.faults.Happen(fault.WorkerCrash)
	if died {
		k.exit("fault: " + fault.WorkerCrash.String())
	}
	return died
}

func (k *worker) startJob(job *pools.Job) {
	j := &workerJob{Job: job, run: job.Run(k.now())}
	k.jobs = append(k.jobs, j)
	k.after(k.world.brief(time.Millisecond), func() {
		if j.stopped {
			k.endJob(j, nil)
		} else if !k.disturb() {
			k.runJob(j)
		}
	})
}

// runJob runs the code of a job. As at a node, its outcome follows later.
func (k *worker) runJob(j *workerJob) {
	w, r := k.world, j.run
	if asked := w.fleet.runs[j.Token]; asked != nil && asked.Task.Place != "" && asked.Task.Place != k.place {
		w.fail(ByInvariant, "an attempt of the place %s runs on %s of %s", asked.Task.Place, k.name, k.place)
	}
	w.countOverlaps(r.ID())
	j.time = k.startStopwatch(r)
	j.start = w.permits.begin(w.fleet.runs[j.Token], &k.life)
	if j.TellAfter > 0 {
		k.after(j.TellAfter, func() {
			k.done(j, &msg.TaskOutcome{Use: &msg.Use{Began: true, Ago: j.TellAfter, Alone: true}})
		})
	}
	var outcome *msg.TaskOutcome
	j.code = newGuest(k.group, "activity "+r.Task.Activity+" of "+r.Target.String(), j.time.deadline(), func(ctx context.Context) {
		j.context, j.cancel = context.WithCancel(context.WithValue(ctx, program.ResumptionKey{}, new(program.Resumption)))
		outcome = program.OnWorker(k.program, k.name, k.place).Perform(j.context, r, func(detail msg.Payload) {
			j.time.noteHeartbeat(j.code)
			if !j.stopped {
				k.step(func() { k.stepped.Heartbeat(j.Job, detail) })
			}
		})
	}, func() { k.planEnd(j, outcome) })
	j.code.reportCalls = func(calls msg.Calls) { k.step(func() { k.stepped.ReportCalls(j.Job, calls) }) }
	j.code.start()
}

// countOverlaps counts the attempts of a task that run with a context that has not ended.
func (w *World) countOverlaps(task msg.TaskID) {
	for _, k := range w.fleet.workers {
		for _, j := range k.jobs {
			if j.code != nil && !j.stopped && j.run.ID() == task {
				w.result.Overlaps++
			}
		}
	}
}

// planEnd plans the end of a job whose code has returned.
func (k *worker) planEnd(j *workerJob, outcome *msg.TaskOutcome) {
	w, t := k.world, &j.run.Task
	took := w.brief(attemptMax)
	most, late := j.time.remaining()
	if w.exiting {
		w.exiting = false
		k.after(took, func() { k.exit("the program ends its process") })
		return
	}

	took = min(took, max(most-1, 1))
	j.waits = true
	if !j.stopped && w.faults.Happen(fault.Executor) {
		took = w.faults.Time(delayMax)
		j.stubborn = w.faults.Details().IntN(4) == 0
	}
	switch {
	case took-msg.LeaveAfter > most:
		k.after(most+msg.LeaveAfter, func() { // it is left behind
			if !j.stopped {
				j.stopped = true
				k.done(j, late)
			}
		})
	case took >= most && !j.time.countsWhenLate(outcome):
		outcome = late
	}

	w.trace.Line(w.clock, "attempt %d of activity %s for %s takes %v at %s: %s", t.Attempt, t.Activity, j.Target, took, k.name, result(outcome))
	k.after(took, func() { k.endJob(j, outcome) })
}

func (k *worker) interruptJob(job *pools.Job) {
	j := k.jobs[slices.IndexFunc(k.jobs, func(j *workerJob) bool { return j.Job == job })]
	j.stopped = true
	if job.CancelRequested && j.code != nil {
		j.code.requestCancel(j.context, j.cancel)
	}
	k.after(0, func() { // not within the step
		switch {
		case j.waits && !j.stubborn:
			k.endJob(j, nil)
		case j.code != nil:
			j.code.interrupt()
		}
	})
}

// endJob reports that the function of a job has returned, unless it has done that.
func (k *worker) endJob(j *workerJob, outcome *msg.TaskOutcome) {
	at := slices.Index(k.jobs, j)
	if at < 0 {
		return
	}
	k.jobs = slices.Delete(k.jobs, at, at+1)
	j.start.end()
	use := &msg.Use{Ended: true, Began: j.code != nil, Ago: k.world.clock - j.time.begun, Alone: j.stopped}
	if use.Alone {
		outcome = new(msg.TaskOutcome)
	}
	outcome.Use = use
	k.done(j, outcome)
}

func (k *worker) done(j *workerJob, o *msg.TaskOutcome) { k.step(func() { k.stepped.Done(j.Job, o) }) }

// idle reports whether no worker has an attempt, or keeps an outcome.
func (f *fleet) idle() bool {
	return !slices.ContainsFunc(f.workers, func(k *worker) bool { return !k.stepped.Idle() })
}
