//go:build integration

package endings

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

func TestRequestOfAnActivityDoesNotDelayAShutdown(t *testing.T) {
	inSite(t, func(s *site) {
		count := holdfast.NewUpdate[void, int](holdfast.NewEntity[int]("counter"), "count")
		counted := holdfast.NewWorkflow[void, int]("counted")
		ask := holdfast.NewActivity[void, int]("ask")
		s.serve(count.Handle(func(ctx *holdfast.UpdateContext[int], _ void) (int, error) {
			ctx.State++
			return ctx.State, nil
		}), ask.Handle(func(ctx context.Context, _ void) (int, error) {
			time.Sleep(200 * time.Millisecond)
			n, err := count.Call(holdfast.ClientFrom(ctx), "c", void{})
			if err != nil {
				n = -1 // no result, because the server has caused the error
			}
			return n, nil
		}), counted.Handle(func(ctx flow, _ void) (int, error) { return ask.Call(ctx, void{}) }))
		s.must(errorOf(counted.Submit(s.c, "1", void{})))
		time.Sleep(100 * time.Millisecond)
		begun := time.Now()
		if err := s.stop(); err != nil || time.Since(begun) > 500*time.Millisecond {
			s.Errorf("the shutdown took %v and returned %v, want the rest of the activity's sleep", time.Since(begun), err)
		}
		s.start()
		if got, err := counted.Call(s.c, "1", void{}); got != 1 || err != nil {
			s.Errorf("got %d, %v, want 1", got, err)
		}
	})
}

func TestNewDataIsNotReportedAsRaised(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve()
		if log := s.log.String(); strings.Contains(log, "newer format") {
			s.Errorf("got the log:\n%s", log)
		}
	})
}
