//go:build integration

package examples_test

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/miner/miner"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// A worker scans portionNumbers in one activity, and begins a new journal after portionsMax of them.
const portionNumbers, portionsMax = 1 << 14, 32

// TestEveryHitIsFoundOnceThroughCrashes kills the process during jobs. Each job returns the
// same hits as a loop over its range, and leaves no result behind.
func TestEveryHitIsFoundOnceThroughCrashes(t *testing.T) {
	fulltest.Slow(t, killsProcesses)
	const jobs = 6
	search := func(n int) miner.Search {
		from := uint64(n) * 1_000_000
		return miner.Search{From: from, To: from + 3*portionsMax*portionNumbers/2, Zeros: 10, Workers: 1 + n%3}
	}
	s := start(t, "miner", 1)
	c := s.Client()
	begun := 0
	begin := func(int) {
		if _, err := miner.Mine.Submit(c, fmt.Sprint(begun), search(begun)); err != nil {
			t.Fatal(err)
		}
		begun++
	}
	for range 2 { // an activity that was in progress alone at five ends of the process is given up
		s.Survive(jobs/2, begin, "all jobs have ended", func() bool { return ended(c, begun) })
	}
	for n := range jobs {
		want := hitsOf(search(n))
		got, err := miner.Mine.Result(c, fmt.Sprint(n))
		if err != nil || !slices.Equal(got, want) || len(want) < 500 {
			t.Errorf("job %d: got %d hits, %v, want %d", n, len(got), err, len(want))
		}
	}
	for key, err := range miner.Results.List(c, "") {
		t.Errorf("the result %s is left behind (error %v)", key, err)
	}
	checkWorkers(t, s)
}

// hitsOf returns the numbers of a search whose hashes begin with enough zero bits.
func hitsOf(s miner.Search) (hits []uint64) {
	var number [8]byte
	for n := s.From; n < s.To; n++ {
		binary.BigEndian.PutUint64(number[:], n)
		if hash := sha256.Sum256(number[:]); bits.LeadingZeros64(binary.BigEndian.Uint64(hash[:])) >= s.Zeros {
			hits = append(hits, n)
		}
	}
	return hits
}

// checkWorkers checks the length of the workers' journals.
func checkWorkers(t *testing.T, s *crashtest.Server) {
	t.Helper()
	var list struct{ Workflows []struct{ ID string } }
	if err := json.Unmarshal([]byte(s.Get("/v1/workflows/worker")), &list); err != nil || len(list.Workflows) == 0 {
		t.Fatalf("%d workers, %v", len(list.Workflows), err)
	}
	for _, worker := range list.Workflows {
		history := s.Get("/v1/workflows/worker/" + worker.ID + "/history")
		if n := strings.Count(history, `"kind":"activity"`); n < 1 || n > portionsMax {
			t.Errorf("%d portions in the journal of worker %s, want 1 to %d", n, worker.ID, portionsMax)
		}
	}
}

func ended(c *holdfast.ClientContext, jobs int) bool {
	for n := range jobs {
		if status, err := miner.Mine.Status(c, fmt.Sprint(n)); err != nil || status.Status == "running" {
			return false
		}
	}
	return true
}
