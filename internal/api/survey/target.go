package survey

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// The bounds of the search for schedules without a handler. A page skips the other schedules of its last handler.
const (
	scheduledPagesMax = 10
	scheduledPageRows = 1000
)

// SchedulesWithoutHandler returns one schedule for each handler of a service that has schedules and is not registered.
// It reads only their keys.
func (r *Reader) SchedulesWithoutHandler(ctx context.Context) (list []answer.Connection, _ *msg.Error) {
	d, seen := r.config.Door.Describe().Services, ""
	q := msg.Survey{Subject: msg.SubjectEntities, Kind: program.ScheduleKind, Prefix: schedule.ServicePrefix, Limit: scheduledPageRows}
	for range scheduledPagesMax {
		p, err := r.page(ctx, q)
		if err != nil {
			return list, err
		}
		for n := range p.Rows {
			address, id := schedule.SplitKey(p.Rows[n].Ref.Key)
			a, _ := invoke.ParseAddress(address) // a put has checked it
			if schedule.HandlerPrefix(a) == seen {
				continue
			}
			seen = schedule.HandlerPrefix(a)
			if _, err := invoke.Find(d, address); err != nil && err != invoke.ErrNotRead {
				list = append(list, answer.Connection{Type: answer.ConnectionSchedule, Name: address + " " + id, Problem: "it starts no run: " + err.Message})
			}
		}
		if p.next() == "" {
			break
		}
		q.After.Ref = msg.Ref{Kind: q.Kind, Key: seen + "\xff"}
	}
	return list, nil
}
