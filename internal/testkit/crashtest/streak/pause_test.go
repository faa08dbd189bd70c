//go:build integration && unix

package streak

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	chartPause = "660s"
	shortPause = "20s" // for tests that wait for its end
)

// crashBesideNeighbours lets a job crash each process, some time after it has begun, beside the jobs a, b and c.
func (s *supervisor) crashBesideNeighbours(after time.Duration) {
	s.begin(job{ID: "a"}, job{ID: "b"}, job{ID: "c"}, job{ID: "culprit", Crashes: true, CrashAfter: after})
	s.release("culprit")
}

func (s *supervisor) wantBegins(id string, want int) {
	s.Helper()
	if got := s.begins(id); got != want {
		s.Errorf("%s has begun %d times, want %d", id, got, want)
	}
}

func (s *supervisor) wantPauses(want int) {
	s.Helper()
	if got := s.count(pauseLine); got != want {
		s.Errorf("got %d pauses, want %d", got, want)
	}
}

func TestCrashPauseLetsServersServeAfterFewCrashes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		mode       string
		after      time.Duration
		crashesMax int
	}{
		{"single", 0, 5},
		{"single", 300 * time.Millisecond, 5},
		{"replicas", 100 * time.Millisecond, 15},
	} {
		t.Run(fmt.Sprint(c.mode, " ", c.after), func(t *testing.T) {
			s := newSupervisor(t, c.mode, chartPause)

			s.crashBesideNeighbours(c.after)
			// Replicas share the blame but not the count of crashes, so they may give the culprit up before a pause.
			s.await("the crashes end", func() bool {
				return s.count(pauseLine) > 0 || strings.Contains(s.get("/v1/workflows/job/culprit"), "quarantined")
			})
			// One replica can pause while the one that gets the requests still waits for its restart.
			s.await("the server serves", func() bool { return s.get("/readyz") != "" })
			s.submit(job{ID: "new"})
			s.finish("new")

			t.Logf("%d crashes, %d pauses", s.crashes, s.count(pauseLine))
			if s.crashes > c.crashesMax {
				t.Errorf("got %d crashes, want at most %d", s.crashes, c.crashesMax)
			}
		})
	}
}

func TestCrashPauseKeepsTheDelaysOfTheKubeletShortUntilTheQuarantine(t *testing.T) {
	s := newSupervisor(t, "single", shortPause)

	s.crashBesideNeighbours(time.Second)
	s.awaitText("/v1/workflows/job/culprit", "quarantined")
	s.finish("a", "b", "c")

	// The kubelet delays restarts by 0, 10, 20, 40 s and so on. The chart's pause makes it begin at 0 again.
	seconds := 0
	for round := range strings.SplitSeq(s.log.String(), pauseLine) {
		for n := range strings.Count(round, crashLine) - 1 {
			seconds += min(10<<n, 300)
		}
	}
	t.Logf("%d crashes, %d pauses, delays of %d s", s.crashes, s.count(pauseLine), seconds)
	if seconds > 180 {
		t.Errorf("the kubelet would wait for %d s, want at most 180", seconds)
	}
}

func TestNoCrashPauseFollowsThreeKillsDuringOneAttempt(t *testing.T) {
	s := newSupervisor(t, "single", chartPause)
	s.begin(job{ID: "a"})

	s.killDuring(3, "a")

	s.finish("a")
	s.wantPauses(0)
}

func TestNoCrashPauseFollowsKillsDuringDifferentAttempts(t *testing.T) {
	s := newSupervisor(t, "single", chartPause)
	for n := range 20 {
		id := fmt.Sprint(n)
		s.begin(job{ID: id})
		s.killDuring(1, id)
		s.finish(id)
	}
	s.wantPauses(0)
}

func TestActivityOfARunThatEndsInACrashPauseNeverBegins(t *testing.T) {
	s := newSupervisor(t, "single", shortPause)
	s.begin(job{ID: "terminated"}, job{ID: "cancelled"}, job{ID: "neighbour"})
	s.killDuring(4, "terminated", "cancelled", "neighbour")
	s.awaitPause(3)

	s.must(jobs.Terminate(s.client(), "terminated"))
	s.must(jobs.Cancel(s.client(), "cancelled"))

	s.awaitStatus("cancelled", "cancelled")
	s.awaitPause(1)
	s.finish("neighbour") // Its last turn waits until the gate has begun all suspects.
	s.wantBegins("terminated", 4)
	s.wantBegins("cancelled", 4)
}

func TestOperatorFindsTheCulpritAndEndsTheCrashPause(t *testing.T) {
	s := newSupervisor(t, "single", chartPause)
	s.crashBesideNeighbours(0)

	pause := s.awaitPause(4)
	if want := (answer.Suspect{Kind: "job", Key: "culprit", Workflow: true, Activity: "work"}); !slices.Contains(pause.Suspects, want) {
		t.Errorf("got the suspects %+v, want %+v among them", pause.Suspects, want)
	}
	s.await("the log names the culprit", func() bool { return s.count(suspectLine+`"culprit"`) == 1 })
	s.awaitText("/metrics", "\nholdfast_crash_pause_attempts 4\n")
	s.awaitText("/ui/", "4 earlier activities wait in a crash pause")
	s.awaitText("/ui/", "job/culprit</a> may be the cause")
	s.awaitText("/v1/workflows/job/a", `"state":"queued"`)

	s.must(jobs.Terminate(s.client(), "culprit"))
	s.servers[0].Stop(time.Minute)
	if code := s.servers[0].Code(); code != 0 {
		t.Errorf("got the exit code %d after SIGTERM, want 0", code)
	}

	s.start(0)
	s.finish("a", "b", "c")
	s.wantPauses(1)
	s.awaitText("/metrics", "\nholdfast_crash_pause_attempts 0\n")
}

func TestSuspectKeepsItsPermitInACrashPause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		pause  string
		end    func(*supervisor)
		begins int
	}{
		"until it is terminated": {chartPause, func(s *supervisor) { s.must(jobs.Terminate(s.client(), "suspect")) }, 4},
		"until it is cancelled":  {chartPause, func(s *supervisor) { s.must(jobs.Cancel(s.client(), "suspect")) }, 4},
		"until it has run":       {shortPause, func(s *supervisor) { s.finish("suspect") }, 5},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSupervisor(t, "single", c.pause)
			s.begin(job{ID: "suspect", Queued: true})
			s.killDuring(4, "suspect")
			s.awaitPause(1)
			s.submit(job{ID: "next", Queued: true})
			s.await("the next job waits for the permit", func() bool {
				queue, err := oneAtATime.Status(s.client(), "")
				return err == nil && queue.Running == 1 && queue.Waiting == 1
			})
			s.wantBegins("next", 0)

			c.end(s)

			s.finish("next")
			s.wantBegins("suspect", c.begins)
		})
	}
}
