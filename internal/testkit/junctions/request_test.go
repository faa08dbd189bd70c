//go:build integration

package junctions

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file has the requests to runs. Their fate includes the answer that the caller finds under its key.

const (
	quote       = "quote" // the request of the job
	requestPath = jobRun + "/requests/" + quote
	requestKey  = "once"
)

const replied fate = "the caller gets the reply\n"

// told is the error that the caller of a request gets.
func told(code string) fate { return fate("the caller gets " + code + "\n") }

var (
	// The job receives the one when it is due, and has received the other since its beginning.
	waitingRequest  = work{name: "request that waits for its run", code: quote, home: job, subject: jobRun, step: sendJob}
	receivedRequest = work{name: "request that its run has received", code: quote, home: job, subject: jobRun, step: sendJob, receives: true}
)

// bindRequest binds a job that replies to one request when that is due.
func (b *build) bindRequest() {
	b.job = holdfast.NewWorkflow[string, void](job)
	owner := b.job
	if b.removed == quote {
		owner = holdfast.NewWorkflow[string, void](job)
	}
	request := holdfast.NewRequest[void, void](owner, b.name(quote), b.alias(quote))
	b.bind(b.job.Handle(holdfast.NoResult(func(ctx *runCtx, _ string) error {
		b.panicAs(job)
		next, end := request.Receive(ctx), ctx.Timer(due.Sub(ctx.Now())+time.Second)
		if b.work.receives {
			if first, err := holdfast.Select(ctx, next, end); first != next {
				return err
			}
		}
		if err := ctx.Until(due); err != nil {
			return err
		}
		if !b.work.receives {
			if first, err := holdfast.Select(ctx, next, end); first != next {
				return err
			}
		}
		asked, err := next.Await(ctx)
		switch {
		case err != nil:
		case b.refusing:
			asked.Reply(ctx, none, holdfast.ErrDenied)
		default:
			note.Send(ctx, "x", none)
			asked.Reply(ctx, none, nil)
		}
		return err
	})), job)
}

// exchange sends an HTTP request about the request, without a wait.
func (s *site) exchange(method, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(context.Background(), method, "http://localhost"+path+"?wait=0", nil)
	r.Header.Set("Idempotency-Key", requestKey)
	(*s.handler.Load()).ServeHTTP(w, r)
	return w
}

func (s *site) ask() {
	if w := s.exchange(http.MethodPost, requestPath); w.Code != http.StatusAccepted {
		s.t.Fatalf("the request has got %d %s, want 202", w.Code, w.Body)
	}
}

// observeRequest notes the answer to the request. One that waits needs a run that is listed as waiting.
func (s *site) observeRequest(seen *sight) {
	if s.work.code != quote {
		return
	}
	switch w := s.exchange(http.MethodGet, requestPath+"/"+requestKey); w.Code {
	case http.StatusOK:
		seen.settled += replied
	case http.StatusAccepted:
		if len(seen.endings) == 0 {
			s.t.Error("the caller of the request waits, but no run does")
		}
	default:
		var failure answer.Failure
		if err := json.Unmarshal(w.Body.Bytes(), &failure); err != nil {
			s.t.Fatal(err)
		}
		seen.settled += told(failure.Error.Code)
	}
}
