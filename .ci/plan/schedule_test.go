package main

// Goal: a whole run overlaps jobs within the machine's limits, and loses no job and no failure. Method:
// schedules are simulated, and the real script runs small steps that wait for each other.

import (
	"cmp"
	"slices"
	"strings"
	"testing"
)

var twoProcessors = machine{processors: 2, mebibytes: 8192}

// play lets each job take as long as its cost says. It returns the jobs in the order of their start.
func play(s *schedule) (started []job) {
	now, ends := 0, map[job]int{}
	for {
		for _, j := range s.start() {
			ends[j] = now + j.seconds
			started = append(started, j)
		}
		if len(s.running) == 0 {
			return started
		}

		first := slices.MinFunc(s.running, func(a, b job) int { return cmp.Compare(ends[a], ends[b]) })
		now = ends[first]
		s.end(first.step, first.dir)
	}
}

func TestScheduleStartsEachRealJobOnce(t *testing.T) {
	all := recorded(t)
	build := job{step: "full", dir: buildDir, back: true, early: true}
	for _, m := range []machine{{1, 512}, twoProcessors, {64, 1 << 18}} {
		started := play(newSchedule(m, all, []job{build}))

		if len(started) != len(all)+1 || slices.ContainsFunc(all, func(j job) bool { return !slices.Contains(started, j) }) {
			t.Errorf("%v: got %d jobs, want each of %d and the build", m, len(started), len(all))
		}
	}
}

func TestJobsOverlapAsFarAsTheyFit(t *testing.T) {
	for _, c := range []struct {
		kind string
		job  job
		want int
	}{
		{"sleeping", job{seconds: 100, processorSeconds: 5, mebibytes: 100}, 6},
		{"computing", job{seconds: 100, processorSeconds: 100, mebibytes: 100}, 1},
		{"large", job{seconds: 100, mebibytes: 2000}, 2},
		{"too large", job{seconds: 100, processorSeconds: 900, mebibytes: 99999}, 1},
		{"busy", job{seconds: 100, mebibytes: 100, busy: true}, 2},
		{"unmeasured packages", job{dir: "./a"}, 3},
		{"unmeasured steps", job{dir: "-"}, 2},
		{"back", job{back: true}, 2},
		{"builds", job{dir: buildDir, back: true}, 1},
		{"alone", job{alone: true}, 1},
		{"installing", job{installs: true}, 1},
	} {
		if got := len(newSchedule(twoProcessors, slices.Repeat([]job{c.job}, 10), nil).start()); got != c.want {
			t.Errorf("%s: got %d jobs at a time, want %d", c.kind, got, c.want)
		}
	}
}

func TestSensitiveJobsHaveFewNeighbours(t *testing.T) {
	sleeping, busy := job{seconds: 100, mebibytes: 100}, job{busy: true}
	if !twoProcessors.holds([]job{busy, sleeping, sleeping}) || twoProcessors.holds([]job{busy, sleeping, sleeping, sleeping}) {
		t.Error("want exactly two neighbours for a busy job")
	}
	if twoProcessors.holds([]job{{back: true}, {alone: true}}) {
		t.Error("want no job of the back lane beside one that runs alone")
	}
}

func TestLikelyFailuresStartFirstAndThenTheLongestJobs(t *testing.T) {
	jobs := []job{
		{step: "alone", seconds: 900, timed: true, alone: true},
		{step: "short", seconds: 10, timed: true},
		{step: "long", seconds: 500, timed: true},
		{step: "new", seconds: 3},
		{step: "worlds", seconds: 4, timed: true, early: true},
		{step: "instructions", seconds: 2, timed: true, early: true, alone: true},
		{step: "failed", seconds: 1, timed: true, failed: true},
	}
	want := "failed instructions worlds new long short alone"
	if got := joined(play(newSchedule(twoProcessors, jobs, nil))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPackagesWaitForTheirBuildWhileOtherJobsRun(t *testing.T) {
	builds := []job{{step: "race", dir: buildDir, back: true}, {step: "passed", dir: buildDir, back: true}}
	s := newSchedule(twoProcessors, []job{{step: "race", dir: "./a"}, {step: "drill"}}, builds)
	if got, want := joined(s.start()), "drill racebuild"; got != want {
		t.Fatalf("got %q, want %q", got, want)
	}

	s.end("race", buildDir)
	if got, want := joined(s.start()), "race./a"; got != want {
		t.Errorf("after the build: got %q, want %q", got, want)
	}
}

// meetingSteps has two steps that end only if they overlap, one that needs SIGINT, and one that kills the
// shell which would note its result.
const meetingSteps = `meet() { touch "$scratch/met-$1"; until [[ -e $scratch/met-$2 ]]; do sleep 0.1; done; echo "$1 has met $2"; }
step_left() { meet left right; }
step_right() { meet right left; }
step_signal() { sh -c 'trap "exit 0" INT; kill -INT $$; exit 1'; }
step_killed() { kill -KILL "$job_shell"; }
renice() { job_shell=$BASHPID; }
`

func TestAllOverlapsJobsAndLosesNoFailure(t *testing.T) {
	small(t)
	write(t, map[string]string{
		".ci/table": "left all front -\nright all front -\nsignal all front -\nearly all front -\nkilled all back -\n",
		".ci/costs": "left - 9\nright - 9\nsignal - 1\nearly - 1\nkilled - 1\n",
		".ci/steps": smallSteps + meetingSteps,
	})

	out, err := watched(t, "", 0, "all")
	if err == nil || !strings.Contains(out, "\nleft has met right\n") || strings.Contains(out, "after a failed command") {
		t.Errorf("got %v and\n%s\nwant the output of left, and early to end at its failure", err, out)
	}
	wantPending(t, out, "early killed")
}

func TestAllReportsInheritedPassesUntilItForgetsThem(t *testing.T) {
	small(t)
	write(t, map[string]string{".ci/table": "parts all front -\n"})
	output(t, ".ci/run", "parts", "./a")

	if out := output(t, ".ci/run", "all"); !strings.Contains(out, "\n1 of 2 jobs keep their pass") || strings.Contains(out, "parts has ./a") {
		t.Errorf("got\n%s\nwant ./a to keep its pass", out)
	}
	wantPending(t, output(t, ".ci/run", "forget"), "parts ./a ./b")
}

func TestEachRunLeavesOutTheStepsOfTheOther(t *testing.T) {
	small(t)
	write(t, map[string]string{".ci/table": "early all front -\nlate plain front -\n", ".ci/costs": "early - 1\nlate - 1\n"})

	if out, err := watched(t, "", 0, "all"); err == nil || strings.Contains(out, "== late") {
		t.Errorf("got %v and\n%s\nwant only early, which fails", err, out)
	}
	if out := output(t, ".ci/run"); !strings.Contains(out, "== late") {
		t.Errorf("got\n%s\nwant late", out)
	}
}
