package translate

import (
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// trip is the memory of one request in the process, from its translation to its reply.
type trip struct {
	request msg.Request
	attempt *msg.Request // the copy that the Door gets; nil if the Door may still have the last one
	lent    bool         // the Door has the copy, and has not returned
	reply   msg.Reply
}

// freeTrips holds empty trips. The garbage collector bounds it.
var freeTrips = sync.Pool{New: func() any { return new(trip) }}

// newTrip returns an empty trip.
func newTrip() *trip { return freeTrips.Get().(*trip) }

// free ends the use of a trip. The bodies and lists of its request and reply stay valid.
func (t *trip) free() {
	if t.lent { // the simulator ends a client by a panic, while its request may be on the way
		return
	}
	t.request = msg.Request{}
	t.reply = msg.Reply{}
	freeTrips.Put(t)
}

// freeSent is free after the Door has got the request itself, and has replied without an error.
func (t *trip) freeSent() {
	if invariant.Enabled {
		t.request = msg.Request{Operation: msg.OperationCount} // a partition that gets it panics
		return
	}
	t.free()
}

// beginAttempt returns a copy of the request for the Door.
func (t *trip) beginAttempt() *msg.Request {
	if t.attempt == nil {
		t.attempt = new(msg.Request)
	}
	*t.attempt, t.lent = t.request, true
	return t.attempt
}

// endAttempt ends the use of the copy, when the trip has its reply.
func (t *trip) endAttempt() {
	t.lent = false
	switch {
	case t.reply.Err != nil:
		t.attempt = nil // it may still be in a queue
	case invariant.Enabled:
		*t.attempt = msg.Request{Operation: msg.OperationCount} // a partition that gets it panics
		t.attempt = nil
	default:
		*t.attempt = msg.Request{}
	}
}

// cloneBody is bytes.Clone without the cost of append, which exceeds that of a short copy.
func cloneBody(body []byte) []byte {
	if body == nil {
		return nil
	}
	clone := make([]byte, len(body))
	copy(clone, body)
	return clone
}
