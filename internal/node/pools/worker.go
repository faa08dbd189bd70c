package pools

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/timers"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program"
)

// trialPause delays the start of a suspect. If it ends the process, the suspects that came with it have
// been returned by then, and are not blamed.
const trialPause = 200 * time.Millisecond

// ErrLeaseExpired is the reason of WorkerConfig.Exit.
var ErrLeaseExpired = errors.New("lease expired")

// WorkerConfig configures a Worker. No callback may call the worker.
type WorkerConfig struct {
	Slots      int
	Activities []program.Activity          // for their Concurrency
	Send       func(group uint16, f Frame) // to the owner that was reached last
	// Start runs a job, and reports to Done and Heartbeat as an activity.Pool does for an attempt with a
	// permit. Interrupt ends the context of a job that has started. Only Tick, Receive and Abort call them.
	Start, Interrupt func(*Job)
	Refuse           func(*Job, *msg.Error) // ends the calls of a job; only Receive calls it
	Exit             func(why error)        // the process must end at once
}

// Worker has the attempts of a process. Its owner calls Tick at Next.
type Worker struct {
	config   WorkerConfig
	now      msg.Time
	timers   timers.Set[*Worker]
	owners   []owner // by log group
	jobs     map[uint64]*Job
	limits   map[string]*concurrency // by activity
	running  int                     // jobs that have not ended
	suspect  *Job                    // that has not ended; nil: none
	shared   bool                    // log groups compete for the slots
	turns    uint64                  // counts the free slots that log groups have got
	listing  bool                    // listCallers is planned
	draining bool
	ending   bool // Abort has followed Drain
}

// owner is the owner of a log group, as a worker knows it.
type owner struct {
	reached bool
	drained bool // it sends no more tasks
	lease   time.Duration
	expiry  *timers.Timer[*Worker]
	running int
	wanted  int    // while slots are shared
	quota   int    // the same
	ranks   []Rank // the same
	turn    uint64 // Worker.turns at its last free slot
	told    Room   // last
}

// Job is an attempt at a worker.
type Job struct {
	*Task
	CancelRequested bool // for WorkerConfig.Interrupt: the engine has given up the step

	group    uint16
	received msg.Time
	began    msg.Time  // if state.Began
	beat     *Progress // the last heartbeat; nil: none
	state    Progress
	started  bool
	calling  bool // its function waits in calls
	stopped  bool // its context has ended
}

// NewWorker returns a worker that has reached no owner.
func NewWorker(c WorkerConfig) *Worker {
	w := &Worker{config: c, timers: timers.New[*Worker](), jobs: map[uint64]*Job{}, limits: map[string]*concurrency{}}
	for _, a := range c.Activities {
		if a.Concurrency > 0 {
			w.limits[a.Name] = &concurrency{left: a.Concurrency}
		}
	}
	return w
}

// Run returns the attempt of a job, for a process whose clock shows a time at Start. It always has a
// ticket, so that its runner reports when the function returns.
func (j *Job) Run(now msg.Time) *msg.TaskRun {
	r := &msg.TaskRun{Target: j.Target, Task: j.Task.Task, Ticket: &msg.Ticket{TellAfter: j.TellAfter}}
	if j.Task.RealRun != 0 {
		r.Task.Run, r.Task.Nonce = j.Task.RealRun, uint64(r.Task.Run)
	}
	if j.Within > 0 {
		r.Task.Deadline = now.Add(j.Within)
	}
	return r
}

// SetTime sets the time, which is above 0 and never goes back. It comes before other methods.
func (w *Worker) SetTime(now msg.Time) { w.now = now }

// Tick does what is due.
func (w *Worker) Tick() {
	for due := w.timers.Pop(w.now); due != nil; due = w.timers.Pop(w.now) {
		due.Fire(w)
	}
}

// Next returns the time for the next Tick, or 0.
func (w *Worker) Next() msg.Time { return w.timers.Next() }

// Running returns the number of slots in use.
func (w *Worker) Running() int { return w.running }

// Idle reports whether the worker has no attempt, and no outcome that is not durable.
func (w *Worker) Idle() bool { return len(w.jobs) == 0 }

