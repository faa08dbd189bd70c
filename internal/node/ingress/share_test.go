package ingress

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// listAll pages through keys that lie in some of 64 partitions, and returns the number that those have read.
// A partition returns at most partMax keys at a time.
func listAll(t *testing.T, count, used, partMax int) (read int) {
	t.Helper()
	var stored [64][]string
	var want, got []string
	random := rand.New(rand.NewPCG(1, 2))
	for n := range count {
		want = append(want, fmt.Sprintf("%06d", n))
		p := random.IntN(used)
		stored[p] = append(stored[p], want[n])
	}
	i := New(Config{Partitions: len(stored), Command: func(p msg.Partition, c msg.Command) {
		from, _ := slices.BinarySearch(stored[p], c.Request.After+"\x00")
		to := min(from+min(c.Request.Limit, partMax), len(stored[p]))
		reply := msg.Reply{Keys: stored[p][from:to]}
		if to < len(stored[p]) {
			reply.More = stored[p][to-1]
		}
		read += to - from
		c.Waiter.Answer(reply)
	}})
	for r := (msg.Request{Operation: msg.OperationList, Limit: 100}); ; r.After = got[len(got)-1] {
		page := i.gather(t.Context(), &r).Keys
		got = append(got, page...)
		if len(page) < r.Limit {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("in %d partitions: got %d keys, want all %d in order", used, len(got), count)
	}
	return read
}

func TestListHasAllKeysHoweverTheyAreSpread(t *testing.T) {
	for _, used := range []int{1, 2, 13, 64} {
		for _, partMax := range []int{1, 5, 1000} {
			listAll(t, 1234, used, partMax)
		}
	}
}

func TestCostOfAllPagesGrowsAsTheKeysDo(t *testing.T) {
	few := listAll(t, 3000, 64, 1000)
	many := listAll(t, 30_000, 64, 1000)
	t.Logf("the partitions have read %d and %d keys", few, many)
	if many > 12*few || many > 5*30_000 {
		t.Error("want about ten times the reads for ten times the keys, and at most five for each")
	}
}
