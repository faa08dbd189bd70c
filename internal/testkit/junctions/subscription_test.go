//go:build integration

package junctions

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file has the row of an invocation that a subscription starts. Only its topic knows the id, so each cell
// finds its own subject.

const subscriptionPath = "/v1/topics/jobs/subscriptions/do"

var subscribedInvocation = row{
	work{name: "invocation of a subscription", code: deployment, home: invocation, step: func(*handles, *runCtx) *future { return nil }},
	Refused(invocationFailed),
	Paused(invocationPaused + later),
	Cancelled(invocationCancelled),
	Terminated(invocationTerminated),
	Restarted(done + invocationTerminated),
	Replaced(noStart),
	Parked(invocationPaused + later),
	Removed(invocationRetries + later),
	Renamed(invocationRetries + later),
	Homeless(invocationParked + later),
	SenderGone(done), Stopped(done), Killed(done),
}

func TestEachJunctionOfASubscriptionHasItsFate(t *testing.T) {
	checkRow(t, subscribedInvocation, func(c column) column { return afterEvent{c} })
}

// afterEvent is a column that first publishes the work.
type afterEvent struct{ column }

func (a afterEvent) version() (v version) {
	if p, ok := a.column.(prepared); ok {
		v = p.version()
	}
	return v
}

func (a afterEvent) befall(s *site) error {
	s.must("PUT "+subscriptionPath, `{"to":"service/Keyed/x/do"}`)
	s.publishJob()
	s.work = new(*s.work)
	s.work.subject = "/v1/workflows/invocation/" + get[answer.RunPage](s, "/v1/workflows?name=invocation").Workflows[0].ID
	if _, isSenderGone := a.column.(SenderGone); isSenderGone {
		return s.command("DELETE "+subscriptionPath, "")
	}
	return a.column.befall(s)
}

func (s *site) publishJob() {
	event, err := json.Marshal(map[string]any{"specversion": "1.0", "id": "1", "source": "/", "type": "job", "data": counted})
	if err != nil {
		s.t.Fatal(err)
	}
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://localhost/v1/topics/jobs", strings.NewReader(string(event)))
	r.Header.Set("Content-Type", "application/cloudevents+json")
	if (*s.handler.Load()).ServeHTTP(w, r); w.Code >= http.StatusMultipleChoices {
		s.t.Fatalf("got %d %s, want the event published", w.Code, w.Body)
	}
	time.Sleep(time.Second)
}
