package survey

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	names "github.com/holdfast-io/holdfast/internal/node/census"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file finds the stored data for which the program has no code.

// The sizes of the samples of one partition. A rename affects nearly all data, so small ones find it.
const (
	sampledStates = 8 // of each kind
	sampledWork   = 100
)

// noCode returns the troubles about data without code: first the retired kinds, by name.
func (r *Reader) noCode(c *census) []answer.Trouble {
	all := slices.Concat(r.retiredKinds(c), r.unservedKinds(c), c.unknown)
	return all[:min(len(all), troublesMax)]
}

// retiredKinds returns a trouble for each retired kind with entities or open runs. It reads only the tallies.
func (r *Reader) retiredKinds(c *census) (troubles []answer.Trouble) {
	counts := map[string]int{}
	for _, t := range c.Tallies {
		if t.Cause == 0 && isLive(t.Condition) && r.shownKind(t.Kind) == t.Kind && r.kind(t.Kind) == nil {
			counts[t.Kind] += t.Count
		}
	}
	for kind, count := range counts {
		what, things := program.UnknownKind, "entities"
		if r.isWorkflow(kind) {
			what, things = program.UnknownWorkflow, "open runs"
		}
		troubles = append(troubles, r.troubleOf(c, kind, count, fmt.Sprintf("%s %s has no code, but has %s: %s", what, kind, things, names.Cure(what, kind))))
	}
	sorting.Slice(troubles, func(a, b answer.Trouble) int { return cmp.Compare(a.Kind, b.Kind) })
	return troubles
}

// isUnserved reports whether a stored kind is a hidden one whose code this server lacks, although others may have it.
func (r *Reader) isUnserved(kind string) bool {
	h := msg.HiddenKindOf(kind)
	return h != nil && (h.Family || h.Enabled != "") && r.kind(kind) == nil
}

// unservedKinds is retiredKinds for hidden kinds.
func (r *Reader) unservedKinds(c *census) (troubles []answer.Trouble) {
	for _, t := range c.Tallies {
		if t.Cause != 0 || t.Condition != msg.ConditionNone || !r.isUnserved(t.Kind) {
			continue
		}
		h, shown := msg.HiddenKindOf(t.Kind), msg.ShownKind(t.Kind)
		text := fmt.Sprintf("kind %s has no code, but has entities, each a %s: %s", shown, h.Noun, h.Enabled)
		if name := h.Name(t.Kind); h.Family {
			text = fmt.Sprintf("%s %s has no code, but has keys: %s", h.Noun, name, names.Cure(program.Unknown(h.Noun), name))
		}
		troubles = append(troubles, r.troubleOf(c, shown, t.Count, text))
	}
	sorting.Slice(troubles, func(a, b answer.Trouble) int { return cmp.Compare(a.Kind, b.Kind) })
	return troubles
}

// isLive reports whether a condition is that of an entity, or of a run that has not ended.
func isLive(c msg.Condition) bool {
	return c <= msg.ConditionRunning || (c >= msg.ConditionParked && c <= msg.ConditionSleeping)
}

func (r *Reader) troubleOf(c *census, kind string, count int, text string) answer.Trouble {
	return answer.Trouble{
		Type: answer.TroubleNoCode, Kind: kind, Workflow: r.isWorkflow(kind), Count: count, First: c.asOf.UTC(), Last: c.asOf.UTC(),
		Error: errorOf(msg.NotFound("%s", text)),
	}
}

// unknownNames returns a trouble for each field, state, handler, activity and scheduled workflow that a sample of
// the data uses and the program lacks. A sample is one slice of a survey. It is taken again only while it has a
// finding, because this program writes no such name.
func (r *Reader) unknownNames(ctx context.Context, c *census) (troubles []answer.Trouble) {
	var mutex sync.Mutex
	found := names.New(r.config.Door.Describe())
	samples := r.openSamples(c)
	_ = inParallel(len(samples), slicesMax, func(n int) *msg.Error {
		return r.slices(ctx, new(samples[n]), func(f *msg.Findings) bool { // after an error, the next census tries again
			mutex.Lock()
			defer mutex.Unlock()

			before := found.Uses()
			for n := range f.Rows {
				checkRow(found, &f.Rows[n])
			}
			if found.Uses() == before {
				r.clean.Store(samples[n], true)
			}
			return false
		})
	})

	for _, f := range found.Findings() {
		example := msg.ParseRef(f.Example)
		if f.What == program.UnknownScheduled {
			example = msg.Ref{Kind: f.Name}
		}

		// A schedule that the code has dropped ends by itself, so it is not reported.
		if !strings.HasPrefix(example.Kind, `\`) {
			t := r.troubleOf(c, example.Kind, f.Count, fmt.Sprintf("%s %s has no code: %s", f.What, f.Name, f.Cure))
			t.Key, t.Sampled = example.Key, true
			troubles = append(troubles, t)
		}
	}
	return troubles
}

// openSamples returns the surveys of the samples that are not known to be clean.
func (r *Reader) openSamples(c *census) (open []msg.Survey) {
	var all []msg.Survey
	if len(r.config.Door.Describe().Kinds) > 0 { // otherwise all work belongs to retired kinds
		all = []msg.Survey{{Subject: msg.SubjectActivities, Depth: msg.DepthHeader, Limit: sampledWork}, {Subject: msg.SubjectTimers, Limit: sampledWork}}
	}
	for _, t := range c.Tallies {
		if t.Condition == msg.ConditionNone && (t.Kind == program.ScheduleKind || (r.shownKind(t.Kind) == t.Kind && r.kind(t.Kind) != nil)) {
			all = append(all, msg.Survey{Subject: msg.SubjectEntities, Depth: msg.DepthSummary, Kind: t.Kind, Limit: sampledStates})
		}
	}

	for _, q := range all {
		for q.Partition = range msg.Partition(c.Partitions) {
			if _, clean := r.clean.Load(q); !clean {
				open = append(open, q)
			}
		}
	}
	return open
}

func checkRow(found *names.Census, row *msg.Row) {
	if row.Detail == nil {
		return
	}
	for n := range row.Tasks {
		found.Activity(row.Ref, row.Tasks[n].Activity)
	}
	for n := range row.Reminders {
		found.Handler(row.Ref, row.Reminders[n].Handler)
	}
	if s := row.State; s != nil && !row.Partial {
		found.State(row.Ref, &msg.Snapshot{Exists: true, Root: s.Root, StateVersion: s.StateVersion}) // entries of maps may need a read
	}
}
