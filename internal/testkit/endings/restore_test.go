//go:build integration

package endings

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var (
	review = holdfast.NewWorkflow[void, string]("review")
	begin  = holdfast.NewSignal[void](review, "begin")
)

// serveReviews starts a server on a directory. Its workflow passes on a promise that it has made before a signal, and one after it.
func (s *site) serveReviews(dir string, asked chan<- holdfast.PromiseRef[string]) {
	app := holdfast.NewApp("reviews", review.Handle(func(ctx flow, _ void) (string, error) {
		early := holdfast.NewPromise[string](ctx)
		if _, err := begin.Receive(ctx).Await(ctx); err != nil {
			return "", err
		}
		late := holdfast.NewPromise[string](ctx)
		_, err := holdfast.Step(ctx, "ask", func(context.Context) (string, error) {
			asked <- early.Ref()
			asked <- late.Ref()
			return "asked", nil
		})
		if err != nil {
			return "", err
		}
		ctx.NewID()
		answers, err := holdfast.All(ctx, &early.Future, &late.Future)
		return strings.Join(answers, " "), err
	}))
	var err error
	s.server, err = server.New(server.Config{App: app, DataDir: dir, Partitions: 1, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff, Logger: s.logger()})
	s.must(err)
	s.stop = livetest.Serve(s.T, s.server)
	s.c = s.server.Client().With(s.Context())
}

// awaitPromises returns the ids of the run's promises once it has a number of them.
func (s *site) awaitPromises(count int) (ids []string) {
	livetest.Eventually(s.T, "the promises", func() bool {
		status, err := review.Status(s.c, "1")
		s.must(err)
		ids = nil
		for _, step := range status.Pending {
			if step.Promise != "" {
				ids = append(ids, step.Promise)
			}
		}
		return len(ids) == count
	})
	return ids
}

func TestAnswerForALostPromiseDoesNotReachTheRunInTheBackup(t *testing.T) {
	s, first, restored := &site{T: t}, t.TempDir(), t.TempDir()
	asked := make(chan holdfast.PromiseRef[string], 2)
	s.serveReviews(first, asked)
	s.must(errorOf(review.Submit(s.c, "1", void{})))
	s.awaitPromises(1)
	s.must(s.stop())
	s.must(os.CopyFS(restored, os.DirFS(first)))

	s.serveReviews(first, asked)
	s.must(begin.Submit(s.c, "1", void{}))
	kept, lost := <-asked, <-asked
	s.must(s.stop())

	s.must(os.WriteFile(filepath.Join(restored, "RESTORED"), []byte(time.Now().UTC().Format(time.RFC3339Nano)), 0o600))
	s.serveReviews(restored, asked)
	s.must(begin.Submit(s.c, "1", void{}))
	early, present := <-asked, <-asked
	if shown := s.awaitPromises(2); early != kept || present == lost || shown[1] != present.ID {
		t.Errorf("got %v and %v, shown as %v; want %v, and another id than %v", early, present, shown, kept, lost)
	}
	s.must(s.stop())

	s.serveReviews(restored, asked)
	if err := lost.Resolve(s.c, "lost"); !errors.Is(err, holdfast.ErrConflict) {
		t.Errorf("got %v for the lost promise, want a conflict", err)
	}
	s.must(present.Resolve(s.c, "present"))
	if err := present.Resolve(s.c, "again"); err == nil || !strings.Contains(err.Error(), "already completed") {
		t.Errorf("got %v for a second answer, want a completed promise", err)
	}
	s.must(kept.Resolve(s.c, "kept"))
	if got, err := review.Result(s.c, "1"); got != "kept present" {
		t.Errorf("got %q, %v; want the answers to the kept and the present promise", got, err)
	}
	s.must(s.stop())
	if got := strings.Count(s.log.String(), "an id that lost work may have had"); got != 1 {
		t.Errorf("got %d warnings for the id after a step's result, want 1", got)
	}
}
