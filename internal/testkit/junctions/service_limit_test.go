//go:build integration

package junctions

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file has the invocations under a limit, which allows one at a time.

const limitPath = "/v1/queues/service:Plain"

var (
	slotHolder = work{name: "invocation that holds a permit", code: deployment, home: invocation, subject: plainRun, limited: true,
		step: func(_ *handles, ctx *runCtx) *future {
			plain.Send(ctx, counted, asX)
			if ctx.Sleep(time.Second) == nil {
				plain.Send(ctx, idle)
			}
			return nil
		}}
	slotWaiter = work{name: "invocation that waits for a permit", code: deployment, home: invocation, subject: plainRun, limited: true,
		step: func(_ *handles, ctx *runCtx) *future {
			plain.Send(ctx, idle)
			if ctx.Sleep(time.Second) == nil {
				plain.Send(ctx, counted, asX)
			}
			return nil
		}}
)

var awaitsPermit = waits(invocation, "permit")

// limitTable continues the table.
var limitTable = []row{{
	slotHolder,
	Refused(invocationFailed + invocationFailed),
	Paused(invocationPaused + later),
	Cancelled(invocationCancelled),
	Terminated(invocationTerminated),
	Restarted(done + invocationTerminated),
	Replaced(noStart),
	Parked(invocationPaused + later),
	Removed(invocationRetries + awaitsPermit + later),
	Renamed(invocationRetries + awaitsPermit + later),
	Homeless(invocationParked + awaitsPermit + later),
	SenderGone(done), Stopped(done), Killed(done),
}, {
	slotWaiter,
	Refused(invocationFailed + invocationFailed),
	Paused(invocationPaused + later),
	Cancelled(invocationCancelled),
	Terminated(invocationTerminated),
	Restarted(done + invocationTerminated),
	Replaced(noStart),
	Parked(invocationPaused + later),
	Removed(invocationRetries + awaitsPermit + later),
	Renamed(invocationRetries + awaitsPermit + later),
	Homeless(invocationParked + awaitsPermit + later),
	SenderGone(done), Stopped(done), Killed(done),
}}

// Goal: as for the other rows, and each permit comes back once. Method: the same, and each cell also reads the limit.
func TestEachJunctionOfALimitHasItsFate(t *testing.T) {
	for _, r := range limitTable {
		cells := reflect.ValueOf(r)
		for n := 1; n < cells.NumField(); n++ {
			c := cell{&r.work, cells.Field(n).Interface().(column), fate(cells.Field(n).String())}
			t.Run(r.work.name+"/"+cells.Type().Field(n).Name, func(t *testing.T) {
				t.Parallel()
				inBubble(t, "mended", func(t *testing.T) { c.checkPermits(t, func(*site) {}) })
				inBubble(t, "mended after kills", func(t *testing.T) {
					c.checkPermits(t, func(s *site) { _ = s.restart(&s.server, true) })
				})
				if strings.Contains(string(c.want), " waits: ") {
					inBubble(t, "ended by an operator", c.checkEnd)
				}
			})
		}
	}
}

// checkPermits is check, and then wants an empty queue.
func (c cell) checkPermits(t *testing.T, disturb func(*site)) {
	var last *site
	c.check(t, func(s *site) {
		last = s
		disturb(s)
	})
	if last == nil { // the command was refused
		return
	}
	if limit := get[answer.Queue](last, limitPath); limit.Running != 0 || limit.Waiting != 0 {
		t.Errorf("no work waits, but the limit has %d permits and %d tickets", limit.Running, limit.Waiting)
	}
}
