package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// The bounds of the search for held schedules. A page skips the other schedules of its last target.
const (
	scheduledPagesMax = 100
	scheduledPageRows = 100
)

// HeldSchedules examines the first schedule of each workflow and of each handler of a service, and returns those with
// a problem. A deployment holds nearly all schedules of a target, of which there may be millions.
func (r *Reader) HeldSchedules(ctx context.Context) (list []answer.Connection, _ *msg.Error) {
	seen := ""
	q := msg.Survey{Subject: msg.SubjectEntities, Kind: program.ScheduleKind, Limit: scheduledPageRows}
	for range scheduledPagesMax {
		p, err := r.page(ctx, q)
		if err != nil {
			return list, err
		}
		for n := range p.Rows {
			ref := p.Rows[n].Ref
			target, id := schedule.SplitKey(ref.Key)
			if prefixOfSchedules(target) == seen {
				continue
			}
			seen = prefixOfSchedules(target)
			s, err := translate.ListedSchedule(ctx, readerDoor{r.config.Door, r}, ref.Key)
			if err != nil && err.Code != msg.CodeNotFound && !r.LeavesOut(ref) {
				return list, err
			}
			if err == nil && s.Problem != "" {
				list = append(list, answer.Connection{Type: answer.ConnectionSchedule, Name: target + " " + id, Problem: s.Problem})
			}
		}
		if p.next() == "" {
			break
		}
		q.After.Ref = msg.Ref{Kind: q.Kind, Key: seen + "\xff"}
	}
	return list, nil
}

// prefixOfSchedules returns the beginning of the keys of the schedules of a workflow or a handler.
func prefixOfSchedules(target string) string {
	if a, err := invoke.ParseAddress(target); err == nil {
		return schedule.HandlerPrefix(a)
	}
	return schedule.Key(target, "")
}
