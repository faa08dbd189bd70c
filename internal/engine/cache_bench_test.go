package engine

import (
	"fmt"
	"math"
	"runtime"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// BenchmarkCacheBytes asks whether the bytes that a partition counts against its budget are those of the heap.
// It loads each sort of row from a store, as the rest of the cache does.
func BenchmarkCacheBytes(b *testing.B) {
	const count = 20_000
	later := startTime.Add(time.Hour)
	entity := func(o msg.Outcome) func(*rig, string) { return func(r *rig, key string) { r.apply(key, o) } }
	look := func(kind string) func(*Partition, string) {
		return func(p *Partition, key string) { p.findInstance(msg.Ref{Kind: kind, Key: key}) }
	}
	steps := []action{{Do: "send", Name: "x"}, {Do: "send", Name: "x"}}
	for _, sort := range []struct {
		name string
		make func(r *rig, key string)
		load func(p *Partition, key string)
	}{
		{"entity", entity(msg.Outcome{}), look("thing")},
		{"entity with a reminder", entity(msg.Outcome{Remind: []msg.Reminder{{Name: "n", Handler: "add", Due: later}}}), look("thing")},
		{"entity with 1 entry", entity(msg.Outcome{Changes: puts(0, 1)}), look("thing")},
		{"entity with 21 entries", entity(msg.Outcome{Changes: puts(0, 21)}), look("thing")},
		{"entity with a delayed message", func(r *rig, key string) {
			r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref(key), Handler: "add", NotBefore: later})
		}, look("thing")},
		{"sleeping run", func(r *rig, key string) { r.submitFlow(key, action{Do: "sleep", For: time.Hour}) }, look("flow")},
		{"finished run", func(r *rig, key string) { r.startFlow(key, steps...) }, look("flow")},
		{"answer", func(r *rig, key string) { r.askOnce("a", key) }, func(p *Partition, key string) {
			q := request{Request: &msg.Request{Target: ref("a"), Handler: "add", Identity: msg.Identity{IdempotencyKey: key}}, p: p}
			q.identity(q.handler())
		}},
	} {
		b.Run(sort.name, func(b *testing.B) {
			r, d := newRowsRig(new(testing.T), Limits{})
			d.keep, r.unverified, r.config.Rows.RowBytes = math.MaxInt, true, 0
			r.restart(nil)
			for n := range count {
				sort.make(r, fmt.Sprint("key", n))
			}
			r.saveAll()
			r.log, r.turns = nil, nil
			for b.Loop() {
				r.restart(nil)
				p, before := r.partitions[0], liveHeap()
				for n := range count {
					sort.load(p, fmt.Sprint("key", n))
				}
				b.ReportMetric((liveHeap()-before)/count, "heap-B/row")
				b.ReportMetric(float64(p.cache.usedBytes())/count, "counted-B/row")
			}
		})
	}
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}
