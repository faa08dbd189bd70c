//go:build integration

package runs

import (
	"errors"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// race runs a statement whose activity loses or is stopped. It is a single node, so that the shrinker cannot delete
// the winner and leave a program that rightly waits for ever.
func (s *strand) race(ctx flow, n *script.Node) error {
	winner := s.request(ctx, n)
	switch n.Op {
	case "outwait":
		return errorOf(holdfast.Select(ctx, s.loser(ctx, n), ctx.Timer(winner.Takes)))
	case "outrun":
		return errorOf(holdfast.Any(ctx, s.loser(ctx, n), work.Start(ctx, winner)))
	case "outfail":
		winner.Manner = refuses
		return errorOf(holdfast.All(ctx, s.loser(ctx, n), work.Start(ctx, winner)))
	case "abort":
		scope, stop := ctx.WithCancel()
		defer stop()
		s.loser(scope, n)
		return ctx.Sleep(winner.Takes)
	}
	scope, stop := ctx.WithTimeout(winner.Takes)
	defer stop()
	if _, err := s.loser(scope, n).Await(scope); !errors.Is(err, holdfast.ErrDeadline) {
		return err
	}
	return nil
}

func (s *strand) loser(ctx flow, n *script.Node) future {
	r := request{Key: s.key(n) + "-loser", Effect: done, Manner: staysDown, Takes: 7 * time.Second}
	if s.root.Has("recovers") {
		r.Manner = ""
		r.Takes = n.Time("for") + 100*time.Millisecond
	} else if n.Has("hangs") {
		r.Manner = hangs
	}
	switch {
	case n.Has("counted"):
		return startCounted(ctx, r)
	case n.Has("strand"):
		return holdfast.Go(ctx, func(ctx flow) (task, error) { return work.Call(ctx, r) })
	}
	return work.Start(ctx, r)
}

// startCounted starts a strand with two steps, and registers a cleanup that waits for its deferred function.
func startCounted(ctx flow, r request) future {
	running := true
	ctx.Cleanup(func(ctx flow) error {
		return errorOf(holdfast.When(ctx, func() bool { return !running }).Await(ctx))
	})
	return holdfast.Go(ctx, func(ctx flow) (task, error) {
		defer func() { running = false }()
		return task{}, errors.Join(errorOf(work.Call(ctx, r)), errorOf(work.Call(ctx, r)))
	})
}
