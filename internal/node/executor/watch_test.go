package executor

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// holding is a program whose handlers sleep.
type holding struct{ takes time.Duration }

func (holding) Describe() program.Description { return program.Description{} }

func (h holding) Turn(_ context.Context, t *msg.Turn) *msg.Outcome {
	time.Sleep(h.takes)
	return &msg.Outcome{Run: t.Run}
}

func (holding) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "nothing here")
}

// TestWatchdogSleepsWhileNoHandlerRuns also checks that a handler which begins after a
// long sleep is written off as early as any other.
func TestWatchdogSleepsWhileNoHandlerRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Config{
			Program: holding{time.Second}, Executors: 2, Logger: slog.New(slog.DiscardHandler),
			Done: func(*msg.Turn, *msg.Outcome, bool) {}, Abandon: func(*msg.Turn) {},
		})
		for round := range 3 {
			time.Sleep(time.Hour)
			before := p.ticks.Load()
			time.Sleep(time.Hour)
			if looks := p.ticks.Load() - before; looks > 0 {
				t.Errorf("round %d: the watchdog looked %d times in an hour without work, want 0", round, looks)
			}
			p.Submit([]*msg.Turn{{Run: 1, Message: &msg.Message{}}})
			synctest.Wait()
			if got := p.Stats().WrittenOff; got != 0 {
				t.Errorf("round %d: %d executors were written off at once", round, got)
			}
			time.Sleep(15*time.Millisecond + time.Microsecond)
			synctest.Wait()
			if got := p.Stats().WrittenOff; got != 1 {
				t.Errorf("round %d: %d executors are written off after 15 ms, want 1", round, got)
			}
		}
		time.Sleep(2 * time.Second)
		if err := p.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
