//go:build integration

package world_test

import (
	"flag"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/datacenter"
)

var scaleFlag = flag.Bool("scale", false, "count the traffic of 3, 10 and 50 nodes, not only of 3")

// load describes a cluster without faults whose callers make one request after the other, each to
// a random node and key.
type load struct {
	nodes, groups, callers int
	sends                  bool // each update sends a message to another key
}

// measure returns the operations, and the traffic during the time that they took.
func (l load) measure(t *testing.T) (operations float64, took time.Duration, traffic datacenter.Traffic) {
	const each = 20
	r := quietCluster(world.Config{Seed: 1, Nodes: l.nodes, Groups: l.groups, Partitions: 64, Loops: 1, Executors: 8}, func(w *world.World, c *world.Client) {
		c.Sleep(time.Second)
		w.TakeTraffic()
		begun, running := w.Clock(), l.callers
		for range l.callers {
			w.Go("caller", func(c *world.Client) {
				door := holdfast.NewClient(c.Conn()).With(c.Context())
				for range each {
					e := errand{Token: "t"}
					if l.sends {
						e.To = []string{fmt.Sprint(c.Random.IntN(100_000))}
					}
					if _, err := spread.Call(door, fmt.Sprint(c.Random.IntN(100_000)), e); err != nil {
						w.Fail("%v", err)
					}
				}
				if running--; running == 0 {
					took, traffic = w.Clock()-begun, w.TakeTraffic()
					c.Sleep(beatsCounted)
					traffic.Beats = w.TakeTraffic().Beats
				}
			})
		}
	}).Run()
	if r.Violation != "" {
		t.Fatalf("%+v: %s", l, r.Violation)
	}
	return float64(l.callers * each), took, traffic
}

// beatsCounted is the time in which beats are counted: the load is too short for that.
const beatsCounted = 3 * time.Second

// TestTrafficPerOperationIsBounded prints what clusters send and commit. A commit takes 1 ms and
// processors are never busy, so the rates are those of the callers, not limits of the cluster.
func TestTrafficPerOperationIsBounded(t *testing.T) {
	fulltest.Slow(t, "simulates a cluster under load")
	sizes := []load{{nodes: 3, groups: 16}}
	if *scaleFlag {
		sizes = append(sizes, load{nodes: 10, groups: 16}, load{nodes: 50, groups: 64})
	}
	table := "nodes groups callers sends  forwarded/op frames/op bytes/op commits/op beats/op    ops/s commits/s beats/s\n"
	for _, l := range sizes {
		for sends := range 2 {
			l.callers, l.sends = 32*l.nodes, sends == 1
			operations, took, traffic := l.measure(t)
			per := func(count int) float64 { return float64(count) / operations }
			rate, beats := operations/took.Seconds(), float64(traffic.Beats)/beatsCounted.Seconds()
			table += fmt.Sprintf("%5d %6d %7d %5d %13.2f %9.2f %8.0f %10.3f %8.5f %8.0f %9.0f %7.0f\n", l.nodes, l.groups, l.callers, sends,
				per(traffic.Forwarded), per(traffic.Frames), per(traffic.FrameBytes), per(traffic.Commits), beats/rate, rate, per(traffic.Commits)*rate, beats)
			away := 1 - 1/float64(l.nodes) // the part of all keys that other nodes own
			if math.Abs(per(traffic.Forwarded)-away) > 0.05 || per(traffic.Frames) > float64(2+2*sends)*(away+0.05) || per(traffic.Commits) > 0.5 {
				t.Errorf("%+v: got %+v for %v operations", l, traffic, operations)
			}
		}
	}
	t.Log("\n" + table)
}
