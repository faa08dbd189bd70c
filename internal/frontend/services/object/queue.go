package object

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/service/publish"
)

// QueueMax bounds the calls that wait for one key. Each is an open run. Delayed and restarted runs exist
// already, and get a place beyond it, as do those of sources and topics.
const QueueMax = 10_000

var errGone = msg.Errorf(msg.CodeCancelled, "the run has ended or was restarted")

// boundsItself reports whether a sender is a source or a topic. They limit their open invocations, and a refusal would
// let a later record pass.
func boundsItself(sender msg.Ref) bool {
	return sender.Kind == msg.SourceKind || sender.Kind == publish.Kind
}

func placeKey(number msg.StepNumber) string { return fmt.Sprintf("%016x", uint64(number)) }

// start queues and starts the run of a call or send, unless it has a place or is booked.
func (t *turn) start() *msg.Error {
	m, o := t.Message, t.outcome
	o.Exempt = false
	in, err := invoke.DecodeInput(m.Payload.Body)
	if err != nil {
		return t.malformed()
	}

	run := in.ID.Ref()
	_, placed := t.stored.Entry(fieldPlaces, run.Key)
	_, booked := t.stored.Entry(fieldBooked, run.Key)
	isNew := !placed && !booked
	if isNew {
		out := msg.Outgoing{Target: run, Handler: msg.HandlerRun, Payload: m.Payload, Headers: m.Headers, Marks: withParent(m.Marks, m.Sender), NotBefore: in.Due}
		t.takeDelay(&out)
		if err := t.begin(out, waiter{id: run.Key, sort: in.Sort}); err != nil {
			return err
		}
	}

	if m.Handler == invoke.ObjectCall || m.Handler == invoke.ObjectCallLater {
		o.Tail = new(invoke.Attach(in.ID))
	} else {
		o.Output.Body = strconv.AppendBool(nil, isNew)
	}
	return nil
}

// begin sends the start of a run, and gives the run a place or a booking.
func (t *turn) begin(start msg.Outgoing, w waiter) *msg.Error {
	switch count := t.stored.Len(fieldQueue) + t.root.Behind; {
	case start.NotBefore != 0 && t.stored.Len(fieldDelayed) >= DelayedMax:
		t.outcome.Sends = append(t.outcome.Sends, start)
	case start.NotBefore != 0:
		t.book(start, w)
	case count >= QueueMax && !boundsItself(t.Message.Sender):
		return msg.Errorf(msg.CodeResourceExhausted, "%d invocations wait for object %s already: try again later", count, t.Message.Target.Key)
	case t.hasDueBooking():
		t.book(start, w)
	default:
		t.putPlace(t.addPlace(start), w)
	}
	return nil
}

// withParent returns marks that name the sender of a message, which the engine would take to be the object.
func withParent(marks msg.Marks, sender msg.Ref) msg.Marks {
	marks.Update(func(marks *msg.RareMarks) {
		marks.Call.Parent = sender
		marks.Call.HasParent = true
	})
	return marks
}

// addPlace returns the key of a new place for a run, and sends the message whose reply removes it.
func (t *turn) addPlace(out msg.Outgoing) string {
	t.root.Last++
	out.Step = t.root.Last
	t.outcome.Sends = append(t.outcome.Sends, out)
	key := placeKey(out.Step)
	t.change(msg.ChangePut, fieldPlaces, out.Target.Key, []byte(key))
	return key
}

func (t *turn) putPlace(key string, w waiter) {
	t.change(msg.ChangePut, fieldQueue, key, codec.Append(nil, &w))
}

