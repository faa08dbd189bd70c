//go:build integration

package ordinary

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/releasetest"
)

var (
	deployments = flag.Int("deployments", 0, "run the drill with this `number` of deployments in each mode")
	seed        = flag.Uint64("seed", 1, "the seed of the times and the order of the deployments")
	gap         = flag.Duration("gap", 5*time.Second, "the mean `time` between two deployments")
	rate        = flag.Float64("rate", 1, "the `factor` of the traffic: 1 is 200 updates, 20 sagas and 20 payments a second")
	heartbeat   = flag.Duration("heartbeat", 0, "the `time` for --heartbeat of replicas, which a busy machine must raise; 0 is their default")
	compare     = flag.Bool("last-release", false, "repeat each day with release "+releasetest.Version+", and print its figures too")
	logs        = flag.String("logs", "", "the `directory` that keeps the logs and all findings")
)

// warmUp precedes the first deployment. A stop lets an activity finish that has not resumed and is younger than the
// stop's wait, so the endless one must be older than the default timeout.
const warmUp = 30 * time.Second

// mode is a way to run the shop.
type mode struct {
	name    string
	servers func(*site) fleet
	workers bool
}

var modes = []mode{
	{name: "single", servers: newSingle},
	{name: "single-workers", servers: newSingle, workers: true},
	{name: "replicas", servers: newReplicas},
	{name: "replicas-workers", servers: newReplicas, workers: true},
	{name: "cluster", servers: newCluster},
	{name: "cluster-workers", servers: newCluster, workers: true},
}

// Goal: a deployment harms no request, run or activity. Method: see the package's doc.
func TestDeploymentsCostNothing(t *testing.T) {
	if *deployments == 0 {
		t.Skip("a drill of several minutes: -deployments 5 runs it")
	}
	builds := []build{buildShop(t)}
	if *compare {
		builds = append(builds, buildOldShop(t))
	}
	inEachMode(t, func(t *testing.T, m mode) {
		var days []*site
		for _, b := range builds {
			days = append(days, spendDay(t, m, b))
		}
		printTables(t, days...)
		judge(t, days[0].tally)
	})
}

// spendDay deploys one build again and again. It leaves out the guide's "workflow check", since the code stays the same.
func spendDay(t *testing.T, m mode, b build) *site {
	s := newSite(t, m, b.name, b)
	s.spend(func(day *shop.Day) error {
		for number := 1; number <= *deployments; number++ {
			time.Sleep(s.nextGap())
			if err := s.deploy(day, fmt.Sprint("deployment ", number), fleet.replace); err != nil {
				return err
			}
		}
		time.Sleep(*gap) // The last processes get traffic too.
		return nil
	})
	return s
}

// inEachMode runs a drill as parallel subtests.
func inEachMode(t *testing.T, drill func(*testing.T, mode)) {
	if *deployments < 0 || *gap <= 0 || *rate <= 0 {
		t.Fatal("-deployments, -gap and -rate must be positive")
	}
	t.Logf("-seed %d -gap %v -rate %v -heartbeat %v", *seed, *gap, *rate, *heartbeat)
	for _, m := range modes {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			drill(t, m)
		})
	}
}
