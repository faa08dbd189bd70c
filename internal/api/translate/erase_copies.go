package translate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/connect/erasure"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file erases the copies that the server's own entities have of a target, and names what is left
// (docs/design/encryption-and-erasure.md#copies-in-sources-schedules-and-messages). It runs before the targets are removed,
// so that a repeat by an attribute still finds them.

// ask sends a request with the deadline of the erasure.
func (e *Eraser) ask(ctx context.Context, r *msg.Request) msg.Reply {
	r.Deadline = e.Request.Deadline
	return do(ctx, e.Door, r)
}

// eraseInSources erases the records and dead letters that sources keep for some instances.
func (e *Eraser) eraseInSources(ctx context.Context, list []*erased) {
	list = slices.DeleteFunc(slices.Clone(list), func(x *erased) bool {
		return *x.err != nil || x.removed || (msg.HiddenKindOf(x.Ref.Kind) != nil && x.Ref.Kind != invoke.ObjectKind)
	})
	if len(list) == 0 || !hasKind(e.Door, msg.SourceKind) {
		return
	}

	keys := map[string][]string{}
	for _, x := range list {
		keys[x.Ref.Kind] = append(keys[x.Ref.Kind], x.Ref.Key)
	}
	for _, ofKind := range keys {
		slices.Sort(ofKind)
	}

	result, err := erasure.Erase(ctx, e.ask, keys, slices.Collect(maps.Keys(e.receipts))...)
	for _, x := range list {
		*x.err = cmp.Or(*x.err, err)
	}
	e.SourceRecords = result.Records
	e.Result.Found = e.Result.Found || result.Records > 0

	for _, name := range result.Ambiguous {
		e.leave(answer.Left{Type: answer.LeftSource, Kind: "source", Key: name, Remedy: ambiguousLetters})
	}
}

const ambiguousLetters = "the source has dead letters that an earlier rule has addressed to another key, and that a redelivery " +
	"would send to this one: find them with holdfast source letters, and discard those of the customer"

// eraseInSchedules removes the errors of runs from the schedules that have started them. It names those
// schedules if they have a stored input, and also one that has the id of a target.
func (e *Eraser) eraseInSchedules(ctx context.Context, list []*erased) {
	kinds := e.Door.Describe().Kinds
	e.each(len(list), func(n int) {
		x := list[n]
		if *x.err != nil || !mayBeWorkflow(kinds, x.Ref.Kind) {
			return
		}
		if starter, ok := schedule.OfRun(x.Ref); ok {
			*x.err = e.eraseInSchedule(ctx, starter, x.Ref.Key)
		}
		if *x.err == nil && schedule.CheckID(x.Ref.Kind, x.Ref.Key) == nil {
			*x.err = e.eraseInSchedule(ctx, schedule.Ref(x.Ref.Kind, x.Ref.Key), x.Ref.Key)
		}
	})
}

func (e *Eraser) eraseInSchedule(ctx context.Context, of msg.Ref, run string) *msg.Error {
	reply := e.ask(ctx, &msg.Request{Operation: msg.OperationInspect, Hidden: true, Target: of})
	if reply.Err != nil || reply.State == nil {
		return reply.Err
	}
	state, err := stateOfSchedule(of.Key, reply.State.Root.Body)
	if err != nil {
		return err
	}

	if state.Stored && len(state.Payload().Body) > 0 {
		e.leave(leftSchedule(of, "its schedule is stored with an input"))
	}

	if !state.Quotes(run) {
		return nil
	}
	if hasKind(e.Door, program.ScheduleKind) {
		if err := e.ask(ctx, schedule.Erase(of, run)).Err; err == nil || err.Code != msg.CodeNotFound {
			return err
		}
	}
	e.leave(leftSchedule(of, "its schedule keeps the error of the run, and its node lacks the code to erase it"))
	return nil
}

func leftSchedule(of msg.Ref, why string) answer.Left {
	workflow, id := schedule.SplitKey(of.Key)
	return answer.Left{Type: answer.LeftSchedule, Kind: workflow, Key: id, Remedy: why + ": holdfast schedules delete removes it"}
}

// leave notes something that the erasure leaves, once.
func (e *Eraser) leave(l answer.Left) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	if len(e.Left) < msg.DoubtsMax && !slices.Contains(e.Left, l) {
		e.Left = append(e.Left, l)
	}
}

