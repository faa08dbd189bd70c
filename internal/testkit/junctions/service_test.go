//go:build integration

package junctions

import (
	"errors"
	"net/http"
	"net/http/httptest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/testkit/servicetest"
	"github.com/holdfast-io/holdfast/server"
)

// This file has the invocations of services. Their code is a deployment, and their home is the flag --services.

const (
	deployment = "deployment"
	invocation = invoke.Kind
)

var (
	plain = holdfast.NewService[servicetest.Job, void]("Plain", "do")
	keyed = holdfast.NewObjectHandler[servicetest.Job, void]("Keyed", "do")
	count = holdfast.NewUpdate[int, void](ledger, "count")

	counted = servicetest.Job{Until: due, Then: [3]string{"ledger", "x", "count"}}
	idle    = servicetest.Job{Until: due}

	asX      = holdfast.IdempotencyKey("x")
	plainRun = "/v1/workflows/" + invoke.IDOf(invoke.Target{Service: "Plain", Handler: "do"}, "x", "").Ref().String()
	keyedRun = "/v1/workflows/" + invoke.IDOf(invoke.Target{Service: "Keyed", Key: "x", Handler: "do"}, "x", "").Ref().String()

	calledInvocation = work{name: "called invocation", code: deployment, home: invocation, subject: plainRun,
		step: func(_ *handles, ctx *runCtx) *future { return plain.Start(ctx, counted, asX) }}
	childInvocation = work{name: "invocation as a child", code: deployment, home: boss, subject: bossRun,
		step: func(_ *handles, ctx *runCtx) *future { return keyed.Start(ctx, "x", counted) }}
	delayedInvocation = work{name: "delayed invocation", code: deployment, home: invocation, subject: keyedRun,
		step: func(_ *handles, ctx *runCtx) *future {
			keyed.Send(ctx, "x", counted, asX, holdfast.At(due))
			return nil
		}}
	openAttempt = work{name: "invocation in an attempt", code: deployment, home: invocation, subject: plainRun,
		step: func(_ *handles, ctx *runCtx) *future {
			plain.Send(ctx, servicetest.Job{Until: due, Busy: true, Then: counted.Then}, asX)
			return nil
		}}
	keyHolder = work{name: "invocation that holds a key", code: deployment, home: invocation, subject: keyedRun,
		step: func(_ *handles, ctx *runCtx) *future {
			keyed.Send(ctx, "x", counted, asX)
			keyed.Send(ctx, "x", idle)
			return nil
		}}
	keyWaiter = work{name: "invocation that waits for a key", code: deployment, home: invocation, subject: keyedRun,
		step: func(_ *handles, ctx *runCtx) *future {
			keyed.Send(ctx, "x", idle)
			keyed.Send(ctx, "x", counted, asX)
			return nil
		}}
)

func (b *build) bindCount() {
	b.bind(count.Handle(holdfast.NoResult(func(ctx *deskCtx, n int) error {
		ctx.State += n
		return nil
	})))
}

func (s *site) services() server.Services {
	if s.work.code != deployment || s.version.removed == invocation {
		return server.Services{}
	}
	if s.version.broken == invocation {
		s.resume = "POST " + s.work.subject + "/resume"
	}
	return server.Services{Listen: server.ListenOff, Transport: deployed{s.version, s.work.subject}}
}

// checkKeyIsFree runs the subject again. An object whose notice of an end was skipped needs that dead letter first.
func (s *site) checkKeyIsFree(letters []string) {
	s.mend(letters)
	s.must("POST "+keyedRun+"/restart?force=true", "")
	if seen := s.observe(); seen.open != "" {
		s.t.Errorf("got after a restart\n%swant a free key", seen.open)
	}
}

// deployed is the deployment of a version. A broken one fails only for the subject.
type deployed struct {
	version
	subject string
}

func (d deployed) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch deployment {
	case d.removed:
		return nil, errors.New("connection refused")
	case d.renamed:
		http.NotFound(w, r)
	default:
		isSubject := d.subject == "/v1/workflows/invocation/"+r.Header.Get("X-Restate-Invocation-Id")
		servicetest.Deployment{Refuses: d.refusing, Pauses: d.broken == invocation && isSubject}.ServeHTTP(w, r)
	}
	return w.Result(), r.Context().Err()
}
