//go:build integration

package steering

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: beside release 0.8.0, each new request works or is refused, and never does something else. Method: that release is
// built from the history, and runs as a server, as a node of a cluster and as a worker.

const releaseCommit = "c5a5d308"

// release is the program in testdata/release.
type release string

func buildRelease(t *testing.T) release {
	tree := t.TempDir()
	run := func(dir, program string, arguments ...string) {
		command := exec.CommandContext(t.Context(), program, arguments...)
		command.Dir = dir
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", command, err, output)
		}
	}

	run("../../..", "git", "archive", "--output", filepath.Join(tree, "tree.tar"), releaseCommit)
	run(tree, "tar", "-xf", "tree.tar")
	run(".", "cp", "-r", "testdata/release", filepath.Join(tree, "steering"))
	run(tree, "go", "build", "-trimpath", "-buildvcs=false", "-o", "program", "./steering")
	return release(filepath.Join(tree, "program"))
}

func (r release) start(t *testing.T, arguments ...string) (*child.Server, *child.Log) {
	log := new(child.Log)
	process, err := child.Start(child.Config{Command: append([]string{string(r)}, arguments...), Log: log})
	must(t, err)
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			t.Logf("the log of the release:\n%s", log)
		}
	})
	return process, log
}

// serve starts a server, and returns its address.
func (r release) serve(t *testing.T, flags ...string) string {
	process, _ := r.start(t, append([]string{"serve", "--listen", livetest.FreeAddress(t), "--partitions", "4"}, flags...)...)
	must(t, process.Wait(bounded(t)))
	return process.Address()
}

func TestNewRequestsBesideTheLastRelease(t *testing.T) {
	if !fulltest.Named("LastRelease") {
		t.Skip("it compiles release 0.8.0: -run LastRelease runs it")
	}
	r := buildRelease(t)
	for name, test := range map[string]func(*testing.T){"server": r.testServer, "cluster": r.testCluster, "worker": r.testWorker} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// wantOldRoutesWork runs the parts of the script that need no new route.
func wantOldRoutesWork(t *testing.T, c *holdfast.ClientContext) {
	t.Helper()
	s := newScript(c, "old")
	id := s.put("-now", holdfast.SkipOverlap)
	s.say("run five times: %v", s.fiveTimes(syncJob.RunSchedule, id))
	s.drain(id)
	s.putBack()
	s.findRuns()

	lines := strings.SplitAfter(wantTranscript, "\n")
	findsFrom := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "prefix:") })
	want := lines[0] + "runs: 5\nput back: [same same same same same same same same]\n" + strings.Join(lines[findsFrom:], "")
	if got := s.text.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// tryIfIdle asks an idle schedule five times for a run. It reports whether the schedule has understood the request.
func tryIfIdle(t *testing.T, c *holdfast.ClientContext, name string) (understood bool) {
	t.Helper()
	s := newScript(c, name)
	id := s.put("", holdfast.SkipOverlap)
	first := syncJob.RunScheduleIfIdle(c, id)
	later := s.fiveTimes(syncJob.RunScheduleIfIdle, id)
	s.drain(id)

	// A log group may move between the requests, so each is judged by itself.
	accepted := len(slices.DeleteFunc(append(later, codeOf(first)), func(code string) bool { return code != "ok" }))
	if got := s.text.String(); accepted > 1 || got != fmt.Sprintf("runs: %d\n", accepted) || errors.Is(first, holdfast.ErrConflict) {
		t.Errorf("%s: got %v, %d accepted requests and %s, want one run for one request, or none", name, first, accepted, got)
	}
	if first != nil {
		t.Log(first)
	}
	return first == nil
}

func (r release) testServer(t *testing.T) {
	address := r.serve(t, "--data", t.TempDir())
	c := holdfast.Dial(address).With(bounded(t))
	wantOldRoutesWork(t, c)
	if tryIfIdle(t, c, "idle") {
		t.Error("the release has accepted RunScheduleIfIdle")
	}

	// The server does not tell a new worker why it cancels an attempt.
	w := newWitness()
	work(t, w.app(), address)
	_, err := hold.Submit(c, "a", holding{Pooled: true})
	must(t, err)
	livetest.Eventually(t, "the attempt has begun", func() bool { return w.of("a") != "" })
	must(t, hold.Terminate(c, "a"))
	livetest.Eventually(t, "the attempt has returned", func() bool { return w.of("a") != "running" })
	if got := w.of("a"); got != "false" {
		t.Errorf("CancelRequested is %s, want false", got)
	}
}

func (r release) testCluster(t *testing.T) {
	url := database.ForTest(t).URL()
	r.serve(t, "--cluster", url, "--groups", "2", "--advertise", livetest.FreeAddress(t))
	c := serve(t, newWitness().app(), server.Config{Cluster: url}).Client().With(bounded(t))

	// The schedules are in both log groups, and the new node takes one of those.
	outcomes := map[bool]int{}
	livetest.Eventually(t, "each release has owned a schedule", func() bool {
		outcomes[tryIfIdle(t, c, fmt.Sprint("idle", outcomes[true]+outcomes[false]))]++
		return outcomes[true] > 0 && outcomes[false] > 0
	})
	wantOldRoutesWork(t, c)
}

func (r release) testWorker(t *testing.T) {
	n := serve(t, newWitness().app(), server.Config{})
	c := n.Client().With(bounded(t))
	worker, log := r.start(t, "work", "--pool", pool, "--server", n.Addr())
	_, err := hold.Submit(c, "a", holding{Pooled: true})
	must(t, err)
	livetest.Eventually(t, "the attempt has begun", func() bool { return strings.Contains(log.String(), "the attempt has begun") })

	must(t, hold.Terminate(c, "a"))

	livetest.Eventually(t, "the attempt has ended", func() bool { return strings.Contains(log.String(), "the attempt has ended") })
	if !worker.Running() || strings.Contains(log.String(), "decode") {
		t.Errorf("the worker has not understood the frame:\n%s", log)
	}
}
