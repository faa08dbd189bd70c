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
	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

var upgrade = flag.Bool("upgrade", false, "run the drill of an upgrade from release "+releasetest.Version+" in each mode")

// Goal: an upgrade does no harm. Method: the day begins with the last release, upgrades, and deploys once more.
// With -last-release, a second day stays with that release, for comparison.
func TestUpgradeAddsNoHarm(t *testing.T) {
	if !*upgrade {
		t.Skip("a drill of several minutes: -upgrade runs it")
	}
	tree := buildShop(t)
	old := buildOldShop(t)
	inEachMode(t, func(t *testing.T, m mode) {
		days := []*site{spendUpgrade(newSite(t, m, "upgrade", old), tree)}
		if *compare {
			days = append(days, spendUpgrade(newSite(t, m, "control", old), old))
		}
		printTables(t, days...)
		for _, day := range days {
			judge(t, day.tally)
		}
	})
}

func spendUpgrade(s *site, next build) *site {
	s.spend(func(day *shop.Day) error {
		s.build = next
		for _, stage := range []string{"the upgrade", "the next deployment"} {
			if err := s.checkWorkflows(); err != nil {
				return err
			}
			if err := s.deploy(day, stage, fleet.replace); err != nil {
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
