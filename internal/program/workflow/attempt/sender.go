package attempt

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Sender gives the requests of one client of an attempt their automatic keys. It is safe for concurrent use.
type Sender struct {
	attempt *attemptContext
	dialled bool   // the client is the program's own
	server  string // of such a client; empty if it is not known
	number  atomic.Uint64
}

// dialledPrefix begins the kind in the scope of a program's own client, and no name of a kind. So such requests have
// counts of their own, and do not move the keys that earlier attempts have used with holdfast.ClientFrom.
const dialledPrefix = "dialled "

// NewSender returns the Sender for holdfast.ClientFrom, or nil outside of an attempt.
func NewSender(ctx context.Context) *Sender {
	c := contextOf(ctx)
	if c == nil {
		return nil
	}
	return &Sender{attempt: c}
}

// NewSender returns the Sender for a connection of the program, or nil if no other attempt can repeat its requests.
func (d *Dialled) NewSender(conn client.Conn) *Sender {
	if d.attempt.atMostOnce {
		return nil
	}

	s := &Sender{attempt: d.attempt, dialled: true}
	if named, ok := conn.(interface{ ServerAddress() string }); ok {
		s.server = named.ServerAddress()
	}
	return s
}

// AddsKey reports whether a request gets an automatic key. The Sender may be nil.
func (s *Sender) AddsKey(r *client.Request, reads bool) bool {
	switch {
	case s == nil:
		return false
	case s.dialled:
		return !reads && appliesAgain(r)
	}
	return r.IdempotencyKey == "" && r.Operation.Changes()
}

// Begin gives the next key to a request for which AddsKey holds, and an id to a start without one. The caller sends the
// request, and then calls end: with the error if that has left the key without a stored answer, and otherwise with nil.
//
// If the request must not be sent, Begin ends the attempt, and returns the error of its context.
func (s *Sender) Begin(ctx context.Context, r *client.Request) (end func(refused *msg.Error), err error) {
	c := s.attempt
	scope := Scope{r.Kind, r.Key, r.Handler, r.Promise}
	if s.dialled {
		scope[0] = dialledPrefix + r.Kind
	}
	body := r.Body // a closure with r would move each request of every client to the heap
	hash := func() uint64 { return hashOf(append(scope[:], s.server, string(body))...) }

	// With the next key, the request could take effect now, and again when another attempt uses the first key.
	// With the first key, it would be lost if it is a further item that only equals the refused one.
	if refused := c.keys.refusalOf(hash); refused != nil {
		c.end(Verdict{Err: refused, Retryable: true})
	}
	if imposed := c.imposed.Load(); imposed != nil {
		c.end(*imposed) // another goroutine may not have cancelled the context yet
		return nil, c.Err()
	}

	key, noteEnd := s.nextKey(ctx, scope, r.Body)
	if c.keys.HasLostRequest() {
		c.end(Verdict{Err: lostRequest(c.keys.Activity, r)})
		return nil, c.Err()
	}

	r.IdempotencyKey = key
	if r.Operation == client.Start && r.Key == "" {
		r.Key = client.RunID(r.Kind, key)
	}
	return func(refused *msg.Error) {
		noteEnd(refused != nil)

		// Code that has only one attempt may call again with a new key.
		if refused != nil && !c.single {
			c.keys.noteRefusal(refusal{hash(), refused})
		}
	}, nil
}

func (s *Sender) nextKey(ctx context.Context, scope Scope, body []byte) (key string, end func(refused bool)) {
	a, keys := &s.attempt.attempt, &s.attempt.keys
	id, position := a.LastingID(ctx), s.number.Add(1)

	// The task is of an older release, in which each client counts its requests.
	if !s.dialled && !a.HasNonce() {
		return keys.Unique(scope, fmt.Sprintf("%s-%d", id, position)), func(bool) {}
	}
	suffix, end := keys.Begin(ctx, scope, position, body)
	return id + suffix, end
}

// lostRequest returns the error of an activity whose loop has lost a round. Its heartbeats have passed that round,
// so no retry would make up for it.
func lostRequest(activity string, r *client.Request) *msg.Error {
	return msg.Errorf(msg.CodeUnprocessable, "activity %s has lost a request to %s of %s, which looked like a repeat after HeartbeatDetail: "+
		"give the equal requests of a loop an IdempotencyKey made from AttemptFrom(ctx).ID and the round",
		activity, r.Handler, r.Kind).WithImpact(msg.ImpactPossible)
}

// StoredRefusal returns the cause for an error that is stored under the key of the last request.
func (s *Sender) StoredRefusal() *StoredRefusal { return s.attempt.keys.newStoredRefusal() }