// enter replies when the sender heads the queue.
func (t *turn) enter() *msg.Error {
	id, ok := invoke.ParseID(t.Message.Sender.Key)
	sort, err := strconv.ParseUint(string(t.Message.Payload.Body), 10, 8)
	w := waiter{id: t.Message.Sender.Key, sort: invoke.Sort(sort)}
	if !ok || err != nil || !w.sort.Enters() {
		return t.malformed()
	}

	if t.root.Ended {
		t.forgetWorkflow()
	}
	if booking, booked := t.stored.Entry(fieldBooked, w.id); booked {
		t.enterBooked(string(booking), w)
		return nil
	}

	place, placed := t.stored.Entry(fieldPlaces, w.id)
	key := string(place)
	if !placed {
		key = t.addPlace(invoke.Attach(id))
	}

	switch head, _ := t.stored.head(""); head {
	case key:
		// The sender heads the queue already.
		return nil
	case "":
		// The queue is empty, so the sender enters at once.
	default:
		// Another run is ahead. The reply waits until leave admits this one.
		earlier, _ := t.stored.Entry(fieldQueue, key)
		t.reply(t.stored.waiter(earlier).to, msg.Payload{}, errGone)
		w.to, t.outcome.Later = t.Message.ReplyTo, true
	}
	t.putPlace(key, w)
	return nil
}

// leave removes the place and the waiters of a run that has ended, and admits the next run.
func (t *turn) leave() *msg.Error {
	step, err := strconv.ParseUint(string(t.Message.Payload.Body), 10, 64)
	if err != nil {
		return t.malformed()
	}

	if _, joined := t.stored.Entry(fieldJoined, t.Message.Sender.Key); joined && step == stepJoined {
		t.change(msg.ChangeRemove, fieldJoined, t.Message.Sender.Key, nil)
		t.failWaiters(t.Message.Sender.Key, errGone)
	}
	if step == stepBooked {
		t.leaveBooked()
		return nil
	}

	key := placeKey(msg.StepNumber(step))
	value, placed := t.stored.Entry(fieldQueue, key)
	if !placed {
		return nil
	}

	gone := t.stored.waiter(value)
	t.change(msg.ChangeRemove, fieldQueue, key, nil)
	t.change(msg.ChangeRemove, fieldPlaces, gone.id, nil)
	t.reply(gone.to, msg.Payload{}, errGone)
	t.failWaiters(gone.id, errGone)

	if head, next := t.stored.head(key); !next.to.IsZero() {
		t.reply(next.to, msg.Payload{}, nil)
		t.putPlace(head, waiter{id: next.id, sort: next.sort})
	}
	t.placeNext("", key)

	if gone.sort == invoke.SortWorkflow {
		t.root.Ended = true
		t.outcome.Remind = []msg.Reminder{{Name: handlerExpire, Handler: handlerExpire, Due: t.Now.Add(cmp.Or(t.root.Retention, t.retention))}}
	}
	return nil
}

// reply answers an earlier input, unless the address is zero.
func (t *turn) reply(to msg.ReplyTo, payload msg.Payload, err *msg.Error) {
	if !to.IsZero() {
		t.outcome.Replies = append(t.outcome.Replies, msg.LateReply{To: to, Payload: payload, Err: err})
	}
}

// forward passes a message of invoke.Through to its run.
func (t *turn) forward() *msg.Error {
	id, ok := invoke.ParseID(strings.Trim(string(t.Message.Payload.Body), `"`))
	if !ok {
		return t.malformed()
	}
	switch t.Message.Handler {
	case invoke.ObjectCancel:
		cancel := invoke.Cancel(id.Ref())
		if sender := t.Message.Sender; sender.Kind != invoke.Kind { // a Go workflow cancels only its own children
			cancel.Marks = withParent(cancel.Marks, sender)
		}
		t.outcome.Sends = []msg.Outgoing{cancel}
	case invoke.ObjectAttach:
		t.outcome.Tail = new(invoke.Attach(id))
	default:
		t.outcome.Tail = new(invoke.Output(id))
	}
	return nil
}

// detach passes a message of invoke.Detach to its run, behind the call or the attach that it ends.
func (t *turn) detach() *msg.Error {
	words := string(t.Message.Payload.Body)
	id, ok := invoke.ParseID(words[strings.LastIndexByte(words, ' ')+1:])
	if !ok {
		return t.malformed()
	}
	t.outcome.Sends = []msg.Outgoing{{Target: id.Ref(), Kind: msg.MessageCancel, Payload: t.Message.Payload}}
	return nil
}
