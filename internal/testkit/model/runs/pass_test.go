//go:build integration

package runs

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family of loops whose strands write changes into the state.

// plan is the state of such a loop.
type plan struct {
	Passes  int
	Changes []string
	Ratio   float64 // NaN has no JSON
}

// busyPasses have the body of the case. A further pass waits for the end.
const busyPasses = 3

var (
	subscription = holdfast.NewLoop[plan]("subscription")
	change       = holdfast.NewSignal[string](subscription, "change")
	askChange    = holdfast.NewRequest[string, bool](subscription, "ask")
	unsubscribe  = holdfast.NewSignal[bool](subscription, "unsubscribe")
)

func (p *program) passParts() holdfast.Parts {
	if p.root.Op != script.Passes {
		return nil
	}
	return holdfast.Parts{subscription.Handle(p.bill)}
}

func (p *program) bill(ctx flow, state *plan) (bool, error) {
	holdfast.Go(ctx, state.receiveSignals)
	holdfast.Go(ctx, state.receiveRequests)
	if state.Passes == busyPasses {
		ctx.Cleanup(func(ctx flow) error { return ctx.Sleep(time.Second) }) // the strands may not have run yet
		return unsubscribe.Receive(ctx).Await(ctx)
	}
	state.Passes++
	if p.root.Has("spoils") && state.Passes == p.root.Int("spoils") {
		ctx.Cleanup(func(ctx flow) error { return p.spoil(ctx, state) })
	}
	s := &strand{program: p, path: fmt.Sprint(firstID, state.Passes)}
	return false, s.block(ctx, p.root)
}

// spoil makes a late change. Until the code is mended, it also leaves a state that cannot be stored.
func (p *program) spoil(ctx flow, state *plan) error {
	const key = "late"
	p.partner.note(record{request: request{Key: key}, event: sent})
	state.Changes = append(state.Changes, key)
	if !p.partner.mended.Load() {
		state.Ratio = math.NaN()
	}
	return ctx.Sleep(time.Second)
}

func (p *plan) receiveSignals(ctx flow) (task, error) {
	for {
		key, err := change.Receive(ctx).Await(ctx)
		if err != nil {
			return task{}, err
		}
		p.Changes = append(p.Changes, key)
	}
}

func (p *plan) receiveRequests(ctx flow) (task, error) {
	for {
		asked, err := askChange.Receive(ctx).Await(ctx)
		if err != nil {
			return task{}, err
		}
		p.Changes = append(p.Changes, asked.In)
		asked.Reply(ctx, true, nil)
	}
}

// subscribe notes each confirmed change as sent, and each one in the loop's result as received.
func subscribe(s *site) history {
	app := func(process context.Context) *holdfast.App {
		return (&program{site: s, process: process, runs: new(sync.Map)}).app()
	}
	s.start(app)
	defer s.crash()
	s.must(errorOf(subscription.Submit(s.client, firstID, plan{})))
	for _, n := range s.root.Body {
		switch n.Op {
		case "change":
			pass(n.Time("for"))
			s.sendChange(n)
		case "crash":
			pass(n.Time("for"))
			s.crash()
			s.start(app)
		case "stop":
			pass(n.Time("for"))
			s.shutDown()
			s.start(app)
		}
	}
	if s.root.Has("spoils") {
		pass(patience)
		s.crash()
		s.partner.mended.Store(true)
		s.start(app)
	}

	s.must(unsubscribe.Submit(s.client, firstID, true))
	limited, cancel := context.WithTimeout(s.client, 3*patience)
	defer cancel()
	last, err := subscription.Result(s.server.Client().With(limited), firstID)
	for _, key := range last.Changes {
		s.partner.note(record{request: request{Key: key}, event: received})
	}
	return history{records: s.partner.recorded(), err: err}
}

func (s *site) sendChange(n *script.Node) {
	key := fmt.Sprint("change-", n.Line)
	var err error
	if n.Has("asks") {
		_, err = askChange.Call(s.client, firstID, key)
	} else {
		err = change.Submit(s.client, firstID, key)
	}
	if !errors.Is(err, holdfast.ErrUnanswered) { // a stopped strand exits in place of its reply
		s.must(err)
		s.partner.note(record{request: request{Key: key}, event: sent})
	}
}
