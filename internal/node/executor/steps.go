package executor

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// stepWait is the default limit of a local step. A turn that takes longer may hang.
const stepWait = 10 * time.Second

// advanceTime gives the turn of a workflow the time at which it really begins, which its journal then records.
// Otherwise a wait for the log, for an executor or for the search after a crash would shorten its sleeps.
func (p *Pool) advanceTime(t *msg.Turn) {
	if p.config.Clock != nil {
		t.Now = max(t.Now, p.config.Clock.Now())
	}
}

// FinishTurns begins no further turn, and waits for the running ones that have callers or belong to workflows, until ctx
// ends. Local steps would otherwise run again after the next start. Close must follow.
func (p *Pool) FinishTurns(ctx context.Context) {
	for _, e := range p.closeForTurns() {
		select {
		case <-e.left:
		case <-ctx.Done():
			return
		}
	}
}

// closeForTurns lets each executor end after its turn, and returns those for which FinishTurns waits.
func (p *Pool) closeForTurns() (running []*executor) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, set := range []map[*executor]struct{}{p.active, p.written} {
		for e := range set {
			e.ending.Lock()
			if e.runs() && !e.gone && (e.turn.Mode == msg.ModeWorkflow || e.turn.Awaited || e.turn.Waiter != nil) {
				running = append(running, e)
			}
			e.ending.Unlock()
		}
	}
	return running
}
