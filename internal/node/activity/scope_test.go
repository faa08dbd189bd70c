package activity_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

func TestScopesShareTheLimitAndCloseAlone(t *testing.T) {
	inTime(t, func(t *testing.T) {
		r := newRig(t, activity.Config{}, map[string]function{"slow": sleep(time.Minute)}, program.Activity{Name: "slow", Concurrency: 1})
		outcomes := make(chan string, 4)
		scope := func(name string) *activity.Scope {
			return r.NewScope(func(msg.Partition, *msg.TaskOutcome) { outcomes <- name }, nil)
		}
		moved, staying := scope("moved"), scope("staying")
		moved.Submit([]*msg.TaskRun{run(1, "slow"), run(2, "slow")})
		staying.Submit([]*msg.TaskRun{run(3, "slow")})
		synctest.Wait()
		r.wantNow(1, 2, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := moved.Close(ctx); err == nil {
			t.Error("got no error for an unfinished attempt")
		}
		moved.Submit([]*msg.TaskRun{run(4, "slow")})
		synctest.Wait()
		r.wantNow(1, 0, 0)
		if err := staying.Close(t.Context()); err != nil || len(outcomes) != 1 || <-outcomes != "staying" {
			t.Errorf("got error %v, want one outcome, of the scope that stays", err)
		}
		r.end()
	})
}

func TestCloseDoesNotWaitForTheReadOfASource(t *testing.T) {
	inTime(t, func(t *testing.T) {
		r := newRig(t, activity.Config{}, map[string]function{"read": sleep(time.Hour)})
		moved, first, second := r.NewScope(r.done, nil), run(1, "read"), run(2, "read")
		first.Target.Kind, second.Target.Kind = msg.SourceKind, msg.SourceKind
		moved.Submit([]*msg.TaskRun{first})
		r.submit(second)
		began := time.Now()
		if err := errors.Join(moved.Close(t.Context()), r.Close(t.Context())); err != nil || time.Since(began) != 0 {
			t.Errorf("close: got %v after %v, want nil at once", err, time.Since(began))
		}
		r.want("0s begin 1", "0s begin 2")
	})
}

func TestCloseWaitsForAnActivityThatOnlyHasTheNameOfARequest(t *testing.T) {
	const name = "remote.other.deliver"
	for kind, want := range map[string]time.Duration{"remote.other": 0, "order": time.Second} {
		inTime(t, func(t *testing.T) {
			r := newRig(t, activity.Config{}, map[string]function{name: sleep(time.Second)}, program.Activity{Name: name, Remote: true})
			task := run(1, name)
			task.Target.Kind = kind
			r.submit(task)

			began := time.Now()
			if err := r.Close(t.Context()); err != nil || time.Since(began) != want {
				t.Errorf("close with an attempt of %s: got %v after %v, want nil after %v", kind, err, time.Since(began), want)
			}
		})
	}
}

func TestCloseDoesNotWaitForTheStreamToAService(t *testing.T) {
	inTime(t, func(t *testing.T) {
		r := newRig(t, activity.Config{}, map[string]function{invoke.Activity: sleep(time.Hour)}, program.Activity{Name: invoke.Activity, Remote: true})
		moved := r.NewScope(r.done, nil)
		moved.Submit([]*msg.TaskRun{run(1, invoke.Activity)})
		r.submit(run(2, invoke.Activity))
		began := time.Now()
		if err := errors.Join(moved.Close(t.Context()), r.Close(t.Context())); err != nil || time.Since(began) != 0 {
			t.Errorf("close: got %v after %v, want nil at once", err, time.Since(began))
		}
		r.want("0s begin 1", "0s begin 2")
	})
}
