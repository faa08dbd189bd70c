package sidecar

import (
	"context"
	"errors"
	"syscall"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/backlog"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file paces the invocations for which no caller waits: tells, reminders and events
// (docs/design/sidecar.md#a-backlog-waits-in-the-sidecar). All at once, they would block an event loop for so long that its
// web server drops requests, and its liveness fails.

func (s *Sidecar) newWindow() *backlog.Window {
	if s.config.NoOverloadControl {
		return backlog.NewUnbounded()
	}
	return backlog.NewWindow(s.awaitAnswer)
}

// awaitPlace waits until the application has time for the attempt. A stop during that wait makes the attempt a late one.
func (a *attempt) awaitPlace() *backlog.Place {
	s := a.s
	canAsk := len(s.config.Types) > 0 || s.knownSDK() != sdkNone // any request can reach a handler of a bare service
	if a.Invocation.IsAwaited() || !canAsk {
		return nil
	}
	place := s.window.Enter()
	a.late = a.late || place == nil
	return place
}

// awaitAnswer returns when the application has answered a question, unless it is away or has never answered one.
func (s *Sidecar) awaitAnswer(ctx context.Context) {
	question := healthQuestion(askTime)
	if len(s.config.Types) > 0 {
		question = s.typeQuestion()
	}
	question.stored = true

	for ctx.Err() == nil {
		answers := s.confirmed.Load() || s.knownSDK() != sdkNone
		if answers {
			question.within = healthTime
		}

		_, err := s.callBackOnce(question)

		// A timeout means that the application is busy only if it is known to answer such questions.
		isBusy := answers && isTimeout(err)
		isStarting := !s.config.Detached && errors.Is(err, syscall.ECONNREFUSED)
		if (!isBusy && !isStarting) || s.endsWithin(lookEvery) {
			return
		}
	}
}

// callBack is Sidecar.callBack for a request of the attempt.
func (a *attempt) callBack(c callback) *remote.Completion {
	c.stored = !a.Invocation.IsAwaited()
	return a.s.callBack(c)
}
