//go:build integration

package ordinary

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
)

var scale = flag.Bool("scale", false, "run the drill of a cluster that grows from two nodes to eight and shrinks again")

const (
	nodesMax      = 8
	databaseDelay = 2 * time.Millisecond // as between the zones of a cloud
)

// peak is one rise and fall of the number of nodes.
type peak struct {
	added []build // of the nodes that join together
	stay  [2]int  // the nodes that remain afterwards, in the order of their starts
}

// Goal: an autoscaler harms no request, run or activity. Method: six nodes join two others at once, and six of the eight
// then get SIGTERM together. The cluster has 32 log groups and a distant database.
func TestGrowingAndShrinkingCostNothing(t *testing.T) {
	if !*scale {
		t.Skip("a drill of several minutes: -scale runs it")
	}
	tree := buildShop(t)
	six := slices.Repeat([]build{tree}, nodesMax-2)

	t.Run("tree", func(t *testing.T) {
		spendPeaks(t, "tree", tree, peak{six, [2]int{0, 1}}, peak{six, [2]int{6, 7}})
	})

	// First the older nodes receive all log groups. Then both releases leave and receive.
	t.Run("mixed", func(t *testing.T) {
		old := buildOldShop(t)
		both := []build{old, old, tree, tree, tree, tree}
		spendPeaks(t, "mixed", old, peak{six, [2]int{0, 1}}, peak{both, [2]int{0, 7}})
	})
}

// spendPeaks runs and judges a day that begins with two nodes of a build.
func spendPeaks(t *testing.T, name string, first build, peaks ...peak) {
	var c cluster
	s := newSite(t, mode{name: "cloud", servers: func(s *site) fleet {
		c = newDistantCluster(s)
		return c
	}}, name, first)

	s.spend(func(day *shop.Day) error {
		for i, p := range peaks {
			if err := s.deploy(day, fmt.Sprint("growing ", i+1), func(fleet) error { return c.grow(p.added) }); err != nil {
				return err
			}
			time.Sleep(s.nextGap())

			if err := s.deploy(day, fmt.Sprint("shrinking ", i+1), func(fleet) error { return c.shrink(p.stay[:]) }); err != nil {
				return err
			}
			time.Sleep(s.nextGap())
		}
		return nil
	})

	printTables(t, s)
	judge(t, s.tally)
}

func newDistantCluster(s *site) cluster {
	server := database.ForTest(s.t, "max_connections=150") // Each node takes up to 15.
	address, err := url.Parse(server.URL())
	s.must(err)
	proxy := faulttest.New(s.t, faulttest.Config{Target: address.Host})
	proxy.SetDelay(databaseDelay)
	address.Host = proxy.Address()

	s.serveFlags = append(s.serveFlags, "--groups", "32")
	return clusterOn(s, server, address.String(), nodesMax)
}

// grow starts nodes together, and waits until they have their shares.
func (c cluster) grow(builds []build) error {
	defer c.step("grow", "cluster", fmt.Sprint("by ", len(builds)))()
	for _, b := range builds {
		c.build = b
		c.running = append(c.running, c.launch(c.role, c.free[0], c.arguments()...))
		c.free = c.free[1:]
	}

	for _, p := range c.running {
		if err := p.awaitReady(); err != nil {
			return err
		}
	}
	return c.awaitShares()
}

// shrink stops all nodes but some together.
func (c cluster) shrink(stay []int) error {
	all := c.running
	c.running = nil
	var stops sync.WaitGroup
	for i, p := range all {
		if slices.Contains(stay, i) {
			c.running = append(c.running, p)
			continue
		}
		stops.Go(func() { c.stop(c.role, p) })
		c.free = append(c.free, p.address)
	}

	stops.Wait()
	return c.awaitShares()
}

// awaitShares waits until the cluster has the running nodes, and plans no move.
func (c cluster) awaitShares() error {
	return c.running[0].await("/v1/cluster", func(body []byte) bool {
		var status answer.Cluster
		return json.Unmarshal(body, &status) == nil && len(status.Moves) == 0 && len(status.Nodes) == len(c.running)
	})
}
