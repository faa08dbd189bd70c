//go:build integration

package teams

import (
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file puts the processes of the soak under a hard limit of memory, and checks their peaks.

// soakCacheMiB is the value of --memory. A process grows until its caches are full, which would take hours with the default.
const soakCacheMiB = 32

// soakLimitMiB returns the least memory that the guide allows for that cache, or 0 for no limit.
func soakLimitMiB() int {
	const besideCacheMiB = 128
	const stacksMiB = 32 * 8 // with cgo, ulimit -d counts 8 MiB for each thread

	build, _ := debug.ReadBuildInfo()
	switch {
	case slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}):
		return 0
	case slices.Contains(build.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"}):
		return soakCacheMiB + besideCacheMiB + stacksMiB
	}
	return soakCacheMiB + besideCacheMiB
}

// limitMemory sets ulimit -d for the next start. The server has to find that limit by itself.
func (s *soak) limitMemory() {
	s.t.Setenv("GOMEMLIMIT", "")
	s.t.Setenv("GOMAXPROCS", "2") // so that the result does not depend on the machine
	for app := range offices {
		s.processes(app).dataKiB = soakLimitMiB() << 10
	}
}

// notePeak records the most memory that the present process of an application has had. One that has ended has no such line.
func (s *soak) notePeak(app team) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.processes(app).nodes[0].process.Pid()))
	if strings.Contains(string(status), "VmHWM:") {
		s.peakMiB[app] = max(s.peakMiB[app], s.numberAfter("VmHWM:", status)/(1<<10))
	}
}

// stopWatched sends SIGTERM, and follows the peak through the shutdown, which writes all changed rows.
func (s *soak) stopWatched(app team) {
	var stopping sync.WaitGroup
	defer stopping.Wait()

	p := s.processes(app)
	s.notePeak(app)
	stopping.Go(p.stop)
	for ; p.nodes[0].process.Running(); time.Sleep(5 * time.Millisecond) {
		s.notePeak(app)
	}
}

// checkMemory compares the peaks with the limit. The kernel does not do that, because ulimit -d leaves out the program's code.
func (s *soak) checkMemory() {
	limit := float64(soakLimitMiB())
	if limit == 0 {
		s.t.Log("no limit of memory: the race detector takes several times the memory that Go's runtime counts")
		return
	}

	for _, app := range s.apps() {
		s.notePeak(app)
		found := s.foundMiB[app]
		s.t.Logf("%s: a peak of %.0f MiB resident under a limit of %.0f MiB, which leaves %.0f after the server's reserve; %d shortages",
			app, s.peakMiB[app], limit, found, strings.Count(s.servers[app].log(), `"short of memory`))

		if found == 0 || found > limit {
			s.t.Errorf("the limit that %s has found: got %.0f MiB, want up to %.0f", app, found, limit)
		}
		if peak := s.peakMiB[app]; peak == 0 || peak > limit {
			s.t.Errorf("the peak resident size of %s: got %.0f MiB, want up to %.0f", app, peak, limit)
		}
	}
}
