package wire

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

type survey msg.Survey

func (s *survey) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 16, &s.Partition)
	codec.Enum(v, 2, "Subject", msg.SubjectDeadLetters, &s.Subject)
	codec.Enum(v, 3, "Depth", msg.DepthAll, &s.Depth)
	codec.Stored(v, 4, &s.From, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Number(v, 5, 64, &s.View)
	v.Text(6, &s.Kind)
	v.Text(7, &s.Key)
	v.Text(8, &s.Name)
	v.Text(9, &s.Prefix)
	codec.Number(v, 10, 32, &s.Conditions)
	codec.Number(v, 11, 64, &s.Cause)
	v.Text(12, &s.Find)
	v.Time(13, &s.Since)
	v.Time(14, &s.Until)
	v.Bool(15, &s.Counted)
	codec.Number(v, 16, 64, &s.Limit)
	v.Bool(17, &s.Descending)
	v.Sub(18, (*rowPlace)(&s.After))
	v.Sub(19, (*rowPlace)(&s.Before))
	v.Text(20, &s.Attribute)
	codec.Number(v, 380, 32, &s.Edition) // critical: a node that skipped it would select all runs
	v.Bool(1090, &s.WithDoubts)
	v.Bool(1200, &s.FromIndex)
	v.Fingerprint(2480, &s.ErasedBy)
	v.Bool(2550, &s.FromCounts)
	v.Text(2540, &s.Schedule)
	v.Bool(2541, &s.Uncounted)
	v.Text(2542, &s.Parents)
	v.Text(2543, &s.Invoked.Service)
	v.Text(2544, &s.Invoked.Scope)
	v.Text(2545, &s.Invoked.Handler)
	v.Text(2546, &s.Invoked.Key)
	v.Text(2690, &s.KeyMin)
	v.Text(2691, &s.KeyMax)
}

type rowPlace msg.Place

func (p *rowPlace) Fields(v *codec.Visitor) {
	v.Time(1, &p.Time)
	codec.Stored(v, 2, &p.Ref, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Text(3, &p.Name)
}

type findings msg.Findings

func (f *findings) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &f.Partitions)
	codec.Stored(v, 2, &f.Next, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Number(v, 3, 64, &f.Examined)
	codec.Number(v, 4, 64, &f.Total)
	codec.RepeatedAs(v, 5, &f.Rows, func(r *msg.Row) codec.Noun { return (*row)(r) })
	codec.RepeatedAs(v, 6, &f.Tallies, func(t *msg.Tally) codec.Noun { return (*tally)(t) })
	v.Sub(7, (*rowPlace)(&f.Oldest))
	codec.Number(v, 8, 64, &f.Waiting)
	codec.Number(v, 9, 64, &f.Turns)
	codec.Number(v, 10, 64, &f.Reads)
	codec.Number(v, 11, 64, &f.Activities)
	codec.Number(v, 12, 64, &f.Records)
	codec.Number(v, 1000, 64, &f.Unfit)
	v.Bool(1001, &f.Checking)
	v.Bool(1002, &f.Short)
	codec.StoredList(v, 1010, &f.Rules, msg.AppendKindRuleField, (*msg.Decoder).KindRule)
	codec.RepeatedAs(v, 1090, &f.Doubts, func(d *msg.Doubt) codec.Noun { return (*doubt)(d) })
	// Field 1091 is reserved: release 0.10.0 sends it.
	v.Bool(1200, &f.FromIndex)
	codec.Number(v, 1201, 64, &f.Untallied)
	codec.Number(v, 1300, 64, &f.WaitingHidden)
	codec.RepeatedAs(v, 2090, &f.Heavy, func(h *msg.HeavyRun) codec.Noun { return (*heavyRun)(h) })
	v.Bool(2550, &f.FromCounts)
}

type heavyRun msg.HeavyRun

func (h *heavyRun) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &h.Ref, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Number(v, 2, 64, &h.Activities)
	codec.Number(v, 3, 64, &h.Bytes)
}

type doubt msg.Doubt

func (d *doubt) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &d.Ref, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Text(2, &d.Attribute)
	v.Bool(3, &d.Ended)
	v.Bool(4, &d.HasValue)
	v.Bool(5, &d.Underived)
	v.Bool(6, &d.Earlier)
}

type row msg.Row

func (r *row) Fields(v *codec.Visitor) {
	v.Sub(1, (*rowPlace)(&r.Place))
	codec.Number(v, 2, 16, &r.Partition)
	codec.Enum(v, 3, "Condition", msg.ConditionErased, &r.Condition)
	codec.Number(v, 4, 64, &r.Cause)
	codec.Number(v, 5, 64, &r.Bytes)
	codec.OptionalAs(v, 6, &r.Detail, func(d *msg.Detail) codec.Noun { return (*detail)(d) })
}

type detail msg.Detail

func (d *detail) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &d.Version)
	v.Time(2, &d.Touched)
	codec.Number(v, 3, 64, &d.Waiting)
	codec.Number(v, 4, 32, &d.Faults)
	codec.OptionalAs(v, 5, &d.Parked, func(p *msg.Parked) codec.Noun { return (*parked)(p) })
	codec.Stored(v, 6, &d.Sender, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Text(7, &d.Handler)
	codec.Stored(v, 8, &d.Input, msg.AppendPayloadField, (*msg.Decoder).Payload)
	codec.Stored(v, 9, &d.Workflow, codec.Pointer(msg.AppendWorkflowField), (*msg.Decoder).Workflow)
	codec.OptionalAs(v, 10, &d.State, func(s *msg.Snapshot) codec.Noun { return &snapshot{s} })
	v.Bool(11, &d.Partial)
	codec.StoredList(v, 12, &d.Tasks, msg.AppendTaskField, (*msg.Decoder).Task)
	codec.StoredList(v, 13, &d.Reminders, msg.AppendReminderField, (*msg.Decoder).Reminder)
	codec.Stored(v, 14, &d.DeadLetter, codec.Pointer(msg.AppendDeadLetterField), func(from *msg.Decoder) *msg.DeadLetter { return new(from.DeadLetter()) })
	codec.OptionalAs(v, 1000, &d.Item, func(i *msg.Item) codec.Noun { return (*item)(i) })
}

type item msg.Item

func (i *item) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 8, &i.Kind)
	v.Text(2, &i.Handler)
	codec.Stored(v, 3, &i.Sender, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Stored(v, 4, &i.Input, msg.AppendPayloadField, (*msg.Decoder).Payload)
	v.Bool(5, &i.Sent)
	v.Sub(6, (*pending)(&i.Pending))
	v.Bool(7, &i.Exists)
}

type tally msg.Tally

func (t *tally) Fields(v *codec.Visitor) {
	v.Text(1, &t.Kind)
	codec.Enum(v, 2, "Condition", msg.ConditionErased, &t.Condition)
	codec.Number(v, 3, 64, &t.Cause)
	codec.Number(v, 4, 64, &t.Count)
	codec.Number(v, 5, 64, &t.Bytes)
	v.Time(6, &t.First)
	v.Time(7, &t.Last)
	v.Text(8, &t.Key)
	v.Text(9, &t.Handler)
	errorField(v, 10, &t.Err)
	codec.Number(v, 11, 64, &t.Waiting)
	codec.Number(v, 12, 64, &t.Attempts)
	v.Time(13, &t.Due)
	codec.Number(v, 1090, 64, &t.Restored)
	codec.Number(v, 1170, 64, &t.Missed)
	codec.Number(v, 1300, 64, &t.Failing)
	codec.Number(v, 1301, 64, &t.Paused)
}
