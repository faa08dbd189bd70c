package survey

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// haltedSchedules describes the schedules of one workflow or handler that start no runs.
type haltedSchedules struct {
	target string // of the first paused one
	paused int
	first  answer.Connection // with a problem; may be zero
}

// HaltedSchedules returns the first schedule with a problem, and the number of paused ones, of each workflow and each
// handler of a service.
func (r *Reader) HaltedSchedules(ctx context.Context) (problems []answer.Connection, paused map[string]int, _ *msg.Error) {
	all, err := r.census.schedules.result(ctx, r, (*Reader).findHaltedSchedules)
	paused = map[string]int{}
	for _, h := range all {
		if h.first.Problem != "" {
			problems = append(problems, h.first)
		}
		if h.paused > 0 {
			paused[h.target] = h.paused
		}
	}
	sorting.Slice(problems, func(a, b answer.Connection) int { return strings.Compare(a.Name, b.Name) })
	return problems, paused, err
}

// findHaltedSchedules examines all schedules. There may be millions, so it keeps only one slice at a time.
func (r *Reader) findHaltedSchedules(ctx context.Context) ([]haltedSchedules, int, *msg.Error) {
	haltOf := translate.ScheduleHalts(r.config.Door)
	halted := map[string]haltedSchedules{}
	q := msg.Survey{Subject: msg.SubjectEntities, Kind: program.ScheduleKind, Depth: msg.DepthSummary}
	sum, err := r.gatherWith(ctx, q, func(sum *scan.Sum) {
		for n := range sum.Rows {
			row := &sum.Rows[n]
			if problem, paused := haltOf(row.Ref.Key, row.State.Root.Body); problem != "" || paused {
				prefix := prefixOfSchedules(row.Ref)
				halted[prefix] = halted[prefix].with(row.Ref, problem, paused)
			}
		}
		sum.Rows = nil
	})
	return slices.Collect(maps.Values(halted)), sum.Examined, err
}

// with adds a schedule. Its problem is kept unless an earlier schedule has one.
func (h haltedSchedules) with(one msg.Ref, problem string, paused bool) haltedSchedules {
	target, id := schedule.SplitKey(one.Key)
	if paused {
		if h.paused == 0 || target < h.target {
			h.target = target
		}
		h.paused++
	}
	if name := target + " " + id; problem != "" && (h.first.Problem == "" || name < h.first.Name) {
		h.first = answer.Connection{Type: answer.ConnectionSchedule, Name: name, Problem: problem}
	}
	return h
}

// prefixOfSchedules returns the beginning of the keys of all schedules with the workflow or the handler of one.
func prefixOfSchedules(one msg.Ref) string {
	target, _ := schedule.SplitKey(one.Key)
	if a, err := invoke.ParseAddress(target); err == nil {
		return schedule.HandlerPrefix(a)
	}
	return schedule.Key(target, "")
}
