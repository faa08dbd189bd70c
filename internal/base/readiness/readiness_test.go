package readiness

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPublicReasonHasNoCause(t *testing.T) {
	for reason, want := range map[error]string{
		nil:                           "<nil>",
		WithCause("no database", nil): "no database",
		WithCause("no database", errors.New("user=x: refused")): "no database: the server's log has the cause",
	} {
		if got := fmt.Sprint(Public(reason)); got != want {
			t.Errorf("%v: got %q, want %q", reason, got, want)
		}
	}
}

func TestProbeAsksAHangingApplicationOnceAndWaitsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Probe
		var asked atomic.Int32
		thawed, began := make(chan struct{}), time.Now()
		check := func(want string, questions int32) {
			t.Helper()
			got := p.Check(func(context.Context) error { asked.Add(1); <-thawed; return nil })
			if fmt.Sprint(got) != want || asked.Load() != questions {
				t.Errorf("after %v: got %v with %d questions, want %s with %d", time.Since(began), got, asked.Load(), want, questions)
			}
		}
		check("no answer for 2s", 1)
		time.Sleep(20 * time.Second)
		check("no answer for 22s", 1)
		close(thawed)
		synctest.Wait()
		check("<nil>", 1)
		time.Sleep(time.Second)
		check("<nil>", 2)
	})
}

func TestProbeAsksAgainAfterALostQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Probe
		lost := func(ctx context.Context) error { <-ctx.Done(); return nil }
		answered := func(context.Context) error { return nil }
		for _, step := range []struct {
			after time.Duration
			ask   func(context.Context) error
			want  string
		}{{0, lost, "no answer for 2s"}, {questionMax - answerMax + answerLasts/2, answered, "no answer for 30s"}, {time.Second, answered, "<nil>"}} {
			time.Sleep(step.after)
			if got := fmt.Sprint(p.Check(step.ask)); got != step.want {
				t.Errorf("got %s, want %s", got, step.want)
			}
		}
	})
}
