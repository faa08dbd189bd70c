//go:build integration

package trips

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a distant database costs few round trips, and no more bytes than an operation needs. Method: one node with five
// connections has documents that are not in its memory. Each operation also checks its result.

var groupsFlag = flag.Int("groups", 16, "`number` of log groups in BenchmarkDistantDatabase; state and memory grow with it")

// distance is the time that the proxy adds to each round trip.
const distance = 2 * time.Millisecond

// coldCluster is a cluster of one node with documents in its files.
type coldCluster struct {
	*node
	meter
	config server.Config
	keys   []string // of all documents, in order
	unused []int    // the documents that no request has touched since the restart, in random order
}

func newColdCluster(tb testing.TB, config server.Config, count int) *coldCluster {
	tb.Helper()
	first := startNode(tb, config)
	together(tb, count, 256, func(n int) error { return first.put(n, n) })
	must(tb, first.stop())

	c := &coldCluster{config: config, unused: rand.New(rand.NewPCG(1, 2)).Perm(count)}
	for n := range count {
		c.keys = append(c.keys, keyOf(n))
	}
	slices.Sort(c.keys)

	c.config.ShutdownTimeout = time.Second // for kill
	c.start(tb)

	// A node that has served for a while has no compaction left from its start, and has the indexes and filters of its files.
	c.awaitQuiet()
	c.readCold(count / 20)
	return c
}

func (c *coldCluster) start(tb testing.TB) {
	tb.Helper()
	c.node = c.startNode(tb, c.config, distance)
	c.awaitServing(1)
}

// awaitQuiet returns when the node has neither read nor written files for twice the delay of its first compaction.
// The time of compactions grows with the state, so only the timeout of the test bounds the wait.
func (c *coldCluster) awaitQuiet() {
	const beatBytesMax = 512 << 10 // far above those of a second, and half of one write to a file
	for seconds := 0; seconds < 6; {
		got := c.measure(func() { time.Sleep(time.Second) })
		seconds++
		if got.reads.bytes > 0 || got.other.bytes > beatBytesMax {
			seconds = 0
		}
	}
}

func (c *coldCluster) takeUnused(count int) []int {
	taken := c.unused[:count]
	c.unused = c.unused[count:]
	return taken
}

// readCold reads documents that are not in memory, a hundred at a time.
func (c *coldCluster) readCold(count int) {
	cold := c.takeUnused(count)
	together(c.tb, count, 100, func(n int) error { return c.check(cold[n], cold[n]) })
}

// list asks for the first hundred keys with a prefix.
func (c *coldCluster) list(prefix string) {
	var page answer.KeyPage
	c.fetch("/v1/entities/document?limit=100&prefix="+prefix, &page)

	first, _ := slices.BinarySearch(c.keys, prefix)
	want := slices.Clone(c.keys[first:min(first+100, len(c.keys))])
	want = slices.DeleteFunc(want, func(key string) bool { return !strings.HasPrefix(key, prefix) })
	if !slices.Equal(page.Entities, want) {
		c.tb.Errorf("prefix %s: got %v, want %v", prefix, page.Entities, want)
	}
}

func (c *coldCluster) overview() {
	livetest.Eventually(c.tb, "the overview counts all documents", func() bool {
		var overview answer.Overview
		c.fetch("/v1/overview", &overview)
		return overview.Entities == len(c.keys)
	})
}

// changeAndKill leaves updates of different documents in the log. It returns a check of them for the next node.
func (c *coldCluster) changeAndKill(count int) (check func()) {
	changed := c.takeUnused(count)
	together(c.tb, count, 256, func(n int) error { return c.put(changed[n], -n) })
	c.kill()
	return func() { together(c.tb, count, 256, func(n int) error { return c.check(changed[n], -n) }) }
}