// Drained reports whether the process can end after Drain, and cost no attempt.
func (w *Worker) Drained() bool {
	return w.Idle() && !slices.ContainsFunc(w.owners, func(o owner) bool { return o.reached && !o.drained })
}

// jobsOf returns the jobs of a log group, in the order of their tokens.
func (w *Worker) jobsOf(group uint16) (list []*Job) {
	for _, token := range slices.Sorted(maps.Keys(w.jobs)) {
		if j := w.jobs[token]; j.group == group {
			list = append(list, j)
		}
	}
	return list
}

func (w *Worker) send(group uint16, f Frame) {
	if w.owners[group].reached {
		w.config.Send(group, f)
	}
}

// Reached reports to a new owner of a log group, or on a new connection. The number of log groups
// never changes.
func (w *Worker) Reached(k remote.Claim, groups int, lease time.Duration) {
	if w.owners == nil {
		w.owners = make([]owner, groups)
	}
	o := &w.owners[k.Group]
	jobs := w.jobsOf(k.Group)
	report := &remote.Report{Claim: k}
	w.timers.Disarm(o.expiry)
	o.reached = true
	o.lease = lease
	o.told = Room{}

	for _, j := range jobs {
		j.state.Of = new(j.Run(0).Party())
		report.Live = append(report.Live, remote.Attempt{Token: j.Token})
	}
	w.send(k.Group, report)

	for _, j := range jobs {
		if j.beat != nil {
			w.send(k.Group, j.beat)
		}
		if s := &j.state; s.Began || s.Answered || s.Ended {
			w.sendState(j)
		}
	}
	w.share()
}

// Lost notes that a log group has no owner, and when its last frame arrived.
func (w *Worker) Lost(group uint16, heard msg.Time) {
	o := &w.owners[group]
	o.reached, o.wanted = false, 0
	w.share()
	if invariant.Mutated(invariant.KeepContexts) {
		return
	}

	o.expiry = w.timers.Arm(heard.Add(o.lease), func(*Worker) {
		jobs := w.jobsOf(group)
		for _, j := range jobs {
			w.stop(j)
		}

		// The worker must be gone before the owner gives it up, after 1.5 leases. A process that was frozen has
		// had no time to stop its functions, so they still get an eighth of a lease.
		o.expiry = w.timers.Arm(max(heard.Add(o.lease*5/4), w.now.Add(o.lease/8)), func(*Worker) {
			if at := slices.IndexFunc(jobs, func(j *Job) bool { return !j.state.Ended }); at >= 0 {
				w.config.Exit(fmt.Errorf("%w: activity %s has not returned though its context has ended, and another worker may repeat it", ErrLeaseExpired, jobs[at].Task.Task.Activity))
			}
		})
	})
}

// Receive handles a frame of the owner that was reached last for its log group.
func (w *Worker) Receive(f Frame) {
	switch f := f.(type) {
	case *Task:
		w.accept(f)
	case *Room:
		o := &w.owners[GroupOf(f, len(w.owners))]
		o.wanted = int(f.Slots)
		o.ranks = f.Ranks
		o.drained = f.Draining
		w.share()
	case *Progress:
		if j := w.jobs[f.Token]; j != nil && j.isCalling() && f.Err != nil {
			w.config.Refuse(j, f.Err)
		}
	case *Cancel:
		if j := w.jobs[f.Token]; j != nil {
			j.CancelRequested = f.Requested
			w.stop(j)
		}
	case *remote.Taken:
		for _, token := range f.Tokens {
			if j := w.jobs[token]; j != nil && j.state.Ended {
				delete(w.jobs, token)
			}
		}
	}
}

// accept starts a task, or returns it.
func (w *Worker) accept(t *Task) {
	group := remote.GroupOf(t.Token, len(w.owners))
	o := &w.owners[group]
	switch {
	case w.jobs[t.Token] != nil:
		w.sendState(w.jobs[t.Token])
		return
	case w.draining || w.running >= w.config.Slots || (w.shared && o.running >= o.quota):
		w.compete(group)
		w.send(group, &Progress{Token: t.Token, Returned: true})
		return
	case t.Suspect && w.suspect != nil, !w.limits[t.Task.Activity].take(applicant{group, t.Rank, w.now}):
		w.send(group, &Progress{Token: t.Token, Returned: true, Later: true})
		return
	}

	j := &Job{Task: t, group: group, received: w.now, state: Progress{Token: t.Token}}
	w.jobs[t.Token] = j
	w.running++
	o.running++
	if !t.Suspect {
		w.start(j)
		return
	}
	w.suspect = j
	w.timers.Arm(w.now.Add(trialPause), func(*Worker) { w.start(j) })
}

