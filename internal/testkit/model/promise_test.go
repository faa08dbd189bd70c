//go:build integration

package model

import (
	"fmt"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/model/history"
)

// newPromise makes a promise, and takes its id apart as the holder of a link could.
func (s *workflowSite) newPromise(ctx flowContext) *holdfast.Promise[task] {
	promise := holdfast.NewPromise[task](ctx)
	if id, err := msg.ParsePromiseID(promise.Ref().ID); err == nil { // a cancelled run gets no id
		s.mu.Lock()
		defer s.mu.Unlock()
		s.secrets = append(s.secrets, history.Promise{Place: fmt.Sprint(id.Target, " ", id.Run, " ", id.Step), Secret: id.Tag})
	}
	return promise
}

func (s *workflowSite) madePromises() []history.Promise {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.secrets
}
