//go:build integration

package junctions

import (
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the work in scopes.

const stopRule = "the stop of a scope ends its activities"

var (
	bossTimedOut = ends(boss, "deadline_exceeded")

	scopedPromise = work{name: "promise with a timeout", code: act, home: boss, subject: bossRun,
		step: func(_ *handles, ctx *runCtx) *future {
			scope, _ := ctx.WithTimeout(due.Sub(ctx.Now()))
			return &holdfast.NewPromise[void](scope).Future
		}}

	stoppedOnWorker = work{name: "stopped activity on a worker", code: act, home: boss, subject: bossRun, step: stopped(startActivity), onWorker: true}
	stoppedTicket   = work{name: "stopped attempt with a ticket", code: act, home: boss, subject: bossRun, step: stopped(startActivity), queue: waiting}
	stoppedChild    = work{name: "stopped child", code: job, home: boss, subject: bossRun, step: stopped(startJob(holdfast.CancelChild))}
)

// stopped returns a step whose scope stops just before the event, so that an attempt on a worker still lingers.
func stopped(step func(*handles, *runCtx) *future) func(*handles, *runCtx) *future {
	return func(h *handles, ctx *runCtx) *future {
		scope, _ := ctx.WithTimeout(max(befallAt.Sub(ctx.Now())-time.Second, time.Second))
		step(h, scope)
		return nil
	}
}
