//go:build integration

package world_test

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: a node loses nothing when rows leave its memory. Method: many brief worlds, and a client that counts cells
// while others change them.

// shortened returns a world with few operations, and more crashes for each of them.
func shortened(c world.Config) (_ world.Config, clients, operations int) {
	c.Calm = 5 * time.Second
	for _, kind := range []fault.Kind{fault.Crash, fault.PowerCut, fault.Checkpoint, fault.Move} {
		c.Rates[kind] *= 2
	}
	c.Rates[fault.Hang] = 0
	if c.Nodes > 0 {
		c.Nodes, c.Groups = min(c.Nodes, 3), min(c.Groups, 3)
		c.Partitions = min(c.Partitions, 4)
	}
	return c, 3, 6
}

// TestBriefWorldsWithRows is for many seeds. It goes on after a failure, and does not shrink it.
func TestBriefWorldsWithRows(t *testing.T) {
	count := cmp.Or(*seedsFlag, fulltest.Count(4, 40))
	var sum tally
	for seed := *firstFlag; seed < *firstFlag+uint64(count); seed++ {
		c, _, _ := sized(seed)
		r := run(shortened(c))
		if sum.add(&r); r.Violation != "" {
			line, _, _ := strings.Cut(r.Violation, "\n")
			t.Errorf("seed %d: %.300s\nrepeat with: go test -tags integration ./internal/testkit/world -run 'TestSeeds$' -brief -seed=%d -nodes=%d", seed, line, seed, c.Nodes)
		}
	}
	if t.Log(&sum); count >= 40 {
		wantSome(t, "evictions", sum.Evicted)
		wantSome(t, "crashes", sum.Crashes)
		if sum.Blocked > sum.Loads/200 {
			t.Errorf("got %d blocking reads beside %d loads, want at most one for 200", sum.Blocked, sum.Loads)
		}
	}
}

// addCensus adds two clients that list and survey the cells. None is ever deleted, so each result has those of
// all that ended before it began.
func (l *ledger) addCensus(w *world.World, partitions, operations int) {
	known := map[string]bool{}
	repeat := func(name string, count func(*world.Client) ([]string, bool)) {
		w.Go(name, func(c *world.Client) {
			for range min(1+operations/6, 5) {
				c.Sleep(time.Duration(c.Random.Int64N(int64(40 * time.Millisecond))))
				before := slices.Sorted(maps.Keys(known))
				got, complete := count(c)
				slices.Sort(got)
				lacks := slices.ContainsFunc(before, func(k string) bool { return !slices.Contains(got, k) })
				if complete && l.lost == nil && lacks || len(slices.Compact(slices.Clone(got))) < len(got) {
					w.Fail("the %s has the cells %v, want each once, and at least %v", name, got, before)
				}
				for _, k := range got {
					known[k] = true
				}
			}
		})
	}
	repeat("list", listCells)
	repeat("survey", func(c *world.Client) ([]string, bool) { return surveyCells(c, partitions) })
}

func listCells(c *world.Client) (keys []string, complete bool) {
	for k, err := range cells.List(holdfast.NewClient(c.Conn()).With(c.Within(time.Second)), "") {
		if err != nil {
			return keys, false
		}
		keys = append(keys, k)
	}
	return keys, true
}

// surveyCells surveys the entities of all kinds, with a view.
func surveyCells(c *world.Client, partitions int) (keys []string, complete bool) {
	for p := range partitions {
		q := msg.Survey{Partition: msg.Partition(p), Subject: msg.SubjectEntities, View: 1 + c.Random.Uint64()/2}
		for more := true; more; more = q.From.Kind != "" {
			r := c.Do(msg.Request{Operation: msg.OperationSurvey, Survey: new(q)})
			if r.Err != nil {
				if r.Err.Code == msg.CodeInvalidArgument {
					panic(r.Err)
				}
				return keys, false
			}
			for _, row := range r.Findings.Rows {
				if row.Ref.Kind == "cell" {
					keys = append(keys, row.Ref.Key)
				}
			}
			q.From = r.Findings.Next
		}
	}
	return keys, true
}
