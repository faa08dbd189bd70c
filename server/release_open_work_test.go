//go:build integration

package server

import (
	"io"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: the index of open work that is built for the data of a release has all its timers, items and entities, also
// after a repartition. Method: a server builds the index, and the stopped directory is compared with its instances.

func TestOpenWorkOfAReleaseIsListedWholeFromItsIndex(t *testing.T) {
	fulltest.Slow(t, "starts the depot several times")
	skipUnderRace(t, "opens the data of an older release")
	t.Parallel()
	for _, name := range fulltest.Sample(t, 1, []string{"directory-format3", "directory-format7"}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := "testdata/releases/0.9.0/" + name + ".txt"
			data := unpack(t, readGolden(t, file))
			c := depotConfig(t, name)
			c = openPier(t, c.App, file).configure(t, c, pierVersion)
			c.Pools, c.DataDir = []string{tugs}, data
			wantWholeOpenIndex(t, c)

			// The same number of partitions copies the index, and another one needs a new index.
			for _, partitions := range []int{2, 3} {
				move := Repartition{DataDir: c.DataDir, To: t.TempDir(), Partitions: partitions}
				if err := move.Run(t.Context(), nil, io.Discard, io.Discard); err != nil {
					t.Fatal(err)
				}
				c.DataDir, c.Partitions = move.To, partitions
				wantWholeOpenIndex(t, c)
			}
		})
	}
}

// wantWholeOpenIndex serves a directory until each partition has a complete index, which must agree with its instances.
// No answer says that a build has ended, so each start gets twice the time of the last.
func wantWholeOpenIndex(t *testing.T, c Config) {
	t.Helper()
	for serve := 250 * time.Millisecond; serve < soon; serve *= 2 {
		s := startServer(t, c).waitReady()
		wantFormat(t, []*runningServer{s}, msg.FormatNewest) // its overview begins the build
		time.Sleep(serve)
		endAll(t, s)

		if completeOpenIndexes(t, c) == c.Partitions || t.Failed() {
			return
		}
	}
	t.Fatal("got a partition without a complete index, or without timers and items")
}

// wantStoredOpenIndex checks the index that a directory has before a server could build one.
func wantStoredOpenIndex(t *testing.T, c Config) {
	t.Helper()
	if got := completeOpenIndexes(t, c); got != c.Partitions {
		t.Errorf("got %d partitions with a complete index of open work, want %d", got, c.Partitions)
	}
}

// completeOpenIndexes counts the partitions whose index is complete and not empty, and compares those with their instances.
func completeOpenIndexes(t *testing.T, c Config) (complete int) {
	t.Helper()
	visitDirectory(t, c, func(p *engine.Partition) {
		compared, err := engine.CheckOpenIndex(p)
		if err != nil {
			t.Error(err)
		}
		t.Logf("compared %d timers and items", compared)
		complete += min(compared, 1)
	})
	return complete
}

// visitDirectory recovers the partitions of a server that does not run.
func visitDirectory(t *testing.T, c Config, visit func(*engine.Partition)) {
	t.Helper()
	identity, _, err := embedded.IdentityOf(c.logDirectory())
	if err != nil {
		t.Fatal(err)
	}
	visitPartitions(t, embedded.Config{Dir: c.logDirectory(), Identity: identity}, c, visit)
}
