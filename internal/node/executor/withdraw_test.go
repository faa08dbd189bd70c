package executor_test

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/executor"
	"github.com/holdfast-io/holdfast/internal/node/pace"
)

func TestWithdrawnTurnDoesNotBeginWhereverItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const running, queued, held = 1, 3, 100
		gate := pace.NewGate([]msg.Kind{{Name: "job", Form: msg.FormWorkflow}}, pace.Runtime{}, slog.New(slog.DiscardHandler))
		r := newRig(executor.Config{Executors: 1, Gate: gate}, working(time.Millisecond))
		turns := turnsOf("job", msg.MessageTimer, 1, held)
		for _, one := range turns {
			one.Mode = msg.ModeWorkflow
		}
		r.Submit(turns)
		synctest.Wait()
		begins := map[uint64]bool{running: true, queued: false, held: false}
		for run := range begins {
			r.Withdraw(partitionOf(run), run)
		}
		time.Sleep(time.Minute)
		for run, want := range begins {
			if began := slices.Contains(r.began(), run); began != want || r.outcome(run).Passing == want {
				t.Errorf("turn %d: began is %v with the outcome %+v, want %v", run, began, r.outcome(run), want)
			}
		}
		if len(r.began()) != held-2 {
			t.Errorf("%d turns have begun, want all others", len(r.began()))
		}
		gate.Stop()
		r.end(t)
	})
}