// Report adds to the result of a bulk erasure what Erase has spared and left, and the stored schedules
// whose runs will have the attribute of the survey.
func (e *Eraser) Report(ctx context.Context, q msg.Survey, result *answer.Bulk) *msg.Error {
	d, filter := e.Door.Describe(), scan.ParseFilter(q.Attribute)
	for _, k := range d.Kinds {
		isSelected := (q.Kind == "" || q.Kind == k.Name) && slices.Contains(k.Attributes, filter.Name)
		if !isSelected {
			continue
		}
		if probe := view.Derive(d.Index, msg.Ref{Kind: k.Name}, filter.Name, msg.Payload{}); probe.IsPlain() {
			continue
		}
		schedules := msg.Survey{Subject: msg.SubjectEntities, Depth: msg.DepthAll, Kind: program.ScheduleKind, Prefix: k.Name + "/" + cmp.Or(q.Schedule, q.Prefix)}
		err := eachSlice(ctx, e.Door, schedules, func(f *msg.Findings) *msg.Error { return e.leaveSchedules(f.Rows, k.Name, filter) })
		if err != nil && len(e.callees) == 0 {
			return err
		}
		if err != nil { // An error would take the place of the ids of remote runs, which a new request would not select.
			e.Left = append(e.Left, answer.Left{Type: answer.LeftSchedule, Kind: k.Name, Key: "*",
				Remedy: "the search for stored schedules has not ended: erase again, or look with holdfast schedules"})
		}
	}
	sorting.Slice(e.Left, func(a, b answer.Left) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key)) })
	result.Left = slices.Concat(e.Left, result.Left)
	result.Spared, result.SourceRecords = e.Result.Spared, e.SourceRecords
	return nil
}

func (e *Eraser) leaveSchedules(rows []msg.Row, workflow string, filter scan.Filter) *msg.Error {
	index := e.Door.Describe().Index
	for _, row := range rows {
		if row.Detail == nil || row.State == nil || !schedule.IsStored(row.State.Root.Body) {
			continue
		}
		state, err := stateOfSchedule(row.Ref.Key, row.State.Root.Body)
		if err != nil {
			return err
		}
		input := state.Payload()
		switch r := view.Derive(index, msg.Ref{Kind: workflow}, filter.Name, input); {
		case filter.MatchesDerived(r):
			e.leave(leftSchedule(row.Ref, "its schedule is stored with an input"))
		case scan.InDoubt(r, filter.IsIn(string(input.Body))):
			e.leave(leftSchedule(row.Ref, "its schedule is stored with an input from which the code derives no attribute"))
		}
	}
	return nil
}

// LeftInDoubt returns the runs that a survey by attribute could not judge.
func LeftInDoubt(sum *scan.Sum) (left []answer.Left) {
	for _, d := range sum.Doubts {
		l := answer.Left{Type: answer.LeftNotBegun, Kind: d.Ref.Kind, Key: d.Ref.Key, HasValue: d.HasValue, Remedy: "the run has not begun, so it has no attributes"}
		if d.Ended {
			l.Type = answer.LeftNeverBegan
			l.Remedy = "the run has ended before it began, so it has no attributes"
		}
		if d.Underived {
			l.Type = answer.LeftNotDerived
			l.Remedy = "the run has begun without the attribute, and the code derives none from its input"
		}

		switch {
		case d.IsLater():
			l.Type = answer.LeftLaterRun
			l.Remedy = "a delayed start or a starting signal waits at this id, which has no selected run"
			if d.HasValue {
				l.Remedy += "; the id, the start or the signal has the value"
			}
			l.Remedy += ": if it is the customer's, end it with holdfast waiting end and discard its dead letter"
		case d.Earlier:
			l.Type = answer.LeftEarlierRun
			l.Remedy = "an earlier run of the id has the value, but the present one is not selected: see holdfast workflow runs; an erasure by the id takes all of them"
		case d.Attribute != "":
			l.Type = answer.LeftOtherAttribute
			l.Remedy = fmt.Sprintf("the run has the value in the attribute %s, which the code does not declare: erase by that name, too", d.Attribute)
		case d.HasValue:
			l.Remedy += "; its id or input has the value: erase it by its id"
		default:
			l.Remedy += "; if it is the customer's, erase it by its id"
		}
		left = append(left, l)
	}
	return left
}

// eraseSubjectInSources erases the records that sources keep for a subject of a topic, and returns their number.
// Left is an error that names dead letters which stay. It must not stop the rest of the erasure.
func eraseSubjectInSources(ctx context.Context, send sender, topic, subject string) (records int, left, _ *msg.Error) {
	result, err := erasure.Erase(ctx, erasure.Send(send), map[string][]string{erasure.Topic(topic): {subject}})
	switch {
	case err != nil && err.Code == msg.CodeNotFound: // the program has no sources
		return 0, nil, nil
	case len(result.Ambiguous) > 0:
		left = msg.Errorf(msg.CodeConflict, "the events are erased, but not everything in source %s: %s", result.Ambiguous[0], ambiguousLetters)
	}
	return result.Records, left, err
}
