package world

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/deadlock"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/pools"
)

// This file shows the requests of activities to the search for deadlocks, as package activity does.

// guestCall is a request of a guest that does not end by itself.
type guestCall struct {
	party    msg.Party
	reported bool
	refusal  *msg.Error
}

// WatchCall implements program.CallWatcher.
func (g *guest) WatchCall(ctx context.Context, _, party msg.Party, invoke func(context.Context)) *msg.Error {
	c := &guestCall{party: party}
	if party.Call != "" && g.deadline == 0 && !g.left {
		g.call = c
		g.planReport(c, 0)
	}
	invoke(ctx)
	if g.call != c { // it is not watched, or the attempt was interrupted
		return nil
	}
	g.call, g.left = nil, false
	if c.reported {
		g.reportCalls(nil)
	}
	return c.refusal
}

func (g *guest) planReport(c *guestCall, waited time.Duration) {
	pause := deadlock.ReportPause(waited)
	g.group.after(pause, func() {
		if g.call == c {
			c.reported = true
			g.reportCalls(msg.Calls{c.party})
			g.planReport(c, waited+pause)
		}
	})
}

// reportedCall returns the request of a guest that searches know, or nil. The guest may be nil.
func (g *guest) reportedCall() *guestCall {
	if g == nil || g.call == nil || !g.call.reported || g.call.refusal != nil {
		return nil
	}
	return g.call
}

// refuseCall ends the reported request of a guest, after the present event.
func (g *guest) refuseCall(err *msg.Error) {
	if c := g.reportedCall(); c != nil {
		c.refusal = err
		g.group.after(0, func() {
			if g.call == c {
				g.endRequests()
			}
		})
	}
}

func (k *worker) refuseCall(job *pools.Job, err *msg.Error) {
	k.jobs[slices.IndexFunc(k.jobs, func(j *workerJob) bool { return j.Job == job })].code.refuseCall(err)
}

// guestOf returns the code of an attempt, or nil.
func (a *activities) guestOf(attempt msg.Party) *guest {
	if one := a.current[attempt.TaskID()]; one != nil && one.run.Task.Attempt == attempt.Attempt {
		return one.code
	}
	return nil
}

// WaitOf implements deadlock.Runner.
func (a *activities) WaitOf(attempt msg.Party) []msg.Party {
	if c := a.guestOf(attempt).reportedCall(); c != nil {
		return []msg.Party{c.party}
	}
	return nil
}

// RefuseCalls implements deadlock.Runner.
func (a *activities) RefuseCalls(attempt msg.Party, err *msg.Error) {
	a.guestOf(attempt).refuseCall(err)
}

func (g *group) runners() []deadlock.Runner {
	if g.workers == nil {
		return []deadlock.Runner{&g.activities}
	}
	return []deadlock.Runner{&g.activities, g.workers}
}

// askRunners carries out the probes of a loop's output.
func (g *group) askRunners(probes []*msg.Probe) {
	for _, b := range probes {
		if g.workers != nil {
			g.process.hub.step(func() {}) // sets the time
		}
		if next := deadlock.AskRunners(b, g.runners()...); next != nil {
			g.command(next.To, msg.Command{Kind: msg.CommandProbe, Probe: next})
		}
	}
}
