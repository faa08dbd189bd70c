//go:build integration

package rolling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/servicetest"
)

// idsPerRound is the number of IDs that get each request, so that these meet the log groups of both releases.
const idsPerRound = 6

// visit makes requests at one server, with IDs that no other visit has.
type visit struct {
	*site
	server *process
	c      *holdfast.ClientContext
	prefix string
}

// visitAll calls a function with each ID of a new round.
func (s *site) visitAll(p *process, requests func(v visit)) {
	s.rounds++
	for n := range idsPerRound {
		ctx, cancel := context.WithTimeout(s.t.Context(), patience)
		requests(visit{site: s, server: p, c: p.client.With(ctx), prefix: fmt.Sprintf("%d-%d-", s.rounds, n)})
		cancel()
	}
}

func (v visit) id(name string) string { return v.prefix + name }

func (v visit) want(what string, got, want error) {
	v.t.Helper()
	if !errors.Is(got, want) {
		v.t.Fatalf("%s%s at %s: got %v, want %v", v.prefix, what, v.server, got, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// expect notes entries that a book must have at the end, after those that it has.
func (s *site) expect(book string, texts ...string) {
	s.expected[book] = append(s.expected[book], texts...)
}

// awaitBook expects further entries, and waits for them.
func (v visit) awaitBook(book string, texts ...string) {
	v.t.Helper()
	v.expect(book, texts...)
	await(v.t, func() error { return compareBook(v.c, book, v.expected[book]) })
}

func compareBook(c *holdfast.ClientContext, book string, want []string) error {
	got, err := show.Call(c, book, holdfast.None)
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("the book %s has %q, want %q", book, got, want)
	}
	return err
}

// openRuns starts runs that stay open until the audit, and runs that fail and wait for a restart.
func (s *site) openRuns(p *process) {
	s.visitAll(p, func(v visit) {
		id := v.id("watch")
		s.vigils[id] = v.beginWatch(id)
		s.errands = append(s.errands, v.failErrand("early-errand"))
	})
}

// beginWatch starts a watch, and returns the ID that its child has entered.
func (v visit) beginWatch(id string) (entered string) {
	v.want("watch", errorOf(watch.Submit(v.c, id, holdfast.None)), nil)
	await(v.t, func() error {
		got, err := show.Call(v.c, id, holdfast.None)
		if len(got) == 0 {
			return errors.Join(fmt.Errorf("the book %s is empty", id), err)
		}
		entered = got[0]
		return nil
	})
	v.expect(id, entered)
	return entered
}

func (v visit) failErrand(name string) (id string) {
	id = v.id(name)
	v.want(name, errorOf(errand.Call(v.c, id, holdfast.None)), holdfast.ErrDenied)
	v.expect(id, "before")
	return id
}

// restartErrand restarts a failed errand, whose child must not run again.
func (v visit) restartErrand(id string) {
	v.want("permit of "+id, errorOf(add.Call(v.c, permitOf(id), "granted")), nil)
	v.want("restart of "+id, errand.RestartFrom(v.c, id, holdfast.FailedStep), nil)
	v.want("result of "+id, errorOf(errand.Result(v.c, id)), nil)
	v.awaitBook(id, "after")
}

// sendRequests sends the requests whose facts one release must pass to the other.
func (s *site) sendRequests(p *process) {
	s.t.Logf("%s gets the requests", p)
	s.register(p)
	s.visitAll(p, func(v visit) {
		v.tryScopes()
		v.tryErasure()
		v.restartErrand(v.failErrand("errand"))
		v.tryPolicies()
		v.tryCancellation()
		v.tryRequest()
		v.tryQueues()
		v.tryStartingSignal()
		v.tryPartners()
	})
}

// register gives the servers a deployment of services, unless they have it.
func (s *site) register(p *process) {
	if s.deployment != "" {
		return
	}
	services := livetest.NewUnstartedServer(s.t, servicetest.Deployment{})
	services.Start()
	s.t.Cleanup(services.Close)

	s.deployment = services.URL
	must(s.t, errorOf(p.ask("POST", "/deployments", `{"uri":"`+s.deployment+`","use_http_11":true}`)))
}

// tryScopes repeats one idempotency key in two scopes. A server that overlooked the scopes would make one entry.
func (v visit) tryScopes() {
	book := v.id("scopes")
	job := fmt.Sprintf(`{"Until":%q,"Then":["book",%q,"tick"]}`, time.Unix(0, 0).UTC().Format(time.RFC3339), book)
	for _, scope := range []string{"north", "south", "north"} {
		path := "/restate/scope/" + scope + "/call/Keyed/" + book + "/do"
		v.want("scope "+scope, errorOf(v.server.askAt(v.server.services, "POST", path, job, "Idempotency-Key", book)), nil)
	}
	v.awaitBook(book, "tick", "tick")
}

// tryErasure erases an open run with its child, and then their book.
func (v visit) tryErasure() {
	id := v.id("erased")
	v.beginWatch(id)

	v.want("erasure of the run", watch.Erase(v.c, id, holdfast.WithChildren()), nil)
	v.want("erasure of the book", books.Erase(v.c, id), nil)

	v.want("erased run", errorOf(watch.Result(v.c, id)), holdfast.ErrErased)
	v.want("erased child", errorOf(vigil.Result(v.c, childOf(id))), holdfast.ErrErased)
	v.expected[id] = nil
}

// tryPolicies gives an ID a failed run, and then starts it with each conflict policy, also as a child.
func (v visit) tryPolicies() {
	id := v.id("pay")
	start := func(text string, policy holdfast.ConflictPolicy, want error) {
		v.t.Helper()
		v.want("start with "+string(policy), errorOf(pay.Call(v.c, id, text, holdfast.OnConflict(policy))), want)
	}
	startChild := func(policy holdfast.ConflictPolicy) {
		v.t.Helper()
		v.want("child with "+string(policy), errorOf(payer.Call(v.c, id+"."+string(policy), policy)), nil)
	}

	start("", holdfast.Attach, holdfast.ErrDenied)
	start("after the failure", holdfast.RenewIfFailed, nil)
	start("after the failure", holdfast.RenewIfFailed, nil)
	start("rejected", holdfast.Reject, holdfast.ErrConflict)
	start("after the end", holdfast.RejectIfOpen, nil)
	start("renewed", holdfast.Renew, nil)
	startChild(holdfast.RejectIfOpen)
	start("", holdfast.Renew, holdfast.ErrDenied)
	startChild(holdfast.RenewIfFailed)

	v.awaitBook(id, "after the failure", "after the end", "renewed", "reject_if_open of a child", "renew_if_failed of a child")
}

// tryCancellation cancels a parent, whose child then compensates.
func (v visit) tryCancellation() {
	id := v.id("cancelled")
	v.beginWatch(id)
	v.want("start of an open run", errorOf(watch.Submit(v.c, id, holdfast.None, holdfast.OnConflict(holdfast.RejectIfOpen))), holdfast.ErrConflict)

	v.want("cancellation", watch.Cancel(v.c, id), nil)
	v.want("cancelled run", errorOf(watch.Result(v.c, id)), holdfast.ErrCancelled)
	v.awaitBook(id, "undone")
}

func (v visit) tryRequest() {
	id := v.id("quiz")
	count, err := question.CallWith(v.c, id, "asked", quiz.OrStart(holdfast.None))
	v.want("request", err, nil)
	if count != 1 {
		v.t.Fatalf("%s at %s: got the reply %d, want 1", id, v.server, count)
	}
	v.awaitBook(id, "asked")
}

// tryQueues passes a permit down to a grandchild, which is refused because it needs that permit too.
func (v visit) tryQueues() {
	id := v.id("queued")
	v.want("queued run", errorOf(outer.Call(v.c, id, holdfast.None)), holdfast.ErrWouldDeadlock)
	v.awaitBook(id, "stamped")
}

func (v visit) tryStartingSignal() {
	id := v.id("mailbox")
	for _, text := range []string{"first run", "second run"} {
		v.want("signal", mail.Submit(v.c, id, text), nil)
		v.awaitBook(id, text)
	}
}

// tryPartners calls an application of each release, which calls back.
func (v visit) tryPartners() {
	for _, partner := range partners {
		id := v.id("order-" + partner)
		v.want("order at "+partner, errorOf(order.Call(v.c, id, partner)), nil)
		v.awaitBook(id, partner)
	}
}

// audit finishes the open runs, restarts the failed ones, and compares each book.
func (s *site) audit(p *process) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*patience)
	defer cancel()
	v := visit{site: s, server: p, c: p.client.With(ctx)}

	for id, entered := range s.vigils {
		v.want("signal to "+id, wake.Submit(v.c, childOf(id), holdfast.None), nil)
		if got, err := watch.Result(v.c, id); got != entered || err != nil {
			s.t.Errorf("the open run %s: got %q and %v, want its ID %q", id, got, err, entered)
		}
		s.expect(id, entered)
	}
	for _, id := range s.errands {
		v.restartErrand(id)
	}

	for book, want := range s.expected {
		if err := compareBook(v.c, book, want); err != nil {
			s.t.Error(err)
		}
	}
	wantEmpty(s.t, p, "/v1/dead-letters", `"dead_letters":[]`)
	wantEmpty(s.t, p, "/v1/parked", `"parked":[]`)
	s.t.Logf("%d open runs have finished, and %d books were compared", len(s.vigils), len(s.expected))
}

func wantEmpty(t *testing.T, p *process, path, emptyList string) {
	t.Helper()
	if got, err := p.ask("GET", path, ""); err != nil || !strings.Contains(got, emptyList) {
		t.Errorf("%s: got %s and %v, want an empty list", path, got, err)
	}
}
