//go:build integration

package server

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/store/transfer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: views have the right rows after a change of their code or of the partitions. Method: real servers on one directory.

// scoreMany gives the tallies g:000 and up the number 1.
func (r *runningServer) scoreMany(count int) {
	var calls sync.WaitGroup
	for n := range count {
		calls.Go(func() { r.score(fmt.Sprintf("g:%03d", n), 1) })
	}
	calls.Wait()
}

// The sample of one partition has the first changed row. The other changed rows are behind all samples.
func TestIndexThatHasChangedWithoutItsVersionIsRebuiltInAllPartitions(t *testing.T) {
	var log livetest.Buffer
	c := Config{DataDir: t.TempDir(), Partitions: 2, App: scoreApp(1, nil), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	s := startServer(t, c).waitReady()
	s.scoreMany(200)
	s.mustEnd()
	c.App = holdfast.NewApp("tally", tallyApp(), holdfast.Index(tallies, scoreView, 1, func(key string, s tally, rows *holdfast.Rows[int64, int]) {
		if key == "g:000" || key >= "g:180" {
			s.N *= 1000
		}
		rows.Add("g", s.N, 1)
	}))
	s = startServer(t, c).waitReady()
	defer s.mustEnd()
	livetest.Eventually(t, "the sum of the new rows", func() bool {
		sum, err := scoreView.Sum(s.Client().With(t.Context()), "g", holdfast.Span[int64]{})
		return err == nil && sum == 21*1000+179
	})
	if !strings.Contains(log.String(), "an index has changed without a new version") {
		t.Errorf("got the log %s, want a warning", log.String())
	}
	s.says("GET", "/v1/views/scores", "", 200, `"repaired":"`)
	s.says("GET", "/ui/views/scores", "", 200, "has begun a rebuild by itself")
}

// The first process has ended when only one partition had its request. No sample sees the change.
func TestStartCompletesARepairThatHasMissedAPartition(t *testing.T) {
	var factor atomic.Int64
	factor.Store(1)
	index := holdfast.Index(tallies, scoreView, 1, func(key string, s tally, rows *holdfast.Rows[int64, int]) {
		if key >= "g:180" {
			s.N *= factor.Load()
		}
		rows.Add("g", s.N, 1)
	})
	c := Config{DataDir: t.TempDir(), Partitions: 2, App: holdfast.NewApp("tally", tallyApp(), index, holdfast.Version("a"))}
	s := startServer(t, c).waitReady()
	s.scoreMany(200)
	factor.Store(1000)
	repair := view.Control{Action: view.ActionRebuild, View: "scores", Repair: "b"}
	if reply := s.gate.Do(t.Context(), repair.Request(0)); reply.Err != nil {
		t.Fatal(reply.Err)
	}
	s.mustEnd()
	c.App = holdfast.NewApp("tally", tallyApp(), index, holdfast.Version("b"))
	s = startServer(t, c).waitReady()
	defer s.mustEnd()
	livetest.Eventually(t, "the sum of the new rows", func() bool {
		sum, err := scoreView.Sum(s.Client().With(t.Context()), "g", holdfast.Span[int64]{})
		return err == nil && sum == 20*1000+180
	})
}

func withPartitions(t *testing.T, from string, partitions int) (to string) {
	to = t.TempDir()
	source, badSource := embedded.OpenSite(embedded.Config{Dir: from})
	target, badTarget := embedded.OpenSite(embedded.Config{Dir: to})
	if err := errors.Join(badSource, badTarget); err != nil {
		t.Fatal(err)
	}
	_, err := transfer.Run(t.Context(), transfer.Config{Source: source, Target: target, Partitions: partitions, Groups: 1})
	if err = errors.Join(err, source.Close(), target.Close()); err != nil {
		t.Fatal(err)
	}
	return to
}

type choir struct{ Voices holdfast.Map[string, int] }

var (
	choirs     = holdfast.NewEntity[choir]("choir")
	setVoices  = holdfast.NewUpdate[int, holdfast.Void](choirs, "set")
	voicesView = holdfast.NewView[int, int]("voices")
)

// choirParts has a view of the entries of a map, which is large enough for rows of its own.
func choirParts(visit func(string)) holdfast.Parts {
	return holdfast.Parts{
		setVoices.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[choir], count int) error {
			ctx.State.Voices.Clear()
			for n := range count {
				ctx.State.Voices.Put(fmt.Sprintf("%0100d", n), n)
			}
			return nil
		})),
		holdfast.IndexEntries(choirs, func(c *choir) *holdfast.Map[string, int] { return &c.Voices }, voicesView, 1,
			func(key, _ string, n int, rows *holdfast.Rows[int, int]) {
				visit(key)
				rows.Add("all", n, n)
			}),
	}
}

func TestRowsOfViewsMoveWithTheirEntities(t *testing.T) {
	const sampled = 2 * 105 // the sources of two views that a start compares
	var visits atomic.Int32
	visit := func(string) { visits.Add(1) }
	c := Config{DataDir: t.TempDir(), Partitions: 4, App: holdfast.NewApp("tally", scoreApp(1, visit), choirParts(visit))}
	s := startServer(t, c).waitReady()
	set := func(key string, voices int) {
		if _, err := setVoices.Call(s.Client().With(t.Context()), key, voices); err != nil {
			t.Fatal(err)
		}
	}
	want := func(scores int64, voices int) {
		t.Helper()
		sum, badSum := scoreView.Sum(s.Client().With(t.Context()), "g", holdfast.Span[int64]{})
		count, badCount := voicesView.Count(s.Client().With(t.Context()), "all", holdfast.Span[int]{})
		if sum != scores || count != voices || badSum != nil || badCount != nil {
			t.Fatalf("got %d (%v) and %d (%v), want %d and %d", sum, badSum, count, badCount, scores, voices)
		}
	}
	s.scoreMany(250)
	set("large", 400)
	set("small", 3)
	s.mustEnd()

	visits.Store(0)
	c.DataDir, c.Partitions = withPartitions(t, c.DataDir, 5), 5
	s = startServer(t, c).waitReady()
	defer s.mustEnd()
	want(250, 403)
	if got := visits.Load(); got > sampled {
		t.Errorf("the indexes have seen %d sources, want at most %d", got, sampled)
	}
	s.score("g:007", 10)
	set("large", 1)
	livetest.Eventually(t, "the deletion of the large map's rows", func() bool {
		_, err := voicesView.Count(s.Client().With(t.Context()), "all", holdfast.Span[int]{})
		return err == nil
	})
	want(260, 4)
}
