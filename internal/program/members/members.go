// Package members asks whether all nodes or replicas of a deployment have a feature, and remembers the answers.
//
// Invariants:
//
//  1. Callers share the question about a feature that is under way, and none of them can cancel it.
//  2. Check returns no answer that is older than the feature's Trust.
//  3. Poll never waits, so a turn may call it.
package members

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
)

// ErrPending is the result of Poll before the first answer.
var ErrPending = errors.New("the members have not answered yet")

var errClosed = errors.New("the server has stopped")

// Ask returns host.ErrOlderNode if a member may announce less than a number. It must have its own time limit.
type Ask func(ctx context.Context, release int) error

// Gate holds features back while a member is older. A nil or zero Gate holds nothing back, as a single server needs it.
// It is safe for concurrent use.
type Gate struct {
	mu      sync.Mutex
	ask     Ask
	answers map[rollout.Feature]*answer
	closed  bool
	asking  sync.WaitGroup
}

// answer is the last answer about a feature. Gate.mu guards it.
type answer struct {
	err     error
	stale   time.Time
	pending chan struct{} // is closed when the next answer is there; nil if no question is under way
}

// Swap sets the way to ask, forgets all answers, and returns the previous way. A member calls it before it runs turns.
func (g *Gate) Swap(ask Ask) Ask {
	g.mu.Lock()
	defer g.mu.Unlock()
	previous := g.ask
	g.ask = ask
	g.answers = map[rollout.Feature]*answer{}
	return previous
}

// Check returns nil if all members have a feature, and otherwise the error of Ask or ctx. It waits for a fresh answer.
func (g *Gate) Check(ctx context.Context, f rollout.Feature) error {
	a := g.answerTo(f)
	if a == nil {
		return nil
	}
	if pending := g.refresh(f, a); pending != nil {
		select {
		case <-pending:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return g.read(a)
}

// Poll returns the last answer about a feature, and asks again in the background unless that was nil. So it suits only
// features that cannot be taken back once they have begun.
func (g *Gate) Poll(f rollout.Feature) error {
	a := g.answerTo(f)
	if a == nil {
		return nil
	}
	err := g.read(a)
	if err != nil {
		g.refresh(f, a)
	}
	return err
}

// Admit is Check for a client's request that needs the feature.
func (g *Gate) Admit(ctx context.Context, f rollout.Feature) *msg.Error {
	switch err := g.Check(ctx, f); {
	case errors.Is(err, host.ErrOlderNode):
		return rollout.Refusal(err)
	case err != nil:
		return msg.Errorf(msg.CodeUnavailable, "ask the members for their releases: %v", err)
	}
	return nil
}

// Close waits for the questions that are under way. Later ones fail.
func (g *Gate) Close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.asking.Wait()
}

// answerTo returns the entry of a feature, or nil if there are no other members.
func (g *Gate) answerTo(f rollout.Feature) *answer {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ask != nil && g.answers[f] == nil {
		g.answers[f] = &answer{err: ErrPending}
	}
	return g.answers[f]
}

func (g *Gate) read(a *answer) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return a.err
}

// refresh begins a question if the answer is stale, and returns answer.pending.
func (g *Gate) refresh(f rollout.Feature, a *answer) <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if a.pending != nil || time.Now().Before(a.stale) {
		return a.pending
	}
	if g.closed {
		a.err = errClosed
		return nil
	}
	a.pending = make(chan struct{})
	ask := g.ask
	g.asking.Go(func() {
		err := ask(context.Background(), f.Release)
		g.mu.Lock()
		defer g.mu.Unlock()
		close(a.pending)
		*a = answer{err: err, stale: time.Now().Add(f.Trust)}
	})
	return a.pending
}
