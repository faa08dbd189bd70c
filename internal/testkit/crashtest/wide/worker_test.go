//go:build integration

package wide

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// growth says what happens between the two activities of each run, besides that two workers become four.
type growth struct {
	name        string
	runs        int
	killsServer bool
	stopsWorker bool
}

func TestNameKeepsARunOnItsWorkerWhileThePoolGrows(t *testing.T) {
	fulltest.Drill(t)
	for _, m := range fulltest.Sample(t, 1, []mode{single, replicas, cluster}) {
		for _, g := range []growth{
			{name: "grows", runs: 40},
			{name: "killed", runs: 20, killsServer: true},
			{name: "leaves", runs: 20, killsServer: true, stopsWorker: true},
		} {
			t.Run(fmt.Sprint(m, "/", g.name), func(t *testing.T) {
				t.Parallel()
				g.test(t, m)
			})
		}
	}
}

func (g growth) test(t *testing.T, m mode) {
	s := newSite(t, m)
	s.start(thisTree)
	first := s.addWorker()
	firstName := s.workerNames()[0]
	s.addWorker()
	for n := range g.runs {
		_, err := publishFlow.Submit(s.client, fmt.Sprint(n), holdfast.None)
		s.must(err)
	}
	s.awaitLines("located", g.runs)

	s.addWorker()
	s.addWorker()
	names := s.workerNames()
	if g.stopsWorker {
		first.Stop(time.Minute)
	}
	if g.killsServer {
		s.kill()
		s.start(thisTree)
	}

	stayed := 0
	for n := range g.runs {
		s.must(approval.Submit(s.client, fmt.Sprint(n), holdfast.None))
		r, err := publishFlow.Result(s.client, fmt.Sprint(n))
		s.must(err)

		mayMove := g.stopsWorker && r.First == firstName
		switch {
		case !slices.Contains(names, r.First) || !slices.Contains(names, r.Second):
			t.Errorf("run %d has the workers %v, want two of %v", n, r, names)
		case r.First == r.Second:
			stayed++
		case !mayMove:
			t.Errorf("run %d has moved from %s to %s", n, r.First, r.Second)
		}
	}
	t.Logf("%d of %d runs have stayed on their workers", stayed, g.runs)
}
