package object

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file keeps delayed runs in the order of their times. Each has its own timer, so they enter in any order. The
// object books each when it starts it, and gives only the first booked run a place. A turn places at most one: the
// end of that run causes the next turn. See docs/design/services.md#delayed-invocations.

// DelayedMax bounds the bookings of one key, which take about 15 MiB then. Further runs get their places as they enter.
const DelayedMax = 100_000

const (
	stepBooked = stepJoined + 1
	behindMark = " behind"   // ends the key of a booking without a delay
	skewMax    = time.Minute // of clocks. A run that enters earlier than this before its time was restarted
)

// takeDelay moves the delay from the marks of a start into its time.
func (t *turn) takeDelay(start *msg.Outgoing) {
	if start.NotBefore == 0 {
		return
	}
	if asked := start.Marks.Start(); asked.HasDelay {
		start.NotBefore = t.Now.Add(asked.Delay)
		start.Marks.Update(func(marks *msg.RareMarks) {
			marks.Start.Delay = 0
			marks.Start.HasDelay = false
		})
	}
}

// timeKey sorts before the bookingKey of each run that is due at the time or later.
func timeKey(due msg.Time) string { return fmt.Sprintf("%016x", uint64(due)) }

// bookingKey sorts runs by their times, and then by their arrival.
func bookingKey(due msg.Time, number msg.StepNumber) string { return timeKey(due) + placeKey(number) }

// book sends the start of a run. One without a delay is booked behind the runs that are due.
func (t *turn) book(start msg.Outgoing, w waiter) {
	t.root.Last++
	key := bookingKey(start.NotBefore, t.root.Last)
	if start.NotBefore == 0 {
		key = bookingKey(t.Now, t.root.Last) + behindMark
		t.root.Behind++
	}
	start.Step = stepBooked
	t.outcome.Sends = append(t.outcome.Sends, start)
	t.change(msg.ChangePut, fieldBooked, w.id, []byte(key))
	t.change(msg.ChangePut, fieldDelayed, key, codec.Append(nil, &w))
}

func (t *turn) unbook(key, id string) {
	t.change(msg.ChangeRemove, fieldDelayed, key, nil)
	t.change(msg.ChangeRemove, fieldBooked, id, nil)
	if _, entered := t.stored.Entry(fieldEntered, id); entered {
		t.change(msg.ChangeRemove, fieldEntered, id, nil)
	}
	if strings.HasSuffix(key, behindMark) {
		t.root.Behind--
	}
}

// hasDueBooking reports whether a run that is due has no place yet.
func (t *turn) hasDueBooking() bool {
	key, _ := t.stored.first(fieldDelayed, "")
	return key != "" && (t.root.Behind > 0 || key < timeKey(t.Now+1))
}

// enterBooked is enter for a booked run.
func (t *turn) enterBooked(key string, w waiter) {
	earlier, _ := t.stored.Entry(fieldDelayed, key)
	t.reply(t.stored.waiter(earlier).to, msg.Payload{}, errGone)
	w.to, t.outcome.Later = t.Message.ReplyTo, true
	if first, _ := t.stored.first(fieldDelayed, ""); key != first && key < timeKey(t.Now.Add(skewMax)) {
		t.change(msg.ChangePut, fieldDelayed, key, codec.Append(nil, &w))
		t.change(msg.ChangePut, fieldEntered, w.id, []byte("true"))
		return
	}
	if t.place(key, w, "") {
		t.outcome.Later = false
	}
}

// leaveBooked removes the booking of a run that has ended without a place.
func (t *turn) leaveBooked() {
	booking, booked := t.stored.Entry(fieldBooked, t.Message.Sender.Key)
	if !booked {
		return
	}
	key := string(booking)
	value, _ := t.stored.Entry(fieldDelayed, key)
	gone := t.stored.waiter(value)
	t.unbook(key, gone.id)
	t.reply(gone.to, msg.Payload{}, errGone)
	t.placeNext(key, "")
}

// placeNext places the first booked run if it has entered. The arguments are the keys that this turn removes.
func (t *turn) placeNext(goneBooking, gonePlace string) {
	key, next := t.stored.first(fieldDelayed, goneBooking)
	if !next.to.IsZero() && t.place(key, next, gonePlace) {
		t.reply(next.to, msg.Payload{}, nil)
	}
}

// place moves a booked run that has entered into the queue. It reports whether the run is the head, and needs its reply.
func (t *turn) place(booking string, w waiter, gonePlace string) bool {
	t.unbook(booking, w.id)
	head, _ := t.stored.head(gonePlace)
	if head == "" {
		w.to = msg.ReplyTo{}
	}
	id, _ := invoke.ParseID(w.id) // enter has checked it
	t.putPlace(t.addPlace(invoke.Attach(id)), w)
	return head == ""
}
