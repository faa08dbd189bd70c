package survey

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// The bounds of the search for held schedules, of which there may be millions. A page skips the other schedules of its
// last target.
const (
	scheduledPagesMax  = 100
	scheduledPageRows  = 1000
	scheduledFirstsMax = 10_000 // targets after which no further page is read
	scheduledOthersMax = 1000   // schedules that are read beside the first of each target; a scrape has a second
)

// HeldSchedules returns one schedule with a problem for each workflow and each handler of a service that has any.
// It begins with the first schedule of each target, because a deployment often holds all of them at once.
func (r *Reader) HeldSchedules(ctx context.Context) ([]answer.Connection, *msg.Error) {
	held := map[string]answer.Connection{}
	firsts, others, err := r.schedulesToExamine(ctx)
	err = cmp.Or(err, r.addHeld(ctx, held, firsts))
	if err == nil {
		err = r.addHeld(ctx, held, others)
	}
	return slices.SortedFunc(maps.Values(held), func(a, b answer.Connection) int { return strings.Compare(a.Name, b.Name) }), err
}

// schedulesToExamine returns the first schedule of each target, and the others within the bounds.
func (r *Reader) schedulesToExamine(ctx context.Context) (firsts, others []msg.Ref, _ *msg.Error) {
	seen := ""
	q := msg.Survey{Subject: msg.SubjectEntities, Kind: program.ScheduleKind, Limit: scheduledPageRows}
	for range scheduledPagesMax {
		p, err := r.page(ctx, q)
		if err != nil {
			return firsts, others, err
		}
		for n := range p.Rows {
			ref := p.Rows[n].Ref
			if prefix := prefixOfSchedules(ref); prefix != seen {
				seen = prefix
				firsts = append(firsts, ref)
			} else if len(others) < scheduledOthersMax {
				others = append(others, ref)
			}
		}
		if p.next() == "" || len(firsts) >= scheduledFirstsMax {
			break
		}
		q.After.Ref = msg.Ref{Kind: q.Kind, Key: seen + "\xff"}
	}
	return firsts, others, nil
}

// addHeld reads the schedules of the targets that are not yet in held, and adds the first problem of each.
func (r *Reader) addHeld(ctx context.Context, held map[string]answer.Connection, refs []msg.Ref) *msg.Error {
	isHeld := func(ref msg.Ref) bool { return held[prefixOfSchedules(ref)].Problem != "" }
	refs = slices.DeleteFunc(refs, isHeld)
	found := make([]*answer.Schedule, len(refs))
	err := inParallel(len(refs), requestsMax, func(n int) (err *msg.Error) {
		found[n], err = translate.ListedSchedule(ctx, readerDoor{r.config.Door, r}, refs[n].Key)
		if err != nil && (err.Code == msg.CodeNotFound || r.LeavesOut(refs[n])) {
			return nil
		}
		return err
	})
	for n, s := range found {
		if s != nil && s.Problem != "" && !isHeld(refs[n]) {
			held[prefixOfSchedules(refs[n])] = answer.Connection{Type: answer.ConnectionSchedule, Name: s.Workflow + " " + s.ID, Problem: s.Problem}
		}
	}
	return err
}

// prefixOfSchedules returns the beginning of the keys of all schedules with the workflow or the handler of one.
func prefixOfSchedules(one msg.Ref) string {
	target, _ := schedule.SplitKey(one.Key)
	if a, err := invoke.ParseAddress(target); err == nil {
		return schedule.HandlerPrefix(a)
	}
	return schedule.Key(target, "")
}