// cheapest returns the lowest cost of three attempts. Work in the background, and retries on a stalled machine, only add to a cost.
func (c *coldCluster) cheapest(attempt func(n int)) cost {
	var costs []cost
	for n := range 3 {
		costs = append(costs, c.measure(func() { attempt(n) }))
	}
	return slices.MinFunc(costs, func(a, b cost) int { return a.reads.trips + a.commits.trips - b.reads.trips - b.commits.trips })
}

// within wants some traffic, so that it fails if the meter no longer recognises a statement.
func within(t *testing.T, what string, got traffic, tripsMax, bytesMax int) {
	t.Helper()
	t.Logf("%s: %+v", what, got)
	if got.trips == 0 || got.trips > tripsMax || got.bytes > bytesMax {
		t.Errorf("%s: got %d round trips with %d bytes, want 1 to %d with at most %d", what, got.trips, got.bytes, tripsMax, bytesMax)
	}
}

func TestOperationsTakeFewRoundTrips(t *testing.T) {
	fulltest.Slow(t, "fills a real database")
	checkTrips(t, database.ForTest(t).URL()+"?connections=5")
}

func TestOperationsTakeFewRoundTripsBehindPgBouncer(t *testing.T) {
	fulltest.Slow(t, "fills a real database")
	checkTrips(t, database.ForTest(t).PoolerForTest(t))
}

func checkTrips(t *testing.T, address string) {
	const count, changes = 8000, 1000
	const blockBytes = 17 << 10 // a block lies in one or two slices
	c := newColdCluster(t, server.Config{Cluster: address, Groups: 2, Partitions: 8, Memory: 512 << 20}, count)

	hot := c.takeUnused(1)[0]
	update := c.cheapest(func(n int) { must(t, c.put(hot, -n)) })
	within(t, "an update", update.commits, 1, 2*textBytes)
	if update.reads.trips > 0 {
		t.Errorf("an update in memory: got %+v, want no read", update.reads)
	}

	c.far.Store(true)
	within(t, "100 cold reads", c.cheapest(func(int) { c.readCold(100) }).reads, 10, 100*blockBytes)
	c.far.Store(false)

	// Each prefix has 111 documents. Whole pages of all partitions would have 816.
	within(t, "a list", c.cheapest(func(n int) { c.list(keyOf(33 + 11*n)) }).reads, 100, 600*textBytes)
	if reads := c.measure(c.overview).reads; reads.trips > 0 {
		t.Errorf("an overview: got %+v, want no read, because the partitions count their entities", reads)
	}

	check := c.changeAndKill(changes)
	c.far.Store(true)
	takeover := c.measure(func() { c.start(t) })
	c.far.Store(false)
	within(t, "a takeover", takeover.reads, changes/4, 2*changes*blockBytes)
	check()
}

// BenchmarkDistantDatabase does each operation once, because a second one would find the cache warm. Run it with -benchtime=1x.
func BenchmarkDistantDatabase(b *testing.B) {
	address := database.ForTest(b).URL() + "?connections=5"
	groups := *groupsFlag
	count := 150_000 * groups / 16
	c := newColdCluster(b, server.Config{Cluster: address, Groups: groups, Partitions: 4 * groups, Memory: int64(groups) * 32 << 20}, count)
	report := func(name string, action func()) {
		began := time.Now()
		got := c.measure(action)
		b.Logf("%-15s %8.1f ms, %5d round trips, %5d statements, %8.3f MB", name, time.Since(began).Seconds()*1000,
			got.reads.trips+got.commits.trips, got.reads.statements+got.commits.statements, float64(got.reads.bytes+got.commits.bytes)/1e6)
	}

	hot := c.takeUnused(1)[0]
	must(b, c.put(hot, -1))
	report("an update", func() { must(b, c.put(hot, -2)) })
	report("100 cold reads", func() { c.readCold(100) })
	report("a list", func() { c.list("k17") })
	report("an overview", c.overview)

	check := c.changeAndKill(count / 30)
	report("a takeover", func() { c.start(b) })
	check()
}
