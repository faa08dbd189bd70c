//go:build integration && unix

package leaving

import (
	"flag"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var manyOrders = flag.Int("orders", fulltest.Count(5000, 30_000), "the `number` of orders of 2 KB in the cluster with much state, a multiple of 100")

var littleState = setting{orders: batchSize, connections: 15}

func settings() []setting { return []setting{littleState, {orders: *manyOrders, connections: 5}} }

func TestThreeOfFourNodesLeaveTogether(t *testing.T) {
	fulltest.Drill(t)
	for _, c := range settings() {
		t.Run(c.String(), func(t *testing.T) {
			s := newSite(t, c, patience)

			got := s.underTraffic(func() {
				s.stop(s.nodes[1:]...)
				s.awaitSettled(1)
			})

			// The times in the log are rounded, so two moves in a row may seem to overlap.
			if moves := s.movesAtOnce(); moves <= 2 {
				t.Errorf("got %d moves at once, want more", moves)
			}
			if got.connections == 0 || got.connections > c.connections {
				t.Errorf("the receiver has used %d connections, want 1 to %d", got.connections, c.connections)
			}
		})
	}
}

func TestKillOfEitherSideOfParallelMovesLosesNothing(t *testing.T) {
	fulltest.Drill(t)

	// The owners usually wait for their activities at this time. Any other moment must be harmless too.
	const killAfter = time.Second

	t.Run("receiver", func(t *testing.T) {
		s := newSite(t, littleState, patience)
		s.underTraffic(func() {
			time.AfterFunc(killAfter, s.nodes[1].Kill)
			s.stop(s.nodes[2:]...)
			s.awaitSettled(1)
		})
	})

	t.Run("owner", func(t *testing.T) {
		s := newSite(t, littleState, patience)
		s.underTraffic(func() {
			go s.nodes[1].Stop(killAfter)
			s.stop(s.nodes[2:]...)
			s.awaitSettled(1)
		})
	})
}

// BenchmarkLeave has the default shutdown timeout. Without needless moves, there are 24 acquisitions.
func BenchmarkLeave(b *testing.B) {
	for _, c := range settings() {
		b.Run(c.String(), func(b *testing.B) {
			s := newSite(b, c, 30*time.Second)
			before := s.awaitSettled(nodes)

			got := s.underTraffic(func() {
				began := time.Now()
				s.stop(s.nodes[1:]...)
				b.ReportMetric(time.Since(began).Seconds(), "s-shutdown")
				b.ReportMetric(float64(s.awaitSettled(1)-before), "acquisitions")
			})

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(got.longestPayment.Seconds(), "s-longest-payment")
			b.ReportMetric(float64(got.connections), "connections")
			b.ReportMetric(float64(s.movesAtOnce()), "moves-at-once")
		})
	}
}
