//go:build integration

package runs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family whose refunds and cleanups may be refused, and its law.

// lettered is the event of a dead letter. Its key is the ID of the run.
const lettered event = "letter"

// proxied is the manner of a request whose first attempt fails in transit.
const proxied manner = "proxied"

// repaired is the operator's note of a restart.
const repaired = "repair"

// orderTime exceeds all work of an order, with its repeats.
const orderTime = 2 * time.Minute

var (
	shopOrder  = holdfast.NewWorkflow[task, task]("order")
	shopParent = holdfast.NewWorkflow[task, task]("basket")
)

func (p *program) shopApp() *holdfast.App {
	return holdfast.NewApp("shop", work.Handle(p.attemptBehindProxy), shopOrder.Handle(p.order),
		shopParent.Handle(func(ctx flow, in task) (task, error) { return shopOrder.Call(ctx, firstID, in) }))
}

// attemptBehindProxy is attempt, but the first one of a proxied request ends with the error page of a proxy.
func (p *program) attemptBehindProxy(ctx context.Context, r request) (task, error) {
	if r.Manner == proxied && holdfast.AttemptFrom(ctx).Number == 1 {
		return shopOrder.Call(holdfast.NewClient(brokenProxy{}).With(ctx), r.Key, task{})
	}
	return p.attempt(ctx, r)
}

// brokenProxy is a connection on which each request fails in transit.
type brokenProxy struct{}

func (brokenProxy) Invoke(context.Context, client.Request) (client.Reply, error) {
	return client.Reply{}, &client.Error{Code: holdfast.ErrFailed.Code, Message: "500 Internal Server Error", InTransit: true, Unknown: true}
}

func (p *program) order(ctx flow, in task) (task, error) {
	for _, n := range p.root.Body {
		var err error
		switch n.Op {
		case "pay":
			ctx.OnFailure(performing(refundRequest(n)))
			err = performing(chargeOf(n))(ctx)
		case "sweep":
			ctx.Cleanup(performing(orderRequest(n)))
		case "activity":
			err = performing(orderRequest(n))(ctx)
		case "sleep":
			err = ctx.Sleep(n.Time("for"))
		}
		if err != nil {
			return in, err
		}
	}
	p.partner.note(record{event: succeeded, request: request{Key: firstID}})
	return in, nil
}

func performing(r request) func(flow) error {
	return func(ctx flow) error { return errorOf(work.Call(ctx, r)) }
}

func orderRequest(n *script.Node) request {
	r := request{Key: itemOf(n), Effect: done, Takes: n.Time("for")}
	if n.Has("refused") {
		r.Manner = refuses
	} else if n.Has("proxied") {
		r.Manner = proxied
	}
	return r
}

func refundRequest(n *script.Node) request {
	r := refundOf(n)
	if n.Has("stuck") {
		r.Manner = ships
	}
	return r
}

// sell runs an order, and returns its history.
func sell(s *site) history {
	app := func(process context.Context) *holdfast.App { return (&program{site: s, process: process}).shopApp() }
	s.start(app)
	defer s.crash()

	first := shopOrder
	if s.root.Has("nested") {
		first = shopParent
	}
	s.must(errorOf(first.Submit(s.client, firstID, task{})))
	pass(time.Second) // until the parent has started its child

	for _, n := range s.root.Body {
		switch n.Op {
		case "crash":
			pass(n.Time("for"))
			s.crash()
			s.start(app)
		case "cancel":
			pass(n.Time("for"))
			s.noteAction(fmt.Sprint("cancel: ", first.Cancel(s.client, firstID))) // it may have ended
		}
	}
	pass(orderTime)
	if s.root.Has("repair") {
		s.repairRefunds()
	}

	s.noteLetters()
	status, err := shopOrder.Status(s.client, firstID)
	s.must(err)
	return history{records: s.partner.recorded(), status: status.Status, err: status.Error, endedAt: status.EndedAt}
}

// repairRefunds mends the partner, and restarts an order that has failed after its cancellation.
func (s *site) repairRefunds() {
	status, err := shopOrder.Status(s.client, firstID)
	s.must(err)
	if status.Status != "failed" || !errors.Is(status.Error, holdfast.ErrCancelled) {
		return
	}

	s.partner.mended.Store(true)
	s.noteAction(repaired)
	mayHaveRefunded := s.root.Contains("crash") // in an attempt that was interrupted
	s.must(shopOrder.RestartWith(s.client, firstID, holdfast.RestartOptions{From: holdfast.FailedStep, Force: mayHaveRefunded}))
	pass(orderTime)
}

func (s *site) noteLetters() {
	response := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(response, httptest.NewRequestWithContext(s.client, http.MethodGet, "http://localhost/v1/dead-letters", nil))
	var page struct {
		Letters []answer.DeadLetter `json:"dead_letters"`
	}
	s.must(json.Unmarshal(response.Body.Bytes(), &page))
	for _, d := range page.Letters {
		s.partner.note(record{event: lettered, request: request{Key: d.Kind + "/" + d.Key}})
	}
}
