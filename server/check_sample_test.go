//go:build integration

package server

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

// Goal: the check reads only a sample of many ended runs with queries, and yet its warnings and counts are those of all.
// Method: servers with earlier clocks leave more runs than a sample has.

// leaveImports lets a server of a version, whose clock is behind by some time, complete runs and stop.
func leaveImports(t *testing.T, dir string, v importer, behind time.Duration, count int) {
	t.Helper()
	s := serveImports(t, dir, v, behind)
	defer endAll(t, s)

	var callers sync.WaitGroup
	for ids := range slices.Chunk(numberedIDs(fmt.Sprint(behind, "-"), count), 30) {
		callers.Go(func() {
			for _, id := range ids {
				if _, err := importRun.Call(s.Client().With(t.Context()), id, ""); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	callers.Wait()
}

func TestCheckReadsOnlyASampleOfTheEndedRunsWhoseQueriesWork(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	v := importer{size: 25, queries: true}
	leaveImports(t, dir, v, 5*time.Hour, 3000)
	s := serveImports(t, dir, v, 0)
	defer endAll(t, s)

	received := 0
	found := checkedWithPartitions(t, s, v.app(), 4, func(_ int, _ inventory.Part, page *inventory.Page) { received += len(page.Ended) })

	wantFindings(t, found)
	if most := 2048 + 2*4; received == 0 || received > most { // each partition adds its oldest and its newest run
		t.Errorf("got %d journals, want 1 to %d", received, most)
	}
}

// Edition 1 has served only during a short rollback, so its runs are neither the oldest nor the newest.
func TestCheckCountsAllEndedRunsIfItHasSomethingToSayAboutTheirQueries(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := importer{size: 25, queries: true}
	second := importer{size: 25, queries: true, edition: 2}
	leaveImports(t, dir, second, 9*time.Hour, 1500)
	leaveImports(t, dir, first, 6*time.Hour, 3)
	leaveImports(t, dir, second, 3*time.Hour, 1500)

	both := second
	both.earlier = &first
	changed := both
	changed.before = func(ctx *holdfast.WorkflowContext) { _ = ctx.Sleep(time.Second) }

	inEachPlace(t, serveImports(t, dir, both, 0), both, func(where ...string) {
		where = append(where, "--open-only")
		wantCheck(t, second.app(), 0, "the queries of 3 ended runs would fail, because the program lacks edition 1", where...)
		wantCheck(t, both.app(), 0, "edition 1: no open runs, but the queries of 3 ended runs need it", where...)
		wantCheck(t, changed.app(), 0, "the queries of 3000 ended runs would fail, because the steps of edition 2 have changed", where...)
	})
}
