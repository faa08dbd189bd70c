//go:build integration

package junctions

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the one application of all cells, in the versions that the columns deploy.

type (
	void    = holdfast.Void
	future  = holdfast.Future[void]
	runCtx  = holdfast.WorkflowContext
	deskCtx = holdfast.UpdateContext[int]
)

// The names in the application. Each instance has the id x.
const (
	boss   = "boss"   // the workflow that sends or calls the work
	job    = "job"    // the workflow that is the work, or gets it as a signal
	desk   = "desk"   // the entity that gets the work, or sends it
	add    = "add"    // the update of the desk
	moved  = "moved"  // the event at the desk
	paid   = "paid"   // the signal of the job
	act    = "act"    // the activity
	news   = "news"   // the feed
	guard  = "guard"  // the workflow that locks the desk until the work is due
	filler = "filler" // the workflow that competes with the work in the queue
)

// The clock of a cell begins at epoch. The work is accepted at once, is befallen while it is pending,
// and takes effect when it is due.
var (
	epoch    = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	befallAt = epoch.Add(140 * time.Second) // after both times of the schedule
	due      = epoch.Add(3 * time.Minute)
)

// lingering is the time that the activity on a worker needs after the end of its context. It exceeds shutdownTimeout.
const lingering = 2500 * time.Millisecond

// version has the differences from the sound application.
type version struct {
	refusing  bool   // handlers return an error, and the queue has a backlog of one
	forgetful bool   // the boss is deleted when it has ended
	broken    string // a workflow that panics, or an entity that cannot be activated
	removed   string
	renamed   string
}

// handles are the declarations of one version.
type handles struct {
	boss, job, filler holdfast.Workflow[string, void]

	desk  holdfast.Entity[string, int]
	add   holdfast.Update[string, int, void, void]
	moved holdfast.Event[void]
	paid  holdfast.Signal[void]
	act   holdfast.Activity[void, void]
	news  holdfast.Feed[int]
}

// The ledger counts the effects of turns, which have none unless they commit.
var (
	ledger = holdfast.NewEntity[int]("ledger")
	note   = holdfast.NewUpdate[void, void](ledger, "note")
)

// fill is the activity that keeps others waiting until after the work is due.
var fill = holdfast.NewActivity[void, void]("fill")

// build is an application in the making.
type build struct {
	version
	handles
	work    *work
	perform func() // the effect of the activity
	parts   holdfast.Parts
}

func newApp(w *work, v version, perform func()) *holdfast.App {
	b := &build{version: v, work: w, perform: perform}
	b.bindFeed()
	b.bindWebhook()
	b.bindCount()
	b.bindDesk()
	b.bindJob()
	b.bindActivity()
	b.bindBoss()
	b.bindQueue()
	return holdfast.NewApp("junctions", b.parts, note.Handle(holdfast.Plain(func(ctx *deskCtx) error {
		ctx.State++
		return nil
	})))
}

// name returns the name of a declaration in this version.
func (b *build) name(first string) string {
	if first == b.renamed {
		return first + "-2"
	}
	return first
}

// alias returns the option that keeps the former name of a handler.
func (b *build) alias(first string) holdfast.HandleOption {
	if first == b.renamed {
		return holdfast.Alias(first)
	}
	return nil
}

// bind adds a part, unless one of the names that it needs is removed.
func (b *build) bind(part holdfast.Part, needs ...string) {
	if !slices.Contains(needs, b.removed) {
		b.parts = append(b.parts, part)
	}
}

func (b *build) panicAs(name string) {
	if b.broken == name {
		panic("broken")
	}
}

func (b *build) takeEffect(s holdfast.Sender) error {
	if b.work.code == news {
		b.news.Append(s, "x", 1)
	} else {
		note.Send(s, "x", none)
	}
	if b.refusing {
		return holdfast.ErrDenied
	}
	return nil
}

func (b *build) bindDesk() {
	b.desk = holdfast.NewEntity[int](desk)
	owner := b.desk
	if b.removed == add { // each declared update of a bound kind needs a binding
		owner = holdfast.NewEntity[int](desk)
	}
	b.add = holdfast.NewUpdate[void, void](owner, b.name(add), b.alias(add))
	b.bind(b.add.Handle(holdfast.Plain(func(ctx *deskCtx) error { return b.takeEffect(ctx) })), desk, add)

	keys := []holdfast.Ref{b.desk.Ref("x")}
	b.moved = holdfast.NewEvent(b.name(moved), func(void) []holdfast.Ref { return keys })
	b.bind(holdfast.On(b.desk, b.moved, func(ctx *holdfast.EventContext[int], _ void) error { return b.takeEffect(ctx) }), desk, moved)

	b.bind(holdfast.NewUpdate[string, void](b.desk, "do").Handle(holdfast.NoResult(func(ctx *deskCtx, verb string) error {
		b.work.turns[verb](&b.handles, ctx)
		return nil
	})), desk)
	var options holdfast.EntityOptions[int]
	if b.broken == desk {
		options.Activate = func(*int) error { return errors.New("broken") }
	}
	if b.work.creates {
		options.OnCreate = func(ctx *holdfast.InitContext) (int, error) {
			b.panicAs(desk)
			_, err := fill.Call(ctx, none)
			return 0, err
		}
	}
	b.bind(b.desk.Options(options), desk)
	b.bind(holdfast.NewWorkflow[void, void](guard).Handle(holdfast.Plain(func(ctx *runCtx) error { return ctx.Until(due) })).
		Locks(func(void) []holdfast.Ref { return keys }))
}

