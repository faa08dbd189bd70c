package pools

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// Frame is a *Task, *Progress, *Room or *Cancel, a *remote.Report or a *remote.Taken. A frame does not change after it was sent.
type Frame = codec.Noun

const (
	// valueBytesMax bounds an outcome, as the engine does by default.
	valueBytesMax = 8 << 20
	// frameBytesMax bounds the values in a frame. It leaves a MiB of a session's frame for the rest.
	frameBytesMax = 15 << 20
)

// Token returns the token of an attempt in a log group. Each owner gets the same one.
func Token(r *msg.TaskRun, group uint16, groups int) uint64 {
	t := &r.Task
	numbers := [...]uint64{uint64(t.Run), uint64(t.Step), uint64(t.Attempt), uint64(t.Asked)}
	if r.Ticket != nil { // an attempt may have several tickets, and a ticket may outlive its task
		numbers = [...]uint64{uint64(r.Ticket.Name.Run), uint64(r.Ticket.Name.Step), 0, 0}
	}
	var b [8 * len(numbers)]byte
	for n, number := range numbers {
		binary.BigEndian.PutUint64(b[8*n:], number)
	}
	f := msg.FingerprintOf(r.Target.Namespace, r.Target.Kind, r.Target.Key, string(b[:]))
	return remote.TokenIn(group, groups, binary.BigEndian.Uint64(f[:]))
}

// Task assigns an attempt to a worker.
type Task struct {
	Token     uint64
	Target    msg.Ref
	Task      msg.Task      // without Deadline, Retry and the errors of earlier attempts
	Within    time.Duration // from now until the deadline, because clocks differ; 0: there is none
	TellAfter time.Duration // as in msg.Ticket
	Suspect   bool          // earlier attempts may have ended their workers
	Rank      Rank          // if its activity has a Concurrency
	RealRun   msg.Index     // if not 0, Task.Run is the task's nonce

	Repeatable bool // it does not run at most once
}

// Fields implements codec.Noun. The numbers are on the wire between versions, as those of the next nouns.
func (t *Task) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &t.Token)
	codec.Stored(v, 2, &t.Target, msg.AppendRefField, (*msg.Decoder).Ref)
	codec.Number(v, 3, 64, &t.Task.Run)
	codec.Number(v, 4, 64, &t.Task.Step)
	v.Text(5, &t.Task.Activity)
	codec.Stored(v, 6, &t.Task.Input, msg.AppendPayloadField, (*msg.Decoder).Payload)
	v.TaskHeaders(7, &t.Task)
	v.Text(8, &t.Task.Traceparent)
	v.Duration(9, &t.Task.Timeout)
	v.Duration(10, &t.Task.Heartbeat)
	codec.Number(v, 11, 32, &t.Task.Attempt)
	codec.Stored(v, 12, &t.Task.Detail, msg.AppendPayloadField, (*msg.Decoder).Payload)
	v.Bool(13, &t.Task.Silent)
	v.Duration(14, &t.Within)
	v.Duration(15, &t.TellAfter)
	v.Bool(16, &t.Suspect)
	v.Sub(17, &t.Rank)
	codec.Number(v, 18, 64, &t.RealRun)
	v.Bool(19, &t.Repeatable)
}

// Cancel ends the context of an attempt. The numbers 2 and 3 of its fields are retired.
type Cancel struct {
	Token     uint64
	Requested bool // the engine has given up the step
}

// Fields implements codec.Noun.
func (c *Cancel) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &c.Token)
	v.Bool(2290, &c.Requested)
}

// Progress has news of an attempt. Repeats are harmless.
type Progress struct {
	Token    uint64
	Beat     bool          // Value is the detail of a heartbeat
	Answered bool          // Value, Err, Retryable, Uncertain, Stored, Pause and Streams are the outcome
	Ended    bool          // the function has returned, or will not begin
	Returned bool          // the worker has not accepted the task, and forgets it
	Later    bool          // with Returned: another suspect runs, or the activity is at its Concurrency
	Began    bool          // with Ago, as in msg.Use
	Ago      time.Duration // before the frame was sent

	Value     msg.Payload
	Err       *msg.Error
	Retryable bool
	Uncertain bool
	Stored    uint32
	Pause     time.Duration
	Streams   []msg.Opened

	// With Calling, the frame has only Calls. The owner may send it back with the Err that ends them.
	Calling bool
	Calls   []msg.Party

	// Of names an attempt that was in a report, because a token does not lead to its task.
	Of *msg.Party
}

