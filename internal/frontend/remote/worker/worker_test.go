package worker_test

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/worker"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// starter notes the attempts that start.
type starter struct {
	worker.Application
	started []uint32
}

func (s *starter) Start(a *remote.Assignment)             { s.started = append(s.started, a.Attempt) }
func (*starter) Actors(func(uint64) bool) []remote.Target { return nil }

func TestNewerAttemptOverlapsAndKeepsItsCompletion(t *testing.T) {
	s := new(starter)
	w := worker.New(worker.Config{Application: s, Overlaps: true})
	older, newer := &remote.Assignment{Token: 1, Attempt: 1}, &remote.Assignment{Token: 1, Attempt: 2}
	for _, a := range []*remote.Assignment{older, newer, newer} {
		w.Assigned(a)
	}
	w.Complete(newer, &remote.Completion{})
	w.Complete(older, &remote.Completion{})
	live := w.Report(func(uint64) bool { return true }).Live
	if !slices.Equal(s.started, []uint32{1, 2}) || !slices.Equal(live, []remote.Attempt{{Token: 1, Attempt: 2}}) {
		t.Errorf("got the starts %v and the report %v, want attempts 1 and 2, and only 2", s.started, live)
	}
}
