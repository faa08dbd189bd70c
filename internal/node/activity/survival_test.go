package activity_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/node/quiesce"
	"github.com/holdfast-io/holdfast/internal/program"
)

// blamed returns an attempt that has run alone during four crashes.
func blamed(step msg.StepNumber, name string) *msg.TaskRun {
	r := run(step, name)
	r.Blamed = true
	r.Trial.Deaths = 4
	return r
}

func TestOnlyLateProgressOfAnAttemptThatResumesEndsItsRowOfCrashes(t *testing.T) {
	for name, c := range map[string]struct {
		resumes, blamed bool
		late            string
		want            []string
		deaths          uint8
	}{
		"it advances":       {true, true, "b", []string{"30s heartbeat 1: b", "30s survived 1"}, 0},
		"it is a bystander": {true, false, "b", []string{"30s heartbeat 1: b"}, 0},
		"it starts over":    {false, true, "b", []string{"30s heartbeat 1: b"}, 4},
		"it is stuck":       {true, true, "a", nil, 4},
	} {
		t.Run(name, func(t *testing.T) {
			inTime(t, func(t *testing.T) {
				memory := make([]byte, marks.Bytes)
				r := newRig(t, activity.Config{Marks: marks.New(memory)}, map[string]function{"follow": func(a *call) error {
					if c.resumes {
						program.NoteResumes(a, true)
					}
					time.Sleep(29 * time.Second)
					a.beat("a")
					time.Sleep(time.Second)
					a.beat(c.late)
					return sleep(time.Hour)(a)
				}})
				attempt := blamed(1, "follow")
				attempt.Blamed = c.blamed
				r.submit(attempt)
				time.Sleep(time.Minute)
				r.want(append(c.want, "0s begin 1", "29s heartbeat 1: a")...)
				if got := marks.Read(memory); len(got) != 1 || got[0].Trial.Deaths != c.deaths {
					t.Errorf("got marks %v, want one with %d deaths", got, c.deaths)
				}
				r.end()
			})
		})
	}
}

func TestOnlyAnAttemptThatReturnsAtAStopEndsItsRowOfCrashes(t *testing.T) {
	for _, closed := range []string{"pool", "scope"} {
		t.Run(closed, func(t *testing.T) {
			inTime(t, func(t *testing.T) {
				r := newRig(t, activity.Config{}, map[string]function{"polite": sleep(time.Hour), "deaf": deaf(time.Minute)})
				r.submit(blamed(1, "polite"), blamed(2, "deaf"), run(3, "polite"))
				r.want("0s begin 1", "0s begin 2", "0s begin 3")
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if closed == "scope" {
					r.Scope().Close(ctx)
				}
				r.Close(ctx)
				time.Sleep(time.Minute)
				r.want("1s survived 1")
			})
		})
	}
}

// turningAway is a program behind a hold.
type turningAway struct {
	program.Program
	hold *quiesce.Hold
}

func (p turningAway) Perform(ctx context.Context, r *msg.TaskRun, heartbeat func(msg.Payload)) *msg.TaskOutcome {
	return p.hold.Perform(ctx, p.Program, r, heartbeat)
}

func TestAttemptThatAHoldTurnsAwayKeepsItsCrashes(t *testing.T) {
	inTime(t, func(t *testing.T) {
		r := newRig(t, activity.Config{}, map[string]function{"quick": quick})
		hold := quiesce.New(served{r}.Describe())
		hold.Begin()
		r.Pool = activity.New(activity.Config{Program: turningAway{served{r}, hold}, Done: r.done, Heartbeat: r.beat})
		r.submit(blamed(1, "quick"))
		synctest.Wait()
		r.want()
		r.end()
	})
}
