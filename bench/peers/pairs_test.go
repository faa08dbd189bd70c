//go:build linux

package main

import (
	"io"
	"net"
	"slices"
	"testing"
	"time"
)

func TestReportComparesEachPeerWithItsCounterpart(t *testing.T) {
	o := options{callers: []int{64}}
	r := newReport(o)
	for name, rate := range map[string]float64{
		"holdfast": 9000, "holdfast-step": 1000, "restate": 200,
		"holdfast-cluster": 800, "holdfast-worker": 400, "temporal-postgres": 100,
		"holdfast-worker-2ms": 25, "temporal-2ms": 50,
	} {
		o.systems = append(o.systems, name)
		r.add(name, "order-workflow5", 64, sample{Rate: rate})
	}

	wantPrinted(t, r, o,
		"holdfast-worker / temporal-postgres order-workflow5 64 400 / 100 0 / 0 4.00",
		"holdfast-worker-2ms / temporal-2ms order-workflow5 64 25.0 / 50.0 0 / 0 0.500 LOSS",
		"holdfast-step / restate order-workflow5 64 1000 / 200 0 / 0 5.00",
		"temporal-2ms order-workflow5 0.500 LOSS")
}

func TestOnlySystemsWithTwoApplicationsRunTheRemoteOrder(t *testing.T) {
	for _, s := range systems {
		got := s.runs(workloads)
		if slices.Contains(got, remoteWorkload) != s.remote || (s.remote && len(got) != 1) {
			t.Errorf("%s runs %v", s.name, got)
		}
	}
}

func TestPairLeavesOutWorkThatDiffers(t *testing.T) {
	r := newReport(options{})
	for _, workload := range []string{"order-update", "chain", "order-workflow5"} {
		r.add("holdfast-cluster-http", workload, 64, sample{Rate: 300})
		r.add("dbos", workload, 64, sample{Rate: 100})
	}

	if got := r.pairings(); len(got) != 1 || got[0].Workload != "order-workflow5" || got[0].Ratio.Median != 3 {
		t.Errorf("got %+v, want only order-workflow5 with the ratio 3", got)
	}
}

func TestBothSystemsOfAPairHaveTheSameDistance(t *testing.T) {
	for _, pair := range pairs {
		if pair.ours.distant != pair.theirs.distant {
			t.Errorf("only one of %s and %s has a distant database", pair.ours.name, pair.theirs.name)
		}
	}
}

func TestRequestToADistantDatabaseIsDelayed(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	database, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer database.Close()

	s := &site{system: &temporalDistant, database: database.Addr().String()}
	must(s.startProxy())
	defer s.proxy.Close()

	client, err := net.Dial("tcp", s.databaseRoute())
	must(err)
	defer client.Close()
	backend, err := database.Accept()
	must(err)
	defer backend.Close()

	began := time.Now()
	_, err = client.Write([]byte{1})
	must(err)
	_, err = io.ReadFull(backend, make([]byte, 1))
	must(err)
	if took := time.Since(began); took < databaseDelay {
		t.Errorf("the request took %v, want at least %v", took, databaseDelay)
	}
}
