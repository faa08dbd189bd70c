//go:build integration

package ordinary

import (
	"cmp"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// site is the place where one build spends one day. Only the test's goroutine changes it.
type site struct {
	t           *testing.T
	build       build
	tally       *tally.Tally
	partner     *shop.Partner
	environment []string
	addresses   []string // at which a server may listen
	journal     *os.File // has the steps and the logs of all processes, and at the end all findings
	processes   []*process
	closing     atomic.Bool

	stage string   // names the deployment that is under way
	times []string // of its steps so far
}

func newSite(t *testing.T, m mode, b build) *site {
	s := &site{t: t, build: b, tally: tally.New(), stage: "opening"}
	s.partner = shop.NewPartner(s.tally)
	web := httptest.NewServer(s.partner)
	t.Cleanup(web.Close)
	s.environment = []string{shop.PartnerVariable + "=" + web.URL}
	if m.workers {
		s.environment = append(s.environment, shop.PoolVariable+"="+pool)
	}
	dir := cmp.Or(*logs, t.TempDir())
	s.must(os.MkdirAll(dir, 0o755))
	var err error
	s.journal, err = os.Create(filepath.Join(dir, m.name+"."+b.name+".log"))
	s.must(err)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) freeAddresses(count int) (addresses []string) {
	for range count {
		addresses = append(addresses, livetest.FreeAddress(s.t))
	}
	return addresses
}

func (s *site) write(source, line string) {
	fmt.Fprintln(s.journal, tally.Clock(time.Now()), source, line)
}

// step notes the beginning of a step, and returns the function that notes its time.
func (s *site) step(verb, role, name string) (end func()) {
	text := fmt.Sprintf("%s: %s %s", s.stage, verb, name)
	s.tally.Begin(text)
	s.write("operator", text)
	began := time.Now()
	return func() {
		s.tally.Measure(verb+": "+role, began)
		s.times = append(s.times, fmt.Sprintf("%s %s %.2fs", verb, name, time.Since(began).Seconds()))
	}
}

// deploy replaces each process once. It leaves out the guide's "workflow check", since the code stays the same.
func (s *site) deploy(number int, fleets []fleet) error {
	s.stage = fmt.Sprint("deployment ", number)
	s.times = nil
	for _, f := range fleets {
		if err := f.replace(); err != nil {
			return err
		}
	}
	s.tally.Begin("after " + s.stage)
	s.write("operator", "after "+s.stage)
	s.t.Logf("%s, %s: %s", s.build.name, s.stage, strings.Join(s.times, ", "))
	return nil
}

// close kills the processes. This is no deployment, so their last complaints about each other do not count.
func (s *site) close() {
	s.closing.Store(true)
	for _, p := range s.processes {
		if !p.stopped && !p.Running() {
			s.tally.Add(tally.FailedStep, time.Now(), "%s has ended by itself: %s", p.name, p.ending())
		}
	}
	for _, p := range s.processes {
		if p.Running() {
			p.Kill()
		}
	}
	for _, harm := range tally.Harms {
		for _, finding := range s.tally.Findings(harm) {
			fmt.Fprintf(s.journal, "%s: %s\n", harm, finding)
		}
	}
	s.must(s.journal.Close())
}
