package sidecar

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// crowdedRig has an application that answers a request for each true from a channel, and breaks one off for each false.
type crowdedRig struct {
	*wires
	t       *testing.T
	answers chan bool
}

func newCrowdedRig(t *testing.T) *crowdedRig {
	r := &crowdedRig{t: t, answers: make(chan bool)}
	application := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		if !<-r.answers {
			panic(http.ErrAbortHandler)
		}
	}))
	t.Cleanup(application.Close)
	t.Cleanup(func() { close(r.answers) })
	r.wires = &wires{address: application.Listener.Addr().String(), crowded: func() bool { return true }}
	t.Cleanup(r.close)
	return r
}

func (r *crowdedRig) waiting() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.line)
}

// wait returns once a request is in the line.
func (r *crowdedRig) wait(ctx context.Context, t ticket) <-chan error {
	result, before := make(chan error, 1), r.waiting()
	go func() {
		c, err := r.get(context.WithValue(ctx, ticketKey{}, &t))
		if err == nil {
			err = c.conn.Close()
		}
		result <- err
	}()
	livetest.Eventually(r.t, "the request waits", func() bool { return r.waiting() > before })
	return result
}

func TestCallTakesAConnectionBeforeStoredWork(t *testing.T) {
	r := newCrowdedRig(t)
	stored := r.wait(t.Context(), ticket{stored: true})
	call := r.wait(t.Context(), ticket{})
	r.answers <- true
	select {
	case err := <-stored:
		t.Fatalf("the command came first, with %v", err)
	case err := <-call:
		r.answers <- true
		if err := errors.Join(err, <-stored); err != nil {
			t.Error(err)
		}
	}
}

func TestCallsOvertakeStoredWorkOnlyForATime(t *testing.T) {
	w := &wires{line: []*waiter{{ticket: &ticket{stored: true}, since: time.Now().Add(-overtakenMax)}, {ticket: &ticket{}}}}
	if w.next() != 0 {
		t.Error("the call came first")
	}
}

func TestWaitForAConnectionEndsWithoutOne(t *testing.T) {
	for name, c := range map[string]struct {
		valid bool
		end   func(r *crowdedRig, cancel func())
	}{
		"the application fails": {true, func(r *crowdedRig, _ func()) { r.answers <- false }},
		"the sidecar ends":      {true, func(r *crowdedRig, _ func()) { r.close() }},
		"the time is up":        {true, func(_ *crowdedRig, cancel func()) { cancel() }},
		"the session has ended": {false, func(r *crowdedRig, _ func()) { r.answers <- true }},
	} {
		r := newCrowdedRig(t)
		ctx, cancel := context.WithCancel(t.Context())
		t.Cleanup(cancel)
		result := r.wait(ctx, ticket{valid: func() bool { return c.valid }})
		c.end(r, cancel)
		if <-result == nil {
			t.Errorf("%s: the request has got a connection", name)
		}
	}
}

func TestRepeatOfAnUnreadRequestGetsAnUnusedConnection(t *testing.T) {
	r := newCrowdedRig(t)
	used, err := r.dial()
	if err != nil {
		t.Fatal(err)
	}
	r.put(used)
	c, err := r.get(context.WithValue(t.Context(), ticketKey{}, &ticket{unread: true}))
	if err != nil {
		t.Fatal(err)
	}
	defer c.conn.Close()
	if !c.used.IsZero() {
		t.Error("got a used connection")
	}
}

func TestOnlyScarceConnectionsLastLonger(t *testing.T) {
	for _, c := range []struct {
		kept           string
		crowded, fresh bool
	}{{"timeout=3600", true, true}, {"timeout=3600", false, false}, {"timeout=3", true, false}, {"", true, false}} {
		w := &wires{address: "127.0.0.1:8080", crowded: func() bool { return c.crowded }}
		if got := w.isFresh(&wire{kept: c.kept, used: time.Now().Add(-2 * time.Second)}); got != c.fresh {
			t.Errorf("%+v: got %v", c, got)
		}
		w.address = "192.0.2.1:8080"
		if w.isFresh(&wire{kept: c.kept, used: time.Now().Add(-2 * time.Second)}) {
			t.Errorf("%+v: a connection to another machine lasts longer", c)
		}
	}
}
