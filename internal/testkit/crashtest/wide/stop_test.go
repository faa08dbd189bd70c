//go:build integration

package wide

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const settingsBytes = 100_000

// startFan starts a fan-out, waits until all its activities are recorded, and returns their input.
func (s *site) startFan(binding string, count int) (settings string) {
	settings = randomText(settingsBytes)
	_, err := fanFlow.Submit(s.client, "x", fanOut{Binding: binding, Count: count, Settings: settings})
	s.must(err)
	s.awaitLines("waits-for-stop", 1)
	s.awaitLines("inputs", width)
	return settings
}

// awaitFan waits for the end of the fan-out, and checks the input of each attempt.
func (s *site) awaitFan() {
	if got, err := fanFlow.Result(s.client, "x"); got != "stopped" || err != nil {
		s.tb.Fatalf("got %q and %v, want a run that has stopped its scope", got, err)
	}
	for _, length := range s.lines("inputs") {
		if length != fmt.Sprint(settingsBytes) {
			s.tb.Errorf("a function got %s bytes, want %d", length, settingsBytes)
		}
	}
}

func TestStopWritesNoLargeInput(t *testing.T) {
	fulltest.Slow(t, "starts a server")
	s := newSite(t, single)
	s.start(thisTree)
	s.startFan("plain", 40)

	// The metric may count a frame after its effects, so the bound is for the whole run.
	s.set("stop")
	s.awaitFan()
	if inputs := s.metric("holdfast_log_frame_bytes_total") / settingsBytes; inputs > 45 {
		t.Errorf("the log has the bytes of %.1f inputs, want the 40 of the activities and a few for the run", inputs)
	}
}

func TestStoppedActivitiesEndAfterAKillWithoutTheirInputs(t *testing.T) {
	fulltest.Drill(t)
	for _, how := range bindings {
		modes := []mode{single}
		if how.name == "plain" || how.name == "all" {
			modes = append(modes, replicas, cluster)
		}
		t.Run(how.name, func(t *testing.T) {
			t.Parallel()
			for _, m := range fulltest.Sample(t, 1, modes) {
				t.Run(fmt.Sprint(m), func(t *testing.T) {
					t.Parallel()
					testKillAfterStop(t, m, how)
				})
			}
		})
	}
}

func testKillAfterStop(t *testing.T, m mode, how binding) {
	s := newSite(t, m)
	s.start(thisTree)
	if how.pooled {
		s.addWorker()
	}
	s.startFan(how.name, 40)

	s.set("crash")
	s.set("stop")
	livetest.Eventually(t, "a server has crashed", func() bool {
		return slices.ContainsFunc(s.servers, func(p *process) bool { return !p.Running() })
	})
	s.kill()

	if m == single {
		check := exec.CommandContext(t.Context(), thisTree.program, "workflow", "check", "--data", s.servers[0].data)
		check.Env = append(os.Environ(), boardVariable+"="+string(s.board))
		if output, err := check.CombinedOutput(); err != nil {
			t.Errorf("workflow check: %v\n%s", err, output)
		}
	}

	s.start(thisTree)
	s.awaitFan()
}

func TestInputsThatAreLoadedFromRowsStayWholeAndCanBeErased(t *testing.T) {
	fulltest.Slow(t, "starts servers")
	const count = 40
	s := newSite(t, single)
	s.start(thisTree)
	secret := []byte(s.startFan("plain", count)[:16])

	command(t, "compact", "--server", s.addresses()) // The next start then finds rows, and no log.
	s.kill()
	s.start(thisTree)
	s.set("release")
	s.awaitLines("inputs", width+count)
	s.set("stop")
	s.awaitFan()
	livetest.Eventually(t, "the search finds the input before its erasure", func() bool { return s.stores(secret) })

	s.must(fanFlow.Erase(s.client, "x"))
	command(t, "compact", "--server", s.addresses())
	if s.stores(secret) {
		t.Error("the input is still in the files")
	}
}

// stores reports whether a file of the first server contains some bytes.
func (s *site) stores(secret []byte) (found bool) {
	s.must(filepath.WalkDir(s.servers[0].data, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var content []byte
			content, err = os.ReadFile(path)
			found = found || bytes.Contains(content, secret)
		}
		if errors.Is(err, fs.ErrNotExist) { // The server deletes files meanwhile.
			return nil
		}
		return err
	}))
	return found
}
