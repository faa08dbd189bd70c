//go:build integration

package ordinary

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// site is the place where the shop spends one day. Only the test's goroutine changes it, except for the fields below mu.
type site struct {
	t           *testing.T
	mode        mode
	name        string // of the day, in tables and in the names of files
	build       build  // of the processes that start from now on
	serveFlags  []string
	documents   int // in a second
	rereadAfter time.Duration
	fleets      []fleet
	random      *rand.Rand
	tally       *tally.Tally
	partner     *shop.Partner
	environment []string
	addresses   []string // at which a server may listen
	journal     *os.File // has the steps, the findings and the logs of all processes
	processes   []*process
	closing     atomic.Bool

	stage string // names the deployment that is under way

	mu    sync.Mutex
	times []string // of the steps of this deployment, which may run together
}

func newSite(t *testing.T, m mode, name string, b build) *site {
	s := &site{t: t, mode: m, name: name, build: b, random: rand.New(rand.NewPCG(*seed, 0)), stage: "opening"}
	s.journal = s.createFile("log")
	s.tally = tally.New(func(f tally.Finding) { s.write("finding", fmt.Sprint(f.Harm, ": ", f)) })
	s.partner = shop.NewPartner(s.tally)
	web := httptest.NewServer(s.partner)
	t.Cleanup(web.Close)
	s.environment = []string{shop.PartnerVariable + "=" + web.URL}
	if m.workers {
		s.environment = append(s.environment, shop.PoolVariable+"="+pool)
	}
	return s
}

// createFile creates a file in the directory of -logs, which is open until the end of the test.
func (s *site) createFile(extension string) *os.File {
	dir := cmp.Or(*logs, s.t.TempDir())
	s.must(os.MkdirAll(dir, 0o755))
	file, err := os.Create(filepath.Join(dir, s.mode.name+"."+s.name+"."+extension))
	s.must(err)
	s.t.Cleanup(func() { s.must(file.Close()) })
	return file
}

// spend runs the shop from its first start to the check of its books. An error of the operator ends the day early.
func (s *site) spend(operate func(*shop.Day) error) {
	defer s.close()
	s.fleets = []fleet{s.mode.servers(s)}
	if s.mode.workers {
		s.fleets = append(s.fleets, newWorkers(s))
	}
	for _, f := range s.fleets {
		s.must(f.open())
	}
	s.tally.Begin("before the first deployment")
	day := shop.Open(s.t.Context(), shop.Config{
		Addresses: s.addresses, Rate: *rate, Partner: s.partner, Tally: s.tally,
		Documents: s.documents, RereadAfter: s.rereadAfter,
	})
	defer day.Close()
	time.Sleep(warmUp)
	if err := operate(day); err != nil {
		s.tally.Add(tally.FailedStep, time.Now(), "%v", err)
	}
}

// nextGap returns a time of half to one and a half of -gap.
func (s *site) nextGap() time.Duration { return *gap/2 + time.Duration(s.random.Int64N(int64(*gap))) }

// serve returns the arguments of a server.
func (s *site) serve(flags ...string) []string {
	return slices.Concat([]string{"serve"}, flags, s.serveFlags)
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
		s.mu.Lock()
		defer s.mu.Unlock()
		s.times = append(s.times, fmt.Sprintf("%s %s %.2fs", verb, name, time.Since(began).Seconds()))
	}
}

// deploy changes each fleet once, usually by fleet.replace.
func (s *site) deploy(day *shop.Day, stage string, replace func(fleet) error) error {
	s.stage = stage
	s.times = nil
	for _, i := range s.random.Perm(len(s.fleets)) {
		if err := replace(s.fleets[i]); err != nil {
			return err
		}
	}
	s.tally.Begin("after " + s.stage)
	s.write("operator", "after "+s.stage)
	s.t.Logf("%s, %s: %s", s.build.name, s.stage, strings.Join(s.times, ", "))
	day.Deployed()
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
}
