//go:build integration

package runs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family script.Crowds.

var (
	narrow    = holdfast.NewQueue("narrow")
	feeFlow   = holdfast.NewWorkflow[string, task]("fee") // its input is the item; without one, it only takes up room
	reopener  = holdfast.NewWorkflow[string, task]("reopener")
	insister  = holdfast.NewWorkflow[string, task]("insister")
	insistent = holdfast.NewActivity[string, task]("insist")
)

func (s *site) feeApp(process context.Context) *holdfast.App {
	return holdfast.NewApp("fees", work.Handle((&program{site: s, process: process}).attempt),
		narrow.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1, Backlog: 1}}),
		feeFlow.InQueue(narrow, func(string) holdfast.Ticket { return holdfast.Ticket{} }),
		feeFlow.Handle(func(ctx flow, item string) (task, error) {
			if item == "" {
				return task{}, ctx.Sleep(year)
			}
			return work.Call(ctx, request{Key: item, Effect: charged, Manner: ships})
		}),
		reopener.Handle(func(ctx flow, item string) (task, error) {
			return feeFlow.Call(ctx, item, item, holdfast.OnConflict(holdfast.RejectIfOpen))
		}),
		insister.Handle(func(ctx flow, item string) (task, error) { return insistent.Call(ctx, item) }),
		insistent.Handle(s.insist, holdfast.Retry{Max: 2 * time.Second}))
}

func (s *site) insist(ctx context.Context, item string) (task, error) {
	_, err := feeFlow.Submit(holdfast.ClientFrom(ctx), "", item)
	for errors.Is(err, holdfast.ErrResourceExhausted) {
		time.Sleep(300 * time.Millisecond)
		_, err = feeFlow.Submit(holdfast.ClientFrom(ctx), "", item)
	}
	if err != nil {
		return task{}, err
	}

	if _, again := s.partner.failed.LoadOrStore(item, true); !again {
		return task{}, errDown
	}
	return task{}, nil
}

// queueUp executes a case. In the end, a client pays for each ID.
func queueUp(s *site) history {
	s.start(s.feeApp)
	defer s.crash()
	s.partner.mended.Store(true)
	for _, n := range s.root.Body {
		s.actAtQueue(n)
	}

	for _, n := range s.root.All() {
		if n.Has("key") {
			s.payFee(n.Word("key"))
		}
	}
	return history{records: s.partner.recorded()}
}

func (s *site) actAtQueue(n *script.Node) {
	switch n.Op {
	case "pay":
		s.partner.mended.Store(!n.Has("refused"))
		s.payFee(n.Word("key"))
		s.partner.mended.Store(true)
	case "crowd":
		s.crowd(n)
	case "crash":
		s.crash()
		s.start(s.feeApp)
	}
}

func (s *site) payFee(item string) {
	if _, err := feeFlow.Call(s.client, item, item, holdfast.OnConflict(holdfast.RenewIfFailed)); !errors.Is(err, errRefused) {
		s.must(err)
	}
	pass(time.Second) // until the queue has its permit back
}

// crowd fills the backlog for the actions of a body.
func (s *site) crowd(block *script.Node) {
	running, waiting := fmt.Sprint("running-", block.Line), fmt.Sprint("waiting-", block.Line)
	s.must(errorOf(feeFlow.Submit(s.client, running, "")))
	s.must(errorOf(feeFlow.Submit(s.client, waiting, "")))

	for _, n := range block.Body {
		switch n.Op {
		case "reopen":
			if _, err := reopener.Call(s.client, itemOf(n), n.Word("key")); !errors.Is(err, holdfast.ErrResourceExhausted) {
				s.must(errors.Join(errors.New("the queue has not refused a start"), err))
			}
		case "insist":
			s.partner.note(record{event: sent, request: request{Key: itemOf(n)}})
			s.must(errorOf(insister.Submit(s.client, itemOf(n), itemOf(n))))
		case "crash":
			s.actAtQueue(n)
		}
	}

	pass(block.Time("for"))
	s.must(errors.Join(feeFlow.Terminate(s.client, waiting), feeFlow.Terminate(s.client, running)))
	pass(orderTime)
}
