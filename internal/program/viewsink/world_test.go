package viewsink_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: a copy without a lag has the rows of its view, and no row goes back. Method: a node or a cluster with all faults
// writes to a database and a broker in memory. They fail before and after a write, and transactions commit late.

// disturb does one random thing. It reports whether the sinks must notice that by themselves.
func (r *rig) disturb(ctx context.Context, dump *content) bool {
	name := []string{"table", "topic"}[r.random.IntN(2)]
	switch r.random.IntN(30) {
	case 0:
		r.must(r.operator.SeekSink(ctx, name, connect.Seek{To: connect.Oldest}))
	case 1:
		r.must(r.operator.PauseSink(ctx, name))
		r.changeAny()
		r.must(r.operator.ResumeSink(ctx, name))
	case 2:
		r.must(r.operator.DeleteSink(ctx, name, true))
		r.changeAny()
		r.set(name)
	case 3:
		r.control(view.Control{Action: view.ActionRebuild, View: "rooms-of"})
	case 4: // as an import does
		r.control(view.Control{Action: view.ActionClose, Feed: view.Feed{Name: name + "/rooms-of"}})
	case 5:
		*dump = r.database.clone()
	case 6:
		r.database, r.late = dump.clone(), nil
		return true
	default:
		r.changeAny()
	}
	return false
}

func (r *rig) changeAny() {
	r.change(fmt.Sprint(r.random.IntN(8)), slices.DeleteFunc([]string{"ada", "bob", "eve"}, func(string) bool { return r.random.IntN(2) == 0 })...)
	r.client.Sleep(time.Duration(r.random.IntN(200)) * time.Millisecond)
}

func (r *rig) simulate(ctx context.Context) {
	for range 8 {
		r.changeAny()
	}
	dump := r.database.clone()
	r.set("table")
	r.set("topic")
	for range 3 {
		isSetBack := false
		for range 12 {
			isSetBack = r.disturb(ctx, &dump) || isSetBack
		}
		if isSetBack {
			r.client.Sleep(time.Minute)
			r.await("that the table is written again", func() bool { return r.differences("table") == "" })
		}
		r.wantCopied("table")
		r.wantCopied("topic")
	}
}

func TestCopiesHaveTheRowsOfTheirViewInEveryWorld(t *testing.T) {
	crashes, refused := 0, 0
	for seed := range uint64(fulltest.Count(4, 12)) {
		r := &rig{config: world.Config{Seed: seed, Rates: fault.All(), Calm: time.Minute}, faults: 30}
		if seed%4 == 3 {
			r.config.Nodes = 3
		}
		result := r.run(r.simulate)
		if result.Violation != "" {
			t.Fatalf("seed %d: %s", seed, result.Violation)
		}
		crashes, refused = crashes+result.Crashes, refused+r.refused
	}
	if crashes == 0 || refused == 0 {
		t.Errorf("got %d crashes and %d refusals of late transactions, want some of each", crashes, refused)
	}
}

// play runs a script in a world without faults, after the table has two rows.
func play(t *testing.T, script func(r *rig, ctx context.Context)) {
	t.Helper()
	r := new(rig)
	result := r.run(func(ctx context.Context) {
		r.change("a", "ada", "bob")
		r.set("table")
		r.wantCopied("table")
		script(r, ctx)
	})
	if result.Violation != "" {
		t.Fatal(result.Violation)
	}
}

func TestPausedSinkBlocksNoTurnAndCountsEachRowOnce(t *testing.T) {
	play(t, func(r *rig, ctx context.Context) {
		r.must(r.operator.PauseSink(ctx, "table"))
		for range 20 {
			r.change("a", "ada", "eve")
		}
		s, err := r.sink("table"), r.operator.DeleteSink(ctx, "table", false)
		r.check(s.Lag == 3 && !s.Copying && err != nil && strings.Contains(err.Message, "3 rows"), "got %+v and %v, want a lag of 3 rows", s, err)
		r.must(r.operator.ResumeSink(ctx, "table"))
		r.wantCopied("table")
	})
}

func TestIdleSinkWritesNothing(t *testing.T) {
	play(t, func(r *rig, _ context.Context) {
		before := r.feeds()
		r.client.Sleep(time.Minute)
		r.check(slices.Equal(r.feeds(), before), "got the feeds %v, want %v", r.feeds(), before)
	})
}

func TestIdleSinkNoticesADroppedTable(t *testing.T) {
	play(t, func(r *rig, _ context.Context) {
		r.database = content{rows: map[string]stored{}}
		r.client.Sleep(15 * time.Second)
		r.wantCopied("table")
	})
}

func TestBusySinkNoticesThatAQuietPartitionWasSetBack(t *testing.T) {
	busy, partitionOf := "b", func(key string) msg.Partition {
		return msg.PartitionOf(msg.Ref{Kind: "room", Key: key}, "", partitions)
	}
	for partitionOf(busy) == partitionOf("a") {
		busy += "b"
	}
	for breaks, changes := range map[bool]int{false: 20, true: 1} { // a pooler may hide that the connection broke
		play(t, func(r *rig, _ context.Context) {
			dump := r.database.clone()
			r.change("a", "eve")
			r.wantCopied("table")
			r.database, r.isBroken = dump, breaks
			for range changes {
				r.change(busy, "ada")
				r.client.Sleep(2 * time.Second)
			}
			r.wantCopied("table")
		})
	}
}

func TestSinkPausesIfItsTableHasLaterWrites(t *testing.T) {
	for name, later := range map[string]func(*viewsink.Position){
		"another server":     func(p *viewsink.Position) { p.Incarnation += int64(time.Hour) },
		"a copied directory": func(p *viewsink.Position) { p.Open += 1000 },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(r *rig, ctx context.Context) {
				for n := range r.database.positions {
					later(&r.database.positions[n])
				}
				r.database.rows["eve z"] = stored{1, r.database.positions[0].Incarnation}
				r.change("a", "ada")
				r.await("a pause", func() bool { s := r.sink("table"); return s.Paused && strings.Contains(s.Problem, "has written later") })
				r.check(r.database.rows["ada a"].value == 1, "got %v, want no write", r.database.rows)
				r.must(r.operator.ResumeSink(ctx, "table"))
				r.wantCopied("table")
			})
		})
	}
}
