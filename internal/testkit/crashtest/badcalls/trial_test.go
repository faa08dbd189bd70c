//go:build integration && linux && (amd64 || arm64)

package badcalls

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a failed call is never taken for an answer. Method: a healthy run lists the calls of an operation. Then it
// runs again for each of them, on new files, and that call returns EIO.

var selected = flag.String("calls", "", "fail all calls that match this `pattern`, such as '^stat' or '.'")

var _ = fulltest.Spacious()

// sampleSize is the number of calls that the short form fails in each operation, beside the named ones.
const sampleSize = 6

// varying matches the parts of names that differ between runs.
var varying = regexp.MustCompile(`[0-9a-f]{8,}|[0-9]+`)

// disk lists the calls below a directory. A call is named as in "stat data/FORMAT 2", for the second one of
// its kind on that file, so the order of goroutines hardly matters.
type disk struct {
	root    string
	failing string

	mu     sync.Mutex
	counts map[string]int
	calls  []string
}

func (d *disk) fails(name, path string) bool {
	relative, err := filepath.Rel(d.root, path)
	if err != nil || !filepath.IsLocal(relative) {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	kind := name + " " + varying.ReplaceAllString(relative, "N")
	d.counts[kind]++
	count := d.counts[kind]
	if isFilling(name, path) && count&(count-1) != 0 { // powers of two stand for the whole loop
		return false
	}
	call := fmt.Sprint(kind, " ", count)
	d.calls = append(d.calls, call)
	return call == d.failing
}

func (d *disk) seen() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.calls)
}

// trial is a run of an operation in which at most one call fails.
type trial struct {
	*testing.T
	*disk
}

func (t trial) path(name string) string { return filepath.Join(t.root, name) }

// faulty runs the part of a trial in which the call fails.
func (t trial) faulty(operation func() error) error {
	watched.Store(t.disk)
	defer watched.Store(nil)
	err := operation()
	if err != nil && !slices.Contains(t.seen(), t.failing) {
		t.Errorf("without a failed call: %v", err)
	} else if err != nil {
		t.Logf("reported: %v", err)
	}
	return err
}

// complete runs an operation with the fault, and repeats it if it reports a failure.
func (t trial) complete(operation func() error) {
	t.Helper()
	if t.faulty(operation) != nil {
		check(t, operation())
	}
}

// failEach runs a trial for each call. The short form takes a sample, and the calls that match one of the patterns.
func failEach(t *testing.T, run func(trial), always ...string) {
	if errIntercept != nil {
		t.Skipf("it needs the seccomp notifications of Linux 5.19: %v", errIntercept)
	}
	try := func(call string) []string {
		d := &disk{failing: call, counts: map[string]int{}}
		t.Run(strings.ReplaceAll(call, "/", ":"), func(t *testing.T) {
			var err error
			d.root, err = filepath.EvalSymlinks(t.TempDir())
			check(t, err)
			run(trial{t, d})
		})
		return d.seen()
	}
	calls := try("healthy")
	if t.Failed() || len(calls) == 0 {
		t.Fatalf("the healthy run has failed, or has not run: it has made %d calls", len(calls))
	}
	chosen := choose(t, calls, always)
	reached := 0
	for _, call := range chosen {
		if slices.Contains(try(call), call) { // work in the background differs a little
			reached++
		} else if slices.Contains(always, call) {
			t.Errorf("the trial has not reached %q", call)
		}
	}
	t.Logf("%d calls, %d chosen, %d reached", len(calls), len(chosen), reached)
	if reached == 0 && len(chosen) > 0 {
		t.Error("no call has failed")
	}
}

func choose(t *testing.T, calls, always []string) (chosen []string) {
	matching := func(pattern string) []string {
		matches := regexp.MustCompile(pattern).MatchString
		return slices.DeleteFunc(slices.Clone(calls), func(call string) bool { return !matches(call) })
	}
	if *selected != "" {
		return matching(*selected)
	}
	if fulltest.Long() {
		return calls
	}
	for _, pattern := range always {
		found := matching(pattern)
		if len(found) == 0 {
			t.Errorf("no call matches %q: %q", pattern, calls)
		}
		chosen = append(chosen, found...)
	}

	// A sample may have only calls of the background, which a trial can miss. Each trial reaches the first call.
	chosen = append(chosen, calls[0])
	chosen = append(chosen, fulltest.Sample(t, sampleSize, slices.Sorted(slices.Values(calls)))...)
	slices.Sort(chosen)
	return slices.Compact(chosen)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCallsOfPackageOSAreSeenAndFail(t *testing.T) {
	failEach(t, func(t trial) {
		name := t.path("file")
		err := t.faulty(func() error {
			if err := os.WriteFile(name, []byte("text"), 0o600); err != nil {
				return err
			}
			if _, err := os.Lstat(name); err != nil {
				return err
			}
			_, err := os.Stat(name)
			return err
		})
		if (err == nil) != (t.failing == "healthy") {
			t.Errorf("got %v, want an error exactly if a call has failed", err)
		}
	}, "open file 1", "write file 1", "close file 1", "stat file 1", "stat file 2")
}
