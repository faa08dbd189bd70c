//go:build integration

package runs

import (
	"errors"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family whose activities run at most once.

func (p *program) bindingOptions() (options []holdfast.ActivityOption) {
	switch {
	case p.root.Has("single"):
		options = append(options, holdfast.Retry{Attempts: 1})
	case p.root.Op == script.Wires:
		options = append(options, holdfast.AtMostOnce())
	}
	if p.root.Has("narrow") {
		options = append(options, holdfast.Concurrency(1))
	}
	return options
}

func (s *strand) noteOutcome(r request, err error) {
	outcome := failed
	switch {
	case s.root.Op != script.Wires, errors.Is(err, holdfast.ErrCancelled):
		return
	case err == nil:
		outcome = succeeded
	case errors.Is(err, holdfast.ErrDeadline):
		outcome = expired
	case errors.Is(err, holdfast.ErrOutcomeUnknown):
		outcome = unknown
	}
	s.partner.note(record{request: r, event: outcome})
}
