//go:build integration

package junctions

import (
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the run of an earlier edition. The newest one has the same steps and fails, so each run shows which it has had.

const edition = "edition" // the function of the job's edition 2

// upgradeAt is the time from which deployments have edition 3.
var upgradeAt = epoch.Add(time.Minute)

var (
	earlierRun = work{name: "run of an earlier edition", code: edition, home: job, subject: jobRun, step: sendJob}

	errNewest = holdfast.NewError("newest", holdfast.Conflict)
	isNewest  = ends(job, errNewest.Code)
)

var editionRows = []row{{
	earlierRun,
	Refused(dead("run") + then(isNewest)),
	Paused(jobPaused + later),
	Cancelled(jobCancelled),
	Terminated(jobTerminated),
	Restarted(jobTerminated + isNewest),
	Replaced(jobTerminated + isNewest),
	Parked(jobParked + later),
	Removed(jobParked + later),
	Renamed(jobParked + later),
	Homeless(jobParked + later),
	SenderGone(done), Stopped(done), Killed(done),
}}

// bindEditions binds the job. A renamed edition has another number.
func (b *build) bindEditions() {
	b.job = holdfast.NewWorkflow[string, void](job)
	endingWith := func(failure error) func(*runCtx, string) (void, error) {
		return func(ctx *runCtx, _ string) (void, error) {
			b.panicAs(job)
			if err := ctx.Until(due); err != nil {
				return none, err
			}
			if failure == nil {
				note.Send(ctx, "x", none)
			}
			return none, failure
		}
	}
	second, third := endingWith(nil), endingWith(errNewest)
	switch {
	case time.Now().Before(upgradeAt):
		b.bind(b.job.Handle(second).Edition(2))
	case b.removed == edition:
		b.bind(b.job.Handle(third).Edition(3))
	case b.renamed == edition:
		b.bind(b.job.Handle(third).Edition(3).Earlier(1, second))
	default:
		b.bind(b.job.Handle(third).Edition(3).Earlier(2, second), job)
	}
}

// upgrade deploys edition 3.
func (s *site) upgrade() {
	time.Sleep(time.Until(upgradeAt))
	if err := s.deploy(s.version); err != nil {
		s.t.Fatal(err)
	}
}
