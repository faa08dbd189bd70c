//go:build integration

package endings

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Goal: operators see local steps with their times, and a run between two of them as one that works.

// serveSeries starts a run whose three local steps take a second each, beside a timeout, a promise and a wait for a signal.
// It returns in the middle of the second step.
func (s *site) serveSeries() {
	s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
		scope, _ := ctx.WithTimeout(time.Hour)
		holdfast.NewPromise[void](ctx)
		receiver := holdfast.Go(ctx, func(ctx flow) (int, error) { return item.Receive(ctx).Await(ctx) })
		return void{}, errors.Join(ctx.Sleep(time.Second), s.steps(scope, 3), errorOf(receiver.Await(ctx)))
	}))
	s.submit(order, "1", 2500*time.Millisecond)
}

func (s *site) stepPage() (page answer.StepPage[client.PendingStep]) {
	s.must(json.Unmarshal([]byte(s.get("/v1/workflows/order/1/steps")), &page))
	return page
}

func TestLocalStepsAreShownWithTheirTimes(t *testing.T) {
	inSite(t, func(s *site) {
		s.serveSeries()
		time.Sleep(time.Minute)
		var ended time.Time
		locals := 0
		for _, step := range s.stepPage().Steps {
			if step.Kind != "local" {
				continue
			}
			if step.Outcome.Time.Sub(step.StartedAt) != time.Second || step.StartedAt.Before(ended) {
				s.Errorf("step %d lasts from %v to %v, want a second that follows %v", step.Number, step.StartedAt, step.Outcome.Time, ended)
			}
			ended = step.Outcome.Time
			locals++
		}
		if got := strings.Count(s.get("/ui/workflows/order/1"), ">1 s</span>"); locals != 3 || got != 4 {
			s.Errorf("got %d local steps and %d rows of 1 s in the console, want 3, and 4 with the sleep", locals, got)
		}
	})
}

func TestRunBetweenStepsIsRunningAndKeepsItsWaits(t *testing.T) {
	inSite(t, func(s *site) {
		s.serveSeries()
		if list := s.get("/v1/workflows?is=running"); !strings.Contains(list, `"id":"1"`) {
			s.Errorf("got the running runs %s, want order/1", list)
		}
		for _, when := range []string{"between", "after"} {
			page := s.stepPage()
			if len(page.SignalWaits) != 1 || !page.SignalWaits[0].Until.IsZero() {
				s.Errorf("%s the steps: got the waits %+v, want one that goes on", when, page.SignalWaits)
			}
			for _, step := range page.Steps {
				if step.Pending != nil && !step.Pending.Unawaited {
					s.Errorf("%s the steps: the run seems to wait for its %s", when, step.Kind)
				}
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestHistoryFromBetweenStepsKeepsItsDivisionsAndReplays(t *testing.T) {
	inSite(t, func(s *site) {
		s.serveSeries()
		text := []byte(s.get("/v1/workflows/order/1/history?journal=true"))
		var history answer.History[client.PendingStep]
		s.must(json.Unmarshal(text, &history))
		entry, err := msg.DecodeEntry(history.Journal[2]) // after those of the start and of the timer
		s.must(err)
		if !entry.Rules.Unified() || !entry.Unfinished || entry.Steps[0].Took != time.Second {
			s.Errorf("got the entry %+v, want an unfinished one with its rules and a step of a second", entry)
		}
		file := filepath.Join(s.TempDir(), "order.json")
		s.must(os.WriteFile(file, text, 0o600))
		holdfasttest.Histories(s.T, s.app, file)
		s.wantEffects("1, 2, 3")
	})
}
