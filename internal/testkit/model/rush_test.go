//go:build integration

package model

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/exact"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file overloads the kind box with a crowd of callers, who use other keys than the case.

const (
	// crowdTurn is the time of the crowd's handler. A slower one would get further executors.
	crowdTurn = 8 * time.Millisecond
	// A crowd begins with crowdFirst calls at once, and the server holds calls within crowdLead.
	crowdFirst = 96
	crowdLead  = 100 * time.Millisecond
	// crowdEvery brings twice as many calls as two executors can serve.
	crowdEvery    = crowdTurn / 4
	crowdPatience = 400 * time.Millisecond
	// drainTime exceeds the time from the crowd's last call until no call is held.
	drainTime = 2 * time.Second
)

var errOverloaded = &holdfast.Error{Code: exact.Overloaded}

// Goal: holding and shedding break no promise of the guide. Method: the exact model judges cases whose requests
// arrive amid a crowd.
func TestGeneratedCasesInARushKeepThePromisesOfTheGuide(t *testing.T) {
	const fewCases = 12
	count, seed := cmp.Or(*cases, fulltest.Count(fewCases, 120)), max(*first, 1)
	if *cases > 0 && *first == 0 {
		seed = uint64(rand.Uint32())
	}
	calls := search(t, script.Rushes, seed, count)
	t.Logf("the calls of the cases: %+v", calls)
	if count >= fewCases && *without == "" && min(calls.held, calls.shed, calls.repeated) < count/3 {
		t.Errorf("got %+v, want %d of each: the crowd does not overload the server", calls, count/3)
	}
}

// fates counts the calls of cases, without those of the crowd.
type fates struct{ held, shed, repeated int }

func (f *fates) add(trace []exact.Entry) {
	for _, e := range trace {
		switch {
		case e.Kind == exact.Held:
			f.held++
		case e.Kind == exact.Answer && e.Text == exact.Overloaded:
			f.shed++
		case e.Kind == exact.Repeat:
			f.repeated++
		}
	}
}

// rush starts a crowd, which calls for some time or until the server ends.
func (s *entitySite) rush(n *script.Node) {
	end := s.now() + n.Time("for")
	s.calmAt = end + drainTime
	s.expectDelay(s.calmAt - s.now())
	s.requests.Go(func() {
		for caller := 0; s.now() < end && s.client.Err() == nil; caller++ {
			s.requests.Go(func() {
				ctx, leave := context.WithTimeout(s.client, crowdPatience)
				defer leave()
				s.program.jostle(s.server.Client().With(ctx), fmt.Sprint("crowd-", n.Line, "-", caller))
			})
			if caller >= crowdFirst {
				time.Sleep(crowdEvery)
			}
		}
	})
	s.pass(crowdLead)
}

// jostle makes one call of the crowd. Most of them fail, and no judge sees them.
func (a *entityApp[S, In, P]) jostle(c *holdfast.ClientContext, key string) {
	_, _ = a.crowd.Call(c, key, holdfast.None)
}

func serveCrowd[S any](*holdfast.UpdateContext[S], holdfast.Void) (holdfast.Void, error) {
	time.Sleep(crowdTurn)
	return holdfast.None, nil
}

// call sends a call, and records whether the server holds it. No time passes between the two counts, so no other
// call can make the difference.
func (s *entitySite) call(n *script.Node) {
	if s.now() >= s.calmAt {
		s.ask(n)
		return
	}
	before := s.heldCalls()
	s.ask(n)
	s.pass(0)
	if s.heldCalls() > before {
		s.record(exact.Entry{Kind: exact.Held, Node: n, Until: s.calmAt})
	}
}

func (s *entitySite) heldCalls() (count int) {
	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(s.client, http.MethodGet, "http://localhost/metrics", nil))
	_, value, _ := strings.Cut(w.Body.String(), `holdfast_overload_held_calls{kind="box"}`)
	_, err := fmt.Sscan(value, &count)
	s.must(err)
	return count
}

// repeat sends an accepted call again, with so little time that the server would shed a new one.
func (s *entitySite) repeat(n *script.Node) {
	hasty := *n
	hasty.Args = append([]string{fmt.Sprint("deadline=", crowdPatience.Milliseconds())}, n.Args...)
	answer, err := s.program.request(s.client, &hasty)
	s.record(exact.Entry{Kind: exact.Repeat, Node: n, Text: answerOf(s.client, answer, err)})
}

// answerOf returns the result of a request as the model writes it.
func answerOf(caller context.Context, value string, err error) string {
	switch {
	case err == nil:
		return value
	case caller.Err() != nil:
		return exact.Unknown
	case errors.Is(err, errOverloaded):
		return exact.Overloaded
	}
	return codeOf(err)
}

func callOptions(n *script.Node) (options []holdfast.CallOption) {
	if n.Has("deadline") {
		options = append(options, holdfast.Deadline(time.Now().Add(n.Time("deadline"))))
	}
	if n.Has("again") {
		options = append(options, holdfast.IdempotencyKey(fmt.Sprint(n.Line)))
	}
	return options
}
