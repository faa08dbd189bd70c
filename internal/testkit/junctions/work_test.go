//go:build integration

package junctions

import (
	"github.com/holdfast-io/holdfast"
)

// This file has the rows: the kinds of work, and the way in which each one is begun.

// work is a kind of work. One of step, last, turns and plan begins it.
type work struct {
	name    string
	code    string // the name of its own code
	home    string // the workflow or the entity that keeps it
	subject string // the path of the run that operators' commands name

	step  func(*handles, *runCtx) *future     // in the boss; the result is nil if the boss does not await it
	last  func(*handles, *runCtx) error       // in the boss, which returns at once
	turns map[string]func(*handles, *deskCtx) // in the desk: "begin", and the commands that it has instead of operators
	plan  string                              // the members of a schedule of the job

	requests map[string]func(*site) error // of operators, in place of those for runs

	lock, queue place // at the lock of the desk, and in the queue
	backfill    bool  // the times of the plan are past
	creates     bool  // it waits for the initialiser of the desk
	receives    bool  // the run receives the request at once
	onWorker    bool
	limited     bool // its service has a limit
	fromSource  bool
}

// place is the place of work in a line. A guard or a filler waits behind it.
type place int

const (
	nowhere place = iota
	holding
	waiting
)

const (
	bossRun = "/v1/workflows/boss/x"
	jobRun  = "/v1/workflows/job/x"
	deskRun = "/v1/workflows/desk/x" // does not exist

	schedulePath = "/v1/schedules/job/x"

	// firstTime ends the id of a schedule's first run. The work is the second time, which waits for that run.
	firstTime = "T00:01:00Z"
)

var none = holdfast.None

var (
	update = work{name: "update", code: add, home: desk, subject: bossRun, lock: waiting,
		step: func(h *handles, ctx *runCtx) *future { return h.add.Start(ctx, "x", none) }}
	message = work{name: "message", code: add, home: desk, subject: bossRun, lock: waiting,
		step: func(h *handles, ctx *runCtx) *future { h.add.Send(ctx, "x", none); return nil }}
	unreadUpdate = work{name: "update that its caller leaves", code: add, home: desk, subject: bossRun, lock: waiting,
		last: func(h *handles, ctx *runCtx) error { h.add.Start(ctx, "x", none); return nil }}
	firstMessage   = work{name: "message to a new entity", code: add, home: desk, subject: bossRun, step: message.step, creates: true}
	delayedMessage = work{name: "delayed message", code: add, home: desk, subject: bossRun,
		step: func(h *handles, ctx *runCtx) *future { h.add.Send(ctx, "x", none, holdfast.At(due)); return nil }}
	reminder = work{name: "reminder", code: add, home: desk, subject: deskRun, turns: map[string]func(*handles, *deskCtx){
		"begin":   remind,
		"replace": remind,
		"cancel":  func(_ *handles, ctx *deskCtx) { ctx.CancelReminder("r") },
	}}
	raisedEvent = work{name: "raised event", code: moved, home: desk, subject: bossRun, lock: waiting,
		step: func(h *handles, ctx *runCtx) *future {
			return holdfast.Go(ctx, func(ctx *runCtx) (void, error) { return none, h.moved.Raise(ctx, none) })
		}}
	sentEvent = work{name: "sent event", code: moved, home: desk, subject: bossRun, lock: waiting,
		step: func(h *handles, ctx *runCtx) *future { h.moved.Send(ctx, none); return nil }}

	sentRun    = work{name: "sent run", code: job, home: job, subject: jobRun, step: sendJob}
	calledRun  = work{name: "called run", code: job, home: job, subject: jobRun, step: startJob(holdfast.CancelChild)}
	delayedRun = work{name: "delayed run", code: job, home: job, subject: jobRun,
		step: func(h *handles, ctx *runCtx) *future { h.job.Send(ctx, "x", "", holdfast.At(due)); return nil }}
	lockingRun = work{name: "run that waits for a lock", code: job, home: job, subject: jobRun, step: sendJob, lock: waiting}
	tailCall   = work{name: "tail call", code: job, home: boss, subject: bossRun,
		last: func(h *handles, ctx *runCtx) error { _, err := h.job.Tail(ctx, "x", ""); return err }}
	lockedRun = work{name: "run that holds a lock", code: job, home: job, subject: jobRun, step: sendJob, lock: holding}
	runPermit = work{name: "permit of a run", code: job, home: job, subject: jobRun, step: sendJob, queue: holding}
	runTicket = work{name: "ticket of a run", code: job, home: job, subject: jobRun, step: sendJob, queue: waiting}

	cancelledChild = work{name: "child with CancelChild", code: job, home: boss, subject: bossRun, step: startJob(holdfast.CancelChild)}
	abandonedChild = work{name: "child with AbandonChild", code: job, home: boss, subject: bossRun, step: startJob(holdfast.AbandonChild)}
	unreadChild    = work{name: "child that its parent does not await", code: job, home: boss, subject: bossRun,
		step: func(h *handles, ctx *runCtx) *future { abandonedChild.step(h, ctx); return nil }}
	awaitedChild = work{name: "child with WaitForChild", code: job, home: boss, subject: bossRun, step: startJob(holdfast.WaitForChild)}

	calledActivity = work{name: "called activity", code: act, home: boss, subject: bossRun, step: startActivity}
	workerActivity = work{name: "activity on a worker", code: act, home: boss, subject: bossRun, step: startActivity, onWorker: true}
	attemptTicket  = work{name: "ticket of an attempt", code: act, home: boss, subject: bossRun, step: startActivity, queue: waiting}
	sentActivity   = work{name: "activity sent by a run", code: act, home: boss, subject: bossRun,
		step: func(h *handles, ctx *runCtx) *future { h.act.Send(ctx, none); return nil }}
	entityActivity = work{name: "activity sent by an entity", code: act, home: desk, subject: deskRun, turns: map[string]func(*handles, *deskCtx){
		"begin": func(h *handles, ctx *deskCtx) { h.act.Send(ctx, none) },
	}}

	signal = work{name: "signal", code: paid, home: job, subject: jobRun, step: func(h *handles, ctx *runCtx) *future {
		h.job.Send(ctx, "x", "")
		h.paid.Send(ctx, "x", none, holdfast.At(due))
		return nil
	}}
	earlySignal = work{name: "signal before its run begins", code: paid, home: job, subject: jobRun, step: func(h *handles, ctx *runCtx) *future {
		h.job.Send(ctx, "x", "", holdfast.At(due))
		h.paid.Send(ctx, "x", none)
		return nil
	}}

	schedule = work{name: "schedule", code: job, home: job, subject: jobRun + "@2000-01-01" + firstTime,
		plan: `"cron":"1,2 0 1 1 *","overlap":"wait"`}
	singleTime = work{name: "schedule with one time", code: job, home: job, subject: jobRun + "@2000-01-01T00:03:00Z",
		plan: `"at":"2000-01-01T00:03:00Z"`}
	backfill = work{name: "backfill", code: job, home: job, subject: jobRun + "@1999-12-31" + firstTime,
		plan: `"cron":"1,2 0 31 12 *","overlap":"wait"`, backfill: true}
)

