//go:build integration

package bench

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// These benchmarks give the figures of docs/guide/how-to/large-entities.md. Each compares its subjects in
// alternating rounds on one server, so that ratios hold on a busy machine. Use -benchtime 5x.

// remark is a message of a chat. With its key it has about remarkBytes of JSON.
type remark struct {
	From string
	Seen int
	Text string
}

const remarkBytes = 400

// newRemark returns a message with random letters, which compress less than prose.
func newRemark(n int) remark {
	random := rand.New(rand.NewPCG(uint64(n), 0))
	text := make([]byte, 360)
	for i := range text {
		text[i] = byte('a' + random.IntN(26))
	}
	return remark{From: "ada", Text: string(text)}
}

func remarkKey(n int) string { return fmt.Sprintf("%06d", n) }

// room has a field for each way to keep messages. An entity uses one of them.
type room struct {
	Count int
	Slice []remark          `json:",omitempty"`
	GoMap map[string]remark `json:",omitempty"`
	Any   map[string]any    `json:",omitempty"`
	List  holdfast.List[remark]
	Map   holdfast.Map[string, remark]
}

var (
	rooms     = holdfast.NewEntity[room]("room")
	addToRoom = holdfast.NewUpdate[int, int](rooms, "add")
	lastFive  = holdfast.NewRead[int, []remark](rooms, "last")
)

// add adds a message to the field that a form names.
func (r *room) add(form string) {
	key, m := remarkKey(r.Count), newRemark(r.Count)
	r.Count++
	switch form {
	case "slice", "window":
		r.Slice = append(r.Slice, m)
	case "gomap":
		r.GoMap[key] = m
	case "any":
		r.Any[key] = map[string]any{"From": m.From, "Seen": float64(m.Seen), "Text": m.Text}
	case "list":
		r.List.Append(m)
	case "map", "watched":
		r.Map.Put(key, m)
	}
}

// addRemarks adds some messages. The key of the entity is its form, and a window drops its oldest message for each single one.
func addRemarks(ctx *holdfast.UpdateContext[room], count int) (int, error) {
	r := &ctx.State
	if r.Count == 0 {
		r.GoMap = map[string]remark{}
		r.Any = map[string]any{}
	}
	for range count {
		r.add(ctx.Key())
	}
	if ctx.Key() == "window" && count == 1 {
		r.Slice = r.Slice[1:]
	}
	return r.Count, nil
}

func readLastFive(ctx *holdfast.ReadContext[room], _ int) (last []remark, _ error) {
	r := &ctx.State
	if ctx.Key() == "list" {
		last = collectValues(r.List.Range(r.Count-5, r.Count))
	} else {
		last = collectValues(r.Map.Range(remarkKey(r.Count-5), ""))
	}
	if len(last) != 5 {
		return nil, fmt.Errorf("got %d messages, want 5", len(last))
	}
	return last, nil
}

func collectValues[K, V any](pairs iter.Seq2[K, V]) (values []V) {
	for _, v := range pairs {
		values = append(values, v)
	}
	return values
}

// serveRooms serves an entity of some size for each form.
func serveRooms(b *testing.B, bytes int, forms ...string) *stage {
	s := newStage(b, addToRoom.Handle(addRemarks), lastFive.Handle(readLastFive))
	for _, form := range forms {
		s.must(errorOf(addToRoom.Call(s.client, form, bytes/remarkBytes)))
	}
	return s
}

// What does one more message cost in each form of a state, beside an update that only counts? The rounds are
// short, because each makes the state 2 KB larger.
func BenchmarkGrowingState(b *testing.B) {
	for _, kilobytes := range []int{20, 200} {
		b.Run(fmt.Sprintf("KB=%d", kilobytes), func(b *testing.B) {
			forms := []string{"counter", "slice", "window", "gomap", "any", "list", "map"}
			s := serveRooms(b, kilobytes*1000, forms...)
			costs := make([]samples, len(forms))
			for b.Loop() {
				for n, form := range forms {
					s.round(&costs[n], 5, func() error { return errorOf(addToRoom.Call(s.client, form, 1)) })
				}
			}

			for n, form := range forms {
				b.ReportMetric(medianOf(costs[n].microseconds), form+"-cpu-µs")
				b.ReportMetric(medianOf(costs[n].logBytes), form+"-log-B")
			}
		})
	}
}

// What do the last five items of a List of 2 MB cost, beside those of a Map? After a restart, both are only in rows.
func BenchmarkLastFive(b *testing.B) {
	for _, place := range []string{"written", "restarted"} {
		b.Run(place, func(b *testing.B) {
			s := serveRooms(b, 2_000_000, "list", "map")
			if place == "restarted" {
				s.restart()
			}

			var inList, inMap samples
			for b.Loop() {
				s.round(&inList, 2000, func() error { return errorOf(lastFive.Call(s.client, "list", 0)) })
				s.round(&inMap, 2000, func() error { return errorOf(lastFive.Call(s.client, "map", 0)) })
			}
			b.ReportMetric(medianOf(inList.microseconds), "list-cpu-µs")
			b.ReportMetric(medianOf(inMap.microseconds), "map-cpu-µs")
			b.ReportMetric(inList.times(&inMap), "times-a-map")
		})
	}
}

// What does an update of a Map of 200 KB cost if a Go client in the same process watches each change?
func BenchmarkWatchedMap(b *testing.B) {
	s := serveRooms(b, 200_000, "map", "watched")
	watching, cancel := context.WithCancel(b.Context())
	next, stop := iter.Pull2(rooms.Watch(s.typed.With(watching), "watched"))
	defer stop()
	defer cancel()
	updateAndWatch := func() error {
		count, err := addToRoom.Call(s.client, "watched", 1)
		for seen := 0; err == nil && seen < count; {
			var w holdfast.Watched[room]
			w, err, _ = next() // a watch ends only with an error
			seen = w.State.Count
		}
		return err
	}
	s.must(updateAndWatch())

	var watched, alone samples
	for b.Loop() {
		s.round(&watched, 10, updateAndWatch)
		s.round(&alone, 10, func() error { return errorOf(addToRoom.Call(s.client, "map", 1)) })
	}
	b.ReportMetric(medianOf(watched.microseconds), "cpu-µs/update")
	b.ReportMetric(watched.times(&alone), "times-unwatched")
}

// How many bytes does a pass of a Loop log, if it changes one number of its state? Each round has a run of 50 passes.
func BenchmarkLoopWithLargeState(b *testing.B) {
	const passes = 50
	type state struct {
		Pass    int
		Remarks []remark
	}
	loop := holdfast.NewLoop[state]("loop")

	for _, kilobytes := range []int{20, 200} {
		b.Run(fmt.Sprintf("KB=%d", kilobytes), func(b *testing.B) {
			s := newStage(b, loop.Handle(func(ctx *holdfast.WorkflowContext, s *state) (bool, error) {
				s.Pass++
				return s.Pass == passes, ctx.Sleep(1) // a pass that waits has a journal
			}))
			var first state
			for n := range kilobytes * 1000 / remarkBytes {
				first.Remarks = append(first.Remarks, newRemark(n))
			}

			var runs samples
			for b.Loop() {
				s.round(&runs, 1, func() error { return errorOf(loop.Call(s.client, "", first)) })
			}
			b.ReportMetric(medianOf(runs.logBytes)/passes, "log-B/pass")
		})
	}
}
