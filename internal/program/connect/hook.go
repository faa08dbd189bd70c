package connect

import (
	"fmt"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file takes the records of webhooks, and remembers their ids.

const (
	// idRetention is longer than the retries of common senders, which last up to three days.
	idRetention = 7 * 24 * time.Hour
	// idsMax is eight deliveries a second.
	idsMax = 5_000_000
	// expireEvery is the shortest time between two rounds that delete ids, of which a turn deletes expireMax.
	expireEvery = time.Minute
	expireMax   = 1000
)

// handlePush takes a record unless its id is known. A paused source keeps it, because not all senders repeat.
func (t *turn) handlePush() error {
	var r broker.Record
	if err := codec.Decode("Record", t.Message.Payload.Body, &r); err != nil {
		return err
	}

	id := fmt.Sprintf("%x", msg.FingerprintOf(r.ID))
	verdict := msg.HeaderOf(t.Message.Headers, headerVerdict)
	switch _, known := t.fields.Entry(fieldIDs, id); {
	case !t.exists():
		t.outcome.Err = noSource(t.name())
		return nil
	case known:
		// The sender has repeated a delivery, which succeeds without a second effect.
		t.showRule()
		return nil
	case t.mayRepeat() && verdict == "":
		// A twin may have taken the delivery already. Operator.Receive finds that out, and pushes it again with a verdict.
		t.outcome.Err = msg.Errorf(codeMayRepeat, "source %s may repeat another one: send the delivery again", t.name())
		t.outcome.Err.Class = msg.ClassUnavailable
		return nil
	case !t.hasRoom(1) || t.hasTooManyLetters():
		t.outcome.Err = t.busy()
		return nil
	case t.fields.Len(fieldIDs) >= idsMax:
		t.outcome.Err = msg.Errorf(msg.CodeResourceExhausted, "source %s has had %d deliveries in a week: divide them among several webhooks", t.name(), idsMax)
		return nil
	}

	if verdict == verdictRepeated {
		t.Skipped++
	} else {
		t.keepTrace(&r)
		t.take([]broker.Record{r})
	}
	t.showRule()

	// The id is stored in the record that takes the delivery, so a crash cannot separate the two.
	expiry := t.Now.Add(idRetention)
	t.put(fieldIDs, id, []byte{1})
	t.put(fieldExpiry, numberKey(uint64(expiry))+id, []byte{1})
	if t.fields.Len(fieldIDs) == 0 {
		t.expireAt(expiry)
	}
	return nil
}

// keepTrace gives the record of a webhook the trace of its request, because the record may wait.
func (t *turn) keepTrace(r *broker.Record) {
	parent, state := tracecontext.Split(t.Cause)
	if parent != "" {
		r.Headers = append(r.Headers, msg.Header{Name: tracecontext.HeaderParent, Value: parent})
	}
	if state != "" {
		r.Headers = append(r.Headers, msg.Header{Name: tracecontext.HeaderState, Value: state})
	}
}

func (t *turn) expireAt(due msg.Time) {
	t.outcome.Remind = append(t.outcome.Remind, msg.Reminder{Name: handlerExpire, Handler: handlerExpire, Due: due})
}

// handleExpire deletes old ids. Its reminder is set while there are any. A deleted source of a webhook ends with its last one.
func (t *turn) handleExpire() error {
	count := 0
	t.fields.Entries(fieldExpiry, func(key string, _ []byte) bool {
		digits := len(numberKey(0))
		expiry, _ := strconv.ParseInt(key[:digits], 16, 64) // numberKey has made it
		switch {
		case msg.Time(expiry) > t.Now:
			t.expireAt(max(msg.Time(expiry), t.Now.Add(expireEvery)))
		case count == expireMax:
			t.expireAt(t.Now + 1)
		default:
			t.remove(fieldExpiry, key)
			t.remove(fieldIDs, key[digits:])
			count++
			return true
		}
		return false
	})
	t.outcome.Delete = t.Deleted && count == t.fields.Len(fieldIDs) && t.own().position.ID == ""
	return nil
}