// Fields implements codec.Noun.
func (p *Progress) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &p.Token)
	v.Bool(2, &p.Beat)
	v.Bool(3, &p.Answered)
	v.Bool(4, &p.Ended)
	v.Bool(5, &p.Returned)
	v.Bool(6, &p.Later)
	v.Bool(7, &p.Began)
	v.Duration(8, &p.Ago)
	codec.Stored(v, 9, &p.Value, msg.AppendPayloadField, (*msg.Decoder).Payload)
	codec.Stored(v, 10, &p.Err, codec.Pointer(msg.AppendErrorField), (*msg.Decoder).ErrorValue)
	v.Bool(11, &p.Retryable)
	v.Duration(12, &p.Pause)
	v.Bool(13, &p.Calling)
	codec.RepeatedAs(v, 14, &p.Calls, codec.Party)
	codec.RepeatedAs(v, 15, &p.Streams, func(o *msg.Opened) codec.Noun { return (*opened)(o) })
	codec.OptionalAs(v, 16, &p.Of, codec.Party)
	v.Bool(17, &p.Uncertain)
	codec.Number(v, 2180, 32, &p.Stored)
}

type opened msg.Opened

// Fields implements codec.Noun.
func (o *opened) Fields(v *codec.Visitor) {
	codec.Stored(v, 1, &o.Key, msg.AppendRefField, (*msg.Decoder).Ref)
	v.Text(2, &o.Writer)
}

// Room has the number of attempts that a log group may have at a worker. While that number is Shared,
// the owner answers with the number that it wants, and again when that changes.
type Room struct {
	Group    uint16
	Slots    uint32
	Shared   bool     // other log groups want slots, too
	Draining bool     // the worker takes no more attempts; the owner sends the frame back after its last task
	Ending   bool     // with Draining: the worker has ended its contexts, and its process exits within exitWait
	Ranks    []Rank   // of an owner's answer: the highest of each queue among its waiting attempts; nil: none has a permit
	Callers  []Caller // of a worker: its attempts of all log groups that wait in calls; nil: no news
	Offer    string   // of a worker: an activity in whose Concurrency it keeps room for the log group
}

// Fields implements codec.Noun.
func (r *Room) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 16, &r.Group)
	codec.Number(v, 2, 32, &r.Slots)
	v.Bool(3, &r.Shared)
	v.Bool(4, &r.Draining)
	v.Bool(5, &r.Ending)
	codec.Repeated(v, 6, &r.Ranks)
	codec.Repeated(v, 7, &r.Callers)
	v.Text(8, &r.Offer)
}

func (r *Room) equals(o *Room) bool {
	return r.Group == o.Group && r.Slots == o.Slots && r.Shared == o.Shared && r.Draining == o.Draining && r.Ending == o.Ending && slices.Equal(r.Ranks, o.Ranks)
}

// Rank is a priority in a queue. The zero value is that of all attempts without a queue.
type Rank struct {
	Queue    string
	Priority int64
}

// Fields implements codec.Noun.
func (r *Rank) Fields(v *codec.Visitor) {
	v.Text(1, &r.Queue)
	codec.Number(v, 2, 64, &r.Priority)
}

// precedes reports whether a rank goes before another one. The ranks of different queues have no order.
func (r Rank) precedes(o Rank) bool { return r.Queue == o.Queue && r.Priority > o.Priority }

// GroupOf returns the log group that a frame is about.
func GroupOf(f Frame, groups int) uint16 {
	var token uint64
	switch f := f.(type) {
	case *Task:
		token = f.Token
	case *Progress:
		token = f.Token
	case *Room:
		token = uint64(f.Group)
	case *remote.Report:
		token = uint64(f.Claim.Group)
	case *Cancel:
		token = f.Token
	case *remote.Taken:
		if len(f.Tokens) > 0 {
			token = f.Tokens[0]
		}
	}
	return remote.GroupOf(token, groups)
}
