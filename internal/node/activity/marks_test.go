package activity_test

import (
	"context"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/program"
)

// TestRemoteAttemptIsNotMarkedAndTakesNoRoom: the end of this process does not
// interrupt a remote attempt.
func TestRemoteAttemptIsNotMarkedAndTakesNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, hold, ran := make([]byte, 4*marks.Bytes), make(chan struct{}), 0
		r := newRig(t, activity.Config{RunningMax: 1, Marks: marks.New(memory)}, map[string]function{
			"elsewhere": func(*call) error { <-hold; return nil },
			"here":      func(*call) error { ran++; return nil },
		}, program.Activity{Name: "elsewhere", Remote: true})
		r.submit(run(1, "elsewhere"), run(2, "elsewhere"), run(3, "here"))
		if got := marks.Read(memory); len(got) > 0 || ran != 1 {
			t.Errorf("marks are %v, want none; %d attempts ran here, want 1", got, ran)
		}
		close(hold)
		r.end()
	})
}

// TestAttemptIsMarkedWhileItRuns checks the marks of attempts that wait, run, return
// and call Goexit. An unfinished attempt stays marked after Close, which is the last
// to write to the memory.
func TestAttemptIsMarkedWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, hold := make([]byte, 4*marks.Bytes), make(chan struct{})
		r := newRig(t, activity.Config{RunningMax: 2, Marks: marks.New(memory)}, map[string]function{
			"hold":   func(*call) error { <-hold; return nil },
			"goexit": func(*call) error { runtime.Goexit(); return nil },
		})
		want := func(when string, runs ...*msg.TaskRun) {
			t.Helper()
			got, marked := map[msg.Partition]msg.Fingerprint{}, map[msg.Partition]msg.Fingerprint{}
			for _, run := range runs {
				marked[partitionOf(run.Task.Step)] = run.Fingerprint()
			}
			for _, found := range marks.Read(memory) {
				got[found.Partition] = found.Input
			}
			if !reflect.DeepEqual(got, marked) {
				t.Errorf("%s: marks are %v, want %v", when, got, marked)
			}
		}
		first, second, third := run(1, "hold"), run(2, "hold"), run(3, "hold")
		r.submit(first, second, third)
		want("when two run and one waits", first, second)
		hold <- struct{}{}
		hold <- struct{}{}
		synctest.Wait()
		want("when the third runs", third)
		r.submit(run(4, "goexit"))
		want("when one has called Goexit", third)

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := r.Close(ctx); err == nil {
			t.Error("Close does not report the attempt that has not returned")
		}
		want("when the pool is closed", third)
		closed := slices.Clone(memory)
		close(hold)
		synctest.Wait()
		if !slices.Equal(memory, closed) {
			t.Error("the memory was written to after Close")
		}
	})
}
