//go:build integration

package ordinary

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

var (
	deployments = flag.Int("deployments", 0, "run the drill with this `number` of deployments in each mode")
	seed        = flag.Uint64("seed", 1, "the seed of the times and the order of the deployments")
	gap         = flag.Duration("gap", 5*time.Second, "the mean `time` between two deployments")
	rate        = flag.Float64("rate", 1, "the `factor` of the traffic: 1 is 200 updates, 20 sagas and 20 payments a second")
	compare     = flag.Bool("last-release", false, "repeat each day with release "+lastRelease+", and print its figures too")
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
	if *deployments < 0 || *gap <= 0 || *rate <= 0 {
		t.Fatal("-deployments, -gap and -rate must be positive")
	}
	t.Logf("-seed %d -deployments %d -gap %v -rate %v", *seed, *deployments, *gap, *rate)
	builds := []build{buildShop(t, "tree", root)}
	if *compare {
		builds = append(builds, buildShop(t, lastRelease, checkOutLastRelease(t)))
	}
	for _, m := range modes {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			var days []*site
			for _, b := range builds {
				days = append(days, spendDay(t, m, b))
			}
			t.Logf("%s\n%s\n%s", m.name, countTable(days), timeTable(days))
			judge(t, days[0].tally)
		})
	}
}

// spendDay runs the shop from its first start to the check of its books. A step that cannot finish ends the deployments.
func spendDay(t *testing.T, m mode, b build) *site {
	s := newSite(t, m, b)
	defer s.close()
	fleets := []fleet{m.servers(s)}
	if m.workers {
		fleets = append(fleets, newWorkers(s))
	}
	for _, f := range fleets {
		s.must(f.open())
	}
	s.tally.Begin("before the first deployment")
	day := shop.Open(t.Context(), shop.Config{Addresses: s.addresses, Rate: *rate, Partner: s.partner, Tally: s.tally})
	defer day.Close()
	time.Sleep(warmUp)
	random := rand.New(rand.NewPCG(*seed, 0))
	for number := 1; number <= *deployments; number++ {
		time.Sleep(*gap/2 + time.Duration(random.Int64N(int64(*gap))))
		random.Shuffle(len(fleets), func(i, j int) { fleets[i], fleets[j] = fleets[j], fleets[i] })
		if err := s.deploy(number, fleets); err != nil {
			s.tally.Add(tally.FailedStep, time.Now(), "%v", err)
			break
		}
		day.Deployed()
	}
	time.Sleep(*gap) // The last processes get traffic too.
	return s
}
