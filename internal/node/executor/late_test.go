package executor_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/executor"
	"github.com/holdfast-io/holdfast/internal/program"
)

func TestCallDoesNotBeginAfterItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := func() msg.Time { return msg.TimeOf(time.Now()) }
		r := newRig(executor.Config{Executors: 1, Clock: program.RealClock(now)}, working(2*time.Millisecond))
		turns := turnsOf("order", msg.MessageCall, 1, 5)
		for _, one := range turns {
			one.Mode = msg.ModeUpdate
			one.Message.Deadline = now().Add(3 * time.Millisecond)
		}
		turns[3].Message.Deadline = 0
		turns[4].Mode = msg.ModeWorkflow // its run is stored already
		r.Submit(turns)
		time.Sleep(time.Second)
		if got, want := r.began(), []uint64{1, 2, 4, 5}; !slices.Equal(got, want) {
			t.Errorf("turns %v have begun, want %v", got, want)
		}
		if got := r.outcome(3); !got.Passing || got.Err == nil || got.Err.Code != msg.CodeDeadlineExceeded {
			t.Errorf("got %+v, want a passing fault with deadline_exceeded", got)
		}
		r.end(t)
	})
}