// replacement is the input of a run that replaces another one. It has no work of its own.
const replacement = "replacement"

func (b *build) bindJob() {
	if b.work.code == quote {
		b.bindRequest()
		return
	}
	if b.work.code == edition {
		b.bindEditions()
		return
	}
	b.job = holdfast.NewWorkflow[string, void](b.name(job))
	if b.removed != paid {
		b.paid = holdfast.NewSignal[void](b.job, b.name(paid), b.alias(paid))
	} else {
		b.paid = holdfast.NewSignal[void](holdfast.NewWorkflow[string, void](job), paid)
	}
	binding := b.job.Handle(holdfast.NoResult(func(ctx *runCtx, in string) (err error) {
		b.panicAs(job)
		isWork := in != replacement && !strings.HasSuffix(ctx.ID(), firstTime)
		if b.work.code == paid {
			_, err = b.paid.Receive(ctx).Await(ctx)
			isWork = true
		} else {
			err = ctx.Until(due)
		}
		if isWork && err == nil {
			note.Send(ctx, "x", none)
		}
		return err
	}))
	if b.work.lock != nowhere && b.work.code == job {
		binding.Locks(func(string) []holdfast.Ref { return []holdfast.Ref{b.desk.Ref("x")} })
	}
	b.bind(binding, job)
}

func (b *build) bindActivity() {
	// Without retries, an attempt that counts as failed shows.
	options := []holdfast.ActivityOption{holdfast.Retry{Never: []*holdfast.Error{holdfast.ErrFailed, holdfast.ErrDeadline, holdfast.ErrUnavailable, holdfast.ErrCancelled}}}
	if b.work.onWorker {
		options = append(options, holdfast.Pool(pool))
	}
	b.act = holdfast.NewActivity[void, void](b.name(act))
	if b.work.code == words {
		b.bind(b.act.Handle(holdfast.Plain(b.bindStream()), options...))
		return
	}
	b.bind(b.act.Handle(holdfast.Plain(func(ctx context.Context) error {
		err := sleepUntil(ctx, due)
		if err == nil {
			b.perform()
		} else if b.work.onWorker {
			time.Sleep(lingering)
		}
		return err
	}), options...), act)
}

func sleepUntil(ctx context.Context, t time.Time) error {
	select {
	case <-time.After(time.Until(t)):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// bindBoss binds the workflow that begins the work. It ends with the work, or when that is due if it has
// only sent it, or at the signal leave.
func (b *build) bindBoss() {
	b.boss = holdfast.NewWorkflow[string, void](boss)
	leave := holdfast.NewSignal[void](b.boss, "leave")
	binding := b.boss.Handle(holdfast.NoResult(func(ctx *runCtx, in string) error {
		b.panicAs(boss)
		if in == replacement {
			return nil
		}
		if b.work.last != nil {
			return b.work.last(&b.handles, ctx)
		}
		end := b.work.step(&b.handles, ctx)
		if end == nil {
			end = ctx.Timer(due.Sub(ctx.Now()))
		}
		first, err := holdfast.Select(ctx, end, leave.Receive(ctx))
		if first == end {
			_, err = end.Await(ctx)
		}
		return err
	}))
	if b.forgetful {
		binding.Retain(time.Second)
	}
	b.bind(binding, boss)
}

// bindQueue puts the job or the activity into a queue with one permit, if the cell needs that. Fillers
// keep the permit until after the work is due.
func (b *build) bindQueue() {
	queue, limits, until := holdfast.NewQueue("q"), holdfast.Limits{Concurrency: 1}, due.Add(10*time.Second)
	if b.refusing {
		limits.Backlog = 1
	}
	b.filler = holdfast.NewWorkflow[string, void](filler)
	b.parts = append(b.parts, queue.Options(holdfast.QueueOptions{Total: limits}),
		fill.Handle(holdfast.Plain(func(ctx context.Context) error { return sleepUntil(ctx, until) })),
		b.filler.Handle(func(ctx *runCtx, _ string) (void, error) {
			if b.work.code == act {
				return fill.Call(ctx, none)
			}
			return none, ctx.Until(until)
		}))
	switch {
	case b.work.queue == nowhere && !b.refusing, b.work.code == quote:
	case b.work.code == act:
		b.bind(fill.InQueue(queue, nil))
		b.bind(b.act.InQueue(queue, nil), act)
	default:
		b.bind(b.filler.InQueue(queue, nil))
		b.bind(b.job.InQueue(queue, nil), job)
	}
}
