//go:build integration

package node

import (
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks/suspects"
	"github.com/holdfast-io/holdfast/internal/node/share"
	"github.com/holdfast-io/holdfast/internal/program"
)

// searchRig is a search whose pool only notes the attempts that it would begin.
type searchRig struct {
	activities
	t     *testing.T
	group *group

	mu    sync.Mutex
	begun []string
}

type undescribed struct{ program.Program }

func (undescribed) Describe() program.Description { return program.Description{} }

func attemptOf(id string) *msg.TaskRun {
	return &msg.TaskRun{Target: msg.Ref{Kind: "job", Key: id}, Task: msg.Task{Activity: "work"}}
}

// newSearchRig starts a search after several crashes during the attempts of some runs.
func newSearchRig(t *testing.T, crashes uint8, ids ...string) *searchRig {
	g := &group{config: Config{Program: undescribed{}, Logger: slog.New(slog.DiscardHandler), Clock: share.NewClock(nil)}}
	for _, id := range ids {
		g.suspects = append(g.suspects, suspects.Suspect{Input: attemptOf(id).Fingerprint(), Deaths: crashes})
	}
	g.search = newSearch(g.config.Program, g.suspects)
	t.Cleanup(g.search.stop)

	r := &searchRig{t: t, group: g}
	g.activities = r
	return r
}

func (r *searchRig) Submit(runs []*msg.TaskRun) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, run := range runs {
		if !run.Recalled && !run.NeverBegins() {
			r.begun = append(r.begun, run.Target.Key)
		}
	}
}

func (*searchRig) Interrupt(msg.TaskID)     {}
func (*searchRig) Recall(msg.TaskID)        {}
func (*searchRig) RecallWaiting(msg.TaskID) {}

func (r *searchRig) request(runs ...*msg.TaskRun) { r.group.search.submitTasks(r.group, runs) }

// wantBegun lets time pass, and checks all attempts that have begun so far.
func (r *searchRig) wantBegun(after time.Duration, want ...string) {
	r.t.Helper()
	time.Sleep(after)
	synctest.Wait()

	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.begun, want) {
		r.t.Fatalf("after another %v: got the attempts %q, want %q", after, r.begun, want)
	}
}

// After five crashes, suspects are tried one at a time, and the gate opens ten seconds after each has begun.
func TestAttemptThatIsStoppedBehindAnOpenGateNeverBegins(t *testing.T) {
	for _, recalled := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := newSearchRig(t, 5, "first", "stopped", "neighbour")
			r.request(attemptOf("first"), attemptOf("stopped"), attemptOf("neighbour"))
			r.wantBegun(15*time.Second, "first")

			stop := attemptOf("stopped")
			stop.Recalled = recalled
			r.group.search.interrupt(r.group, stop)

			r.wantBegun(time.Hour, "first", "neighbour")
		})
	}
}

func TestSuspectThatEndsBehindAnOpenGateDoesNotDelayTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSearchRig(t, 5, "first", "second")
		r.request(attemptOf("first"), attemptOf("second"))
		r.wantBegun(15*time.Second, "first")

		r.group.search.taskEnded(&msg.TaskOutcome{Target: attemptOf("first").Target})

		r.wantBegun(10*time.Second, "first", "second")
	})
}

func TestSuspectThatHasEndedDoesNotDelayOneThatArrivesLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSearchRig(t, 5, "first", "second")
		r.request(attemptOf("first"))
		r.wantBegun(15*time.Second, "first")

		// The second one has waited for the permit of the first.
		r.group.search.taskEnded(&msg.TaskOutcome{Target: attemptOf("first").Target})
		r.request(attemptOf("second"))

		r.wantBegun(10*time.Second, "first", "second")
	})
}
