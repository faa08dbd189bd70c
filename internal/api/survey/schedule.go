package survey

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
)

// Schedules returns a page of the schedules, by workflow and id. Of q it uses Limit, After, Kind
// as the name of a workflow, and with that Key as the id of a schedule.
func (r *Reader) Schedules(ctx context.Context, q msg.Survey) (*answer.Schedules, *msg.Error) {
	keys := msg.Survey{Subject: msg.SubjectEntities, Kind: program.ScheduleKind, Limit: q.Limit}
	keys.After.Ref = msg.Ref{Kind: keys.Kind, Key: q.After.Ref.Key}
	if q.Kind != "" {
		keys.Prefix = schedule.Key(q.Kind, "")
		if q.Key != "" {
			keys.Key = keys.Prefix + q.Key
		}
	}
	p, err := r.page(ctx, keys)
	if err != nil {
		return nil, err
	}

	found := make([]*answer.Schedule, len(p.Rows))
	err = inParallel(len(p.Rows), requestsMax, func(n int) (err *msg.Error) {
		ref := p.Rows[n].Ref
		found[n], err = translate.ListedSchedule(ctx, readerDoor{r.config.Door, r}, ref.Key)
		if err != nil && (err.Code == msg.CodeNotFound || r.LeavesOut(ref)) {
			return nil
		}
		return err
	})

	list := &answer.Schedules{Coverage: r.Coverage(), Schedules: []answer.Schedule{}, Next: p.Cursor()}
	for _, s := range found {
		if s != nil {
			list.Schedules = append(list.Schedules, *s)
		}
	}
	return list, err
}

// readerDoor is a Door that sends its requests through a Reader.
type readerDoor struct {
	translate.Door
	reader *Reader
}

// Do implements translate.Door.
func (d readerDoor) Do(ctx context.Context, r *msg.Request) msg.Reply { return d.reader.Do(ctx, r) }

// ClockOffset implements translate.Clocked.
func (d readerDoor) ClockOffset() time.Duration { return translate.ClockOffset(d.Door) }