func remind(h *handles, ctx *deskCtx) { h.add.Remind(ctx, "r", holdfast.At(due), none) }

func sendJob(h *handles, ctx *runCtx) *future {
	h.job.Send(ctx, "x", "")
	return nil
}

func startJob(policy holdfast.ClosePolicy) func(*handles, *runCtx) *future {
	return func(h *handles, ctx *runCtx) *future {
		return h.job.Start(ctx, "x", "", holdfast.OnParentClose(policy))
	}
}

func startActivity(h *handles, ctx *runCtx) *future { return h.act.Start(ctx, none) }

// begin has the work accepted, with the runs that keep it pending.
func (s *site) begin() {
	w := s.work
	if w.lock == waiting {
		s.must("POST /v1/workflows/guard/ahead", "")
	}
	if w.queue == waiting || s.version.refusing {
		s.must("POST /v1/workflows/filler/ahead", `""`)
	}
	if s.version.refusing {
		s.must("POST /v1/workflows/filler/backlog", `""`)
	}
	if w.code == deployment {
		s.must("POST /deployments", `{"uri":"`+receiverURL+`"}`)
	}
	if w.limited {
		s.must("PATCH "+limitPath, `{"concurrency":1}`)
	}
	if w.subject == endpointPath {
		s.setEndpoint()
	}
	switch {
	case w.plan != "":
		s.must("PUT "+schedulePath, `{"input":"",`+w.plan+`}`)
	case w.turns != nil:
		s.must("POST /v1/entities/desk/x/do", `"begin"`)
	default:
		s.must("POST "+bossRun, `""`)
	}
	if w.code == quote {
		s.ask()
	}
	if w.code == edition {
		s.upgrade()
	}
	if w.fromSource {
		s.deliver()
	}
	if w.backfill {
		s.must("POST "+schedulePath+"/backfill?from=24h", "")
	}
	if w.lock != nowhere && w.code == job {
		s.must("POST /v1/workflows/guard/behind", "")
	}
	if w.queue != nowhere && !s.version.refusing {
		s.must("POST /v1/workflows/filler/behind", `""`)
	}
}
