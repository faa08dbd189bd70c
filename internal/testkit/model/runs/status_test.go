//go:build integration

package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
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

// The events of a transfer: its second half is refused, and that refusal is a dead letter.
const bounced, unread event = "bounced", "unread"

// The manners of a request whose first attempt gets no answer.
const (
	proxied manner = "proxied" // a proxy returns its error page
	denied  manner = "denied"  // its token is refused
	grouped manner = "grouped" // one member of an errgroup fails, which cancels the call of another one
)

// repaired is the operator's note of a restart.
const repaired = "repair"

// orderTime exceeds all work of an order, with its repeats.
const orderTime = 2 * time.Minute

var (
	shopOrder  = holdfast.NewWorkflow[task, task]("order")
	shopParent = holdfast.NewWorkflow[task, task]("basket")

	drawers      = holdfast.NewEntity[int]("drawer")
	debitDrawer  = holdfast.NewUpdate[task, task](drawers, "debit")
	creditDrawer = holdfast.NewUpdate[task, task](drawers, "credit")
)

func (p *program) shopApp() *holdfast.App {
	return holdfast.NewApp("shop", work.Handle(p.unansweredAtFirst), shopOrder.Handle(p.order),
		debitDrawer.Handle(func(ctx *holdfast.UpdateContext[int], in task) (task, error) { return creditDrawer.Tail(ctx, "b", in) }),
		creditDrawer.Handle(func(_ *holdfast.UpdateContext[int], in task) (task, error) {
			p.partner.note(record{event: bounced})
			return in, errRefused
		}),
		shopParent.Handle(func(ctx flow, in task) (task, error) { return shopOrder.Call(ctx, firstID, in) }))
}

// unansweredAtFirst is attempt for requests with those manners too.
func (p *program) unansweredAtFirst(ctx context.Context, r request) (task, error) {
	if holdfast.AttemptFrom(ctx).Number > 1 {
		return p.attempt(ctx, r)
	}

	switch r.Manner {
	case proxied:
		return shopOrder.Call(holdfast.NewClient(brokenProxy{}).With(ctx), r.Key, task{})
	case denied:
		return task{}, callWithExpiredToken(ctx)
	case grouped:
		group, cancel := context.WithCancel(ctx)
		defer time.AfterFunc(moment, cancel).Stop()
		return task{}, errors.Join(errorOf(shopOrder.Result(holdfast.ClientFrom(group), firstID)), errDown)
	}
	return p.attempt(ctx, r)
}

// callWithExpiredToken returns the error of a call whose token the other server refuses.
func callWithExpiredToken(ctx context.Context) error {
	var port livetest.Port
	port.Open(http.HandlerFunc(refuseToken))
	defer port.Close()
	return errorOf(shopOrder.Call(holdfast.Dial("localhost", client.WithHTTPClient(port.Client())).With(ctx), firstID, task{}))
}

func refuseToken(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Holdfast-Outcome", "refusal")
	http.Error(w, `{"error":{"code":"unauthenticated"}}`, http.StatusUnauthorized)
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
		case "transfer":
			err = transferInVain(ctx, n)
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

// transferInVain starts an update whose tail call is refused.
func transferInVain(ctx flow, n *script.Node) (err error) {
	moved := debitDrawer.Start(ctx, "a", task{})
	if n.Has("stepped") {
		_, err = holdfast.Step(ctx, "note", func(context.Context) (task, error) { return task{}, nil })
	}
	if n.Has("awaited") {
		_, _ = moved.Await(ctx) // the order tolerates the refusal
	}
	return cmp.Or(err, ctx.Context().Err()) // A cancellation may have refused the start.
}

func performing(r request) func(flow) error {
	return func(ctx flow) error { return errorOf(work.Call(ctx, r)) }
}

func orderRequest(n *script.Node) request {
	r := request{Key: itemOf(n), Effect: done, Takes: n.Time("for")}
	for _, m := range []manner{refuses, proxied, denied, grouped} {
		if n.Has(string(m)) {
			r.Manner = m
		}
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
		letter := record{event: lettered, request: request{Key: d.Kind + "/" + d.Key}}
		if d.Kind == "drawer" || strings.Contains(d.Reason, "update in step") { // the tail call itself, or the run's note of it
			letter.event = unread
		}
		s.partner.note(letter)
	}
}
