package world

import (
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// twin is a partition that only folds the durable records. Every recovery must come
// to the same state, and checks read it. It has the kinds of the last version of the
// program, as the fold does not depend on kinds.
type twin struct {
	world  *World
	engine *engine.Partition
}

func newTwin(w *World, p msg.Partition) *twin {
	description := w.config.last().Describe()
	return &twin{world: w, engine: engine.New(engine.Config{
		Partition: p, Partitions: w.config.Partitions, Kinds: description.Kinds, Events: description.EngineEvents(), CodeVersion: description.CodeVersion, Limits: w.config.Limits,
	})}
}

func (t *twin) fold(r *msg.Record) {
	if err := t.engine.Apply(r); err != nil {
		t.world.fail(ByLog, "fold durable record %d of partition %d: %v", r.Index, r.Partition, err)
	}
}

// compareTwins checks that each partition is the fold of its durable records.
// Code is the program that has loaded them. In a cluster, the world may have been upgraded since.
func (w *World) compareTwins(code program.Program, how string, list []partition.Recovered) {
	for _, one := range list {
		w.result.Rebuilt++
		if text := difference(one.Engine.Dump(), w.twins[one.ID].engine.Dump()); text != "" {
			w.fail(ByRebuild, "partition %d %s, with its last checkpoint at record %d, and %s", one.ID, how, one.Checkpoint.Start, text)
		}
		w.compareViews(code, how, one)
		w.compareRunIndex(how, one)
	}
}

// difference describes the first difference of two dumps; empty: they are equal.
func difference(got, want string) string {
	if got == want {
		return ""
	}
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	n := 0
	for n < min(len(g), len(w)) && g[n] == w[n] {
		n++
	}
	line := func(of []string) string {
		if n < len(of) {
			return of[n]
		}
		return "the end"
	}
	return fmt.Sprintf("line %d is\n  %.900s\nwant\n  %.900s", n+1, line(g), line(w))
}
