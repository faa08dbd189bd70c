package live

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/pace"
	"github.com/holdfast-io/holdfast/internal/node/pools"
	"github.com/holdfast-io/holdfast/internal/node/session"
	"github.com/holdfast-io/holdfast/internal/program"
)

// RunnerConfig configures a Runner.
type RunnerConfig struct {
	Session    session.ClientConfig // without Path, Handler and Follower
	Program    program.Program
	WithClient func(client.Conn) program.Program // returns Program, whose activities have a client
	Name       string                            // no other process has it
	Pool       string                            // or a place in it
	Slots      int
	DrainMax   time.Duration
	Scheduler  pace.Scheduler // nil: attempts are not paced
}

// Runner is a worker. It is safe for concurrent use.
type Runner struct {
	config RunnerConfig
	logger *slog.Logger
	client *session.Client
	local  *activity.Pool
	failed chan error

	// order is held while a step may start or interrupt jobs. These wait until mu is free, because the
	// pool calls done with its own locks.
	order   sync.Mutex
	effects []effect

	mu       sync.Mutex
	worker   *pools.Worker
	clock    clock
	owners   []*session.Conn // by log group; nil: none is reached
	runs     map[*pools.Job]*msg.TaskRun
	lease    time.Duration // of the owner that was reached last
	draining atomic.Bool
	drained  chan struct{} // gets a token when the worker is
}

var _ session.Follower = (*Runner)(nil)

// effect starts or interrupts the attempt of a job.
type effect struct {
	start   *pools.Job // nil: interrupt
	refusal *msg.Error // not nil: only its calls end
	run     *msg.TaskRun

	requested bool // of an interrupt: see pools.Job.CancelRequested
}

// NewRunner returns a Runner, which does nothing before Run.
func NewRunner(c RunnerConfig) *Runner {
	r := &Runner{config: c, logger: c.Session.Logger, failed: make(chan error, 1), drained: make(chan struct{}, 1), runs: map[*pools.Job]*msg.TaskRun{}}
	c.Session.Path = Path
	c.Session.Handler = greeter{config: &r.config}
	c.Session.Follower = r
	r.client = session.NewClient(c.Session)

	conn := client.HTTP("http://localhost", client.WithHTTPClient(&http.Client{Transport: transport{r.client}}))
	r.local = activity.New(activity.Config{
		Program: program.OnWorker(c.WithClient(conn), c.Name, c.Pool), RunningMax: c.Slots, LeftBehindMax: c.Slots + 1, Logger: r.logger, StopWait: r.stopWait,
		Gate: pace.NewGate(nil, c.Scheduler, r.logger),
	})

	r.worker = pools.NewWorker(pools.WorkerConfig{
		Slots: c.Slots, Activities: c.Program.Describe().Activities, Exit: r.fail,
		Send: func(group uint16, f pools.Frame) { send(r.owners[group], f) },
		Start: func(j *pools.Job) {
			r.runs[j] = j.Run(msg.TimeOf(time.Now()))
			r.effects = append(r.effects, effect{start: j, run: r.runs[j]})
		},
		Refuse: func(j *pools.Job, err *msg.Error) {
			r.effects = append(r.effects, effect{run: r.runs[j], refusal: err})
		},
		Interrupt: func(j *pools.Job) {
			r.effects = append(r.effects, effect{run: r.runs[j], requested: j.CancelRequested})
		},
	})

	r.clock.start(func() {
		r.step(func() {
			r.clock.planned = 0
			r.worker.Tick()
		})
	})
	return r
}

// greeter makes the Hello of a worker.
type greeter struct {
	session.Idle
	config *RunnerConfig
}

// Hello implements session.Handler.
func (g greeter) Hello() *remote.Hello {
	d := g.config.Program.Describe()
	return pools.Hello(&d, g.config.Name, g.config.Pool, g.config.Slots)
}

func (r *Runner) fail(err error) {
	select {
	case r.failed <- err:
	default:
	}
}

// step is note for a function that may start or interrupt jobs.
func (r *Runner) step(do func()) {
	r.order.Lock()
	defer r.order.Unlock()
	r.note(do)
	for _, e := range r.effects {
		if j := e.start; j != nil {
			done := func(_ msg.Partition, o *msg.TaskOutcome) { r.note(func() { r.done(j, o) }) }
			heartbeat := func(_ msg.Partition, o *msg.TaskOutcome) { r.note(func() { r.heartbeat(j, o) }) }
			scope := r.local.NewScope(done, heartbeat)
			scope.Unrepeatable = !j.Repeatable
			scope.Submit([]*msg.TaskRun{e.run})
		} else if e.refusal != nil {
			r.local.RefuseCalls(e.run.Party(), e.refusal)
		} else {
			r.local.InterruptRun(e.run, e.requested)
		}
	}
	clear(r.effects)
	r.effects = r.effects[:0]
}

// note calls a function that uses the worker.
func (r *Runner) note(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.worker.SetTime(r.clock.now())
	do()
	r.clock.plan(r.worker.Next())
	if r.draining.Load() && r.worker.Drained() {
		select {
		case r.drained <- struct{}{}:
		default:
		}
	}
}

func (r *Runner) heartbeat(j *pools.Job, o *msg.TaskOutcome) {
	switch {
	case o.Calls != nil:
		r.worker.ReportCalls(j, *o.Calls)
	default:
		r.worker.Heartbeat(j, o.Output)
	}
}

