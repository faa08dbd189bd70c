//go:build integration

package ordinary

import (
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

var upgrade = flag.Bool("upgrade", false, "run the drill of an upgrade from release "+lastRelease+" in each mode")

// Goal: an upgrade and its rollback do no harm, except for that of any stop of the last release. Method: the day begins
// with that release, and changes its build three times. With -last-release, a second day stays with that release, and
// shows that it does the same harm by itself.
func TestUpgradeAndRollbackAddNoHarm(t *testing.T) {
	if !*upgrade {
		t.Skip("a drill of several minutes: -upgrade runs it")
	}
	tree := buildShop(t, "tree", root)
	old := buildShop(t, lastRelease, checkOutLastRelease(t))
	// In this shop, the stop of that release refuses requests until its timeout. A short one shortens the drill,
	// and the periods in which harm counts as known.
	old.flags = []string{"--shutdown-timeout", "8s"}
	inEachMode(t, func(t *testing.T, m mode) {
		days := []*site{spendUpgrade(newSite(t, m, "upgrade", old), tree)}
		if *compare {
			days = append(days, spendUpgrade(newSite(t, m, "control", old), old))
		}
		printTables(t, days...)
		for _, day := range days {
			day.judgeUpgrade()
		}
	})
}

func spendUpgrade(s *site, next build) *site {
	stages := []struct {
		name    string
		build   build
		replace func(fleet) error
	}{
		{"the upgrade", next, fleet.replace},
		{"the rollback", s.build, fleet.rollBack},
		{"the second upgrade", next, fleet.replace},
	}
	s.spend(func(day *shop.Day) error {
		for _, stage := range stages {
			s.build = stage.build
			if err := s.checkWorkflows(); err != nil {
				return err
			}
			if err := s.deploy(day, stage.name, stage.replace); err != nil {
				return err
			}
			time.Sleep(s.nextGap())
		}
		return nil
	})
	return s
}

// checkWorkflows asks the build that is about to start whether it can continue the work of the running servers.
func (s *site) checkWorkflows() error {
	i := slices.IndexFunc(s.processes, s.isServing)
	command := exec.CommandContext(s.t.Context(), s.build.program, "workflow", "check", "--server", "http://"+s.processes[i].address)
	command.Env = slices.Concat(command.Environ(), s.environmentOf("check"))
	output, err := command.CombinedOutput()
	s.write("operator", fmt.Sprintf("workflow check of %s: %q", s.build.name, output))
	if err != nil {
		return fmt.Errorf("workflow check of %s: %w: %s", s.build.name, err, output)
	}
	return nil
}

// judgeUpgrade prints the findings that a known fault explains, and fails the test for all others.
func (s *site) judgeUpgrade() {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := evidence{s.handovers, s.partner.Wired}
	for _, harm := range tally.Harms {
		byFault := map[string][]tally.Finding{}
		for _, finding := range s.tally.Findings(harm) {
			fault := e.explain(finding)
			byFault[fault] = append(byFault[fault], finding)
		}
		for _, fault := range knownFaults {
			if found := byFault[fault.name]; len(found) > 0 {
				s.t.Logf("%s: %d %s, because in %s %s:%s", s.name, len(found), harm, lastRelease, fault.name, firstOf(found))
			}
		}
		wantNone(s.t, harm, byFault[""])
	}
}