func (w *Worker) start(j *Job) {
	if j.stopped {
		return
	}
	j.started = true
	if j.Within > 0 && w.now > j.received {
		// The time for which the job has waited here counts towards its deadline.
		task := *j.Task
		task.Within = max(j.Within-time.Duration(w.now-j.received), 1)
		j.Task = &task
	}
	w.config.Start(j)
}

// stop ends the context of a job.
func (w *Worker) stop(j *Job) {
	if j.stopped || j.state.Ended {
		return
	}
	j.stopped = true
	if j.started {
		w.config.Interrupt(j)
	} else {
		w.Done(j, &msg.TaskOutcome{Use: &msg.Use{Ended: true, Alone: true}})
	}
}

// Heartbeat passes on the detail of a heartbeat.
func (w *Worker) Heartbeat(j *Job, detail msg.Payload) {
	detail.Body = detail.Body[:min(len(detail.Body), frameBytesMax)] // the engine refuses it all the same
	j.beat = &Progress{Token: j.Token, Beat: true, Value: detail}
	w.send(j.group, j.beat)
}

// Done passes on the outcome of a job, or its msg.Use.
func (w *Worker) Done(j *Job, o *msg.TaskOutcome) {
	s, use := &j.state, o.Use
	if s.Ended {
		return
	}

	if use == nil || !use.Alone {
		j.setOutcome(o)
	}
	if use != nil {
		s.Began = use.Began
		s.Ended = use.Ended
		j.began = w.now.Add(-use.Ago)
	}
	if s.Ended {
		w.release(j)
	}

	w.sendState(j)
	if s.Ended && invariant.Mutated(invariant.ForgetCompletions) {
		delete(w.jobs, j.Token)
	}
}

func (j *Job) setOutcome(o *msg.TaskOutcome) {
	s, t := &j.state, &j.Task.Task
	output, err := o.Output, o.Err
	s.Answered = true
	s.Retryable = o.Retryable
	s.Stored = o.Stored
	s.Pause = o.Pause
	s.Streams = o.Streams

	switch {
	case o.Fault != "":
		err = msg.Errorf(msg.CodeUnavailable, "%s", msg.Private(o.Fault))
		s.Retryable = true
	case t.Silent:
		output = msg.Payload{}
	}

	if err.Size() > valueBytesMax && err.Code == msg.CodePanic {
		err = err.Shortened(valueBytesMax / 2)
	}
	s.Value, s.Err = msg.Limited("activity", t.Activity, output, err, valueBytesMax)
	s.Uncertain = o.Uncertain || s.Err != err
	s.Retryable = s.Retryable && s.Err == err
}

func (w *Worker) sendState(j *Job) {
	state := j.state
	if state.Began {
		state.Ago = time.Duration(w.now - j.began)
	}
	w.send(j.group, &state)
}

// Drain returns all further tasks.
func (w *Worker) Drain() {
	w.draining = true
	w.share()
}

// Abort ends the contexts of all jobs. Their owners assign them again. After Drain, the process must exit
// within exitWait, or keep its connections.
func (w *Worker) Abort() {
	w.ending = w.draining
	w.share()
	for _, token := range slices.Sorted(maps.Keys(w.jobs)) {
		w.stop(w.jobs[token])
	}
}

// Hello returns the Hello of a worker that runs a pool of a program. Pool may name a place.
func Hello(d *program.Description, name, pool string, slots int) *remote.Hello {
	h := &remote.Hello{App: d.App, Code: d.CodeVersion, Session: name, Pool: pool, Slots: uint32(slots), Keeps: true, Nonces: true}
	for _, a := range d.Activities {
		if a.Pool == msg.PoolOf(pool) {
			h.Services = append(h.Services, a.Name)
		}
	}
	return h
}