func (r *Runner) done(j *pools.Job, o *msg.TaskOutcome) {
	r.worker.Done(j, o)
	if o.Use != nil && o.Use.Ended {
		delete(r.runs, j)
	}
}

// Reached implements session.Follower.
func (r *Runner) Reached(k remote.Claim, groups int, to *session.Conn, w *remote.Welcome) {
	r.step(func() {
		r.worker.Tick() // the new owner must not renew a lease that has expired
		if r.owners == nil {
			r.owners = make([]*session.Conn, groups)
		}
		r.owners[k.Group] = to
		r.lease = w.WorkerLease
		r.worker.Reached(k, groups, w.WorkerLease)
	})
}

// Lost implements session.Follower.
func (r *Runner) Lost(group uint16, heard time.Time) {
	r.step(func() {
		r.owners[group] = nil
		r.worker.Lost(group, r.clock.at(heard))
		r.worker.Tick() // after a freeze, the contexts end before a request finds another node
	})
}

// Frame implements session.Follower.
func (r *Runner) Frame(from *session.Conn, t session.FrameType, body []byte) error {
	f, err := decode(t, body)
	if err == nil {
		r.step(func() {
			if len(r.owners) > 0 && r.owners[pools.GroupOf(f, len(r.owners))] == from {
				r.worker.Receive(f)
			}
		})
	}
	return err
}

// Ready returns an error while the worker drains, or has no server.
func (r *Runner) Ready() error {
	if r.draining.Load() {
		return errors.New("the worker is draining")
	}
	return r.client.Ready()
}

// Stats counts the attempts of the worker.
func (r *Runner) Stats() activity.Stats { return r.local.Stats() }

// abortWait is how long a worker waits for functions whose contexts it has ended at its own end.
const abortWait = time.Second

// Run works until ctx ends, and then drains. It returns an error if the server refuses the worker, or a
// function has outlived its lease: then the process must end. Call it once.
//
// Unfinished reports that functions still run. After a drain the session then outlives Run, so that no
// attempt is repeated before its function has returned or the process has ended: for at most 1.5 leases.
func (r *Runner) Run(ctx context.Context) (unfinished bool, err error) {
	connected, disconnect := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := r.client.Run(connected); err != nil {
			r.fail(err)
		}
	})

	if err = r.work(ctx); err == nil {
		err = r.drain()
	}

	var lease time.Duration
	r.step(func() {
		r.worker.Abort()
		unfinished = r.worker.Running() > 0
		lease = r.lease
	})

	end := func() {
		disconnect()
		running.Wait()
		r.clock.timer.Stop()
		_ = r.local.Close(connected) // drain has logged the functions that still run
	}
	if err != nil || !unfinished {
		end()
		return unfinished, err
	}

	// Keep the session while functions run, or their attempts would be repeated beside them.
	go func() {
		defer end()
		_, _ = r.awaitDrained(lease * 3 / 2) // the caller has been told to end the process
	}()
	return true, nil
}

// checkEvery is how often a worker checks whether it has a server, for its log.
const checkEvery = time.Second

// work waits until ctx ends or the worker fails, and logs when it finds or loses its server.
func (r *Runner) work(ctx context.Context) error {
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for first, logged := r.client.Connected(), ""; ; {
		select {
		case <-ctx.Done():
			return nil
		case err := <-r.failed:
			return err
		case <-first:
			first = nil
		case <-tick.C:
		}

		switch err, failure := r.client.Ready(), r.client.Failure(); {
		case err == nil && logged != "working":
			logged = "working"
			r.logger.Info("working", "worker", r.config.Name, "pool", r.config.Pool, "slots", r.config.Slots, "server", r.config.Session.Server)
		case err != nil && first != nil && login.IsRejected(failure):
			return fmt.Errorf("connect to %s: %w", r.config.Session.Server, failure)
		case err != nil && logged != "waiting":
			logged = "waiting"
			r.logger.Warn("waiting for the server", "server", r.config.Session.Server, "error", errors.Join(err, failure))
		}
	}
}

// stopWait is activity.Config.StopWait.
func (r *Runner) stopWait(*msg.TaskRun) time.Duration {
	if !r.draining.Load() {
		return 0
	}
	return r.config.DrainMax
}

// drain lets the attempts finish, and ends their contexts after DrainMax.
func (r *Runner) drain() error {
	r.note(func() {
		r.draining.Store(true)
		r.worker.Drain()
		r.logger.Info("draining", "attempts", r.worker.Running(), "timeout_ms", r.config.DrainMax.Milliseconds())
	})
	if drained, err := r.awaitDrained(r.config.DrainMax); drained || err != nil {
		return err
	}

	r.step(func() {
		if n := r.worker.Running(); n > 0 {
			r.logger.Warn("attempts have not finished in time: other workers repeat them", "attempts", n)
		} else if !r.worker.Idle() {
			r.logger.Warn("the server has not confirmed the last outcomes: it may repeat their attempts")
		}
		r.worker.Abort()
	})
	_, err := r.awaitDrained(abortWait)
	return err
}

func (r *Runner) awaitDrained(most time.Duration) (drained bool, err error) {
	select {
	case <-r.drained:
		return true, nil
	case err = <-r.failed:
	case <-time.After(most):
	}
	return false, err
}
