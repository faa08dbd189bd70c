package kar

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// This file has the roots and entries that the entities of this package store. The
// numbers of their fields are in the log and never change.

// The fields of an actor beside its state, for changes and queries.
const (
	FieldReminders     = "r" // Reminder by id
	FieldSubscriptions = "e" // Subscription by id
)

// Actor is the root of an actor, and of a service while it runs.
type Actor struct {
	Flow    string   // that holds the actor; empty: none
	Active  []Active // in the order in which they entered
	Next    uint64   // place in the queue for the next invocation that has to wait
	Waiting uint32   // length of the queue
}

// IsIdle reports whether no invocation is active or waits.
func (a *Actor) IsIdle() bool { return len(a.Active) == 0 && a.Waiting == 0 }

// Find returns the index of a request in Active, or -1.
func (a *Actor) Find(request string) int {
	for n := range a.Active {
		if a.Active[n].Request == request {
			return n
		}
	}
	return -1
}

// Active is an invocation that has entered its actor.
type Active struct {
	Request  string
	Kind     remote.InvocationKind
	Sequence uint32
	To       remote.Address   // gets the result
	Calls    uint32           // that have not returned
	Settling []remote.Address // get an answer when Calls is 0

	SentBytes uint64           // sum of the results of its calls
	Ending    []remote.Address // get an answer when the invocation has ended
	Path      string           // for the log, if it fails and no caller waits
}

// Sent records something that an invocation has sent.
type Sent struct {
	Pending bool // a call that has not returned
	Result  remote.Result
	Waiters []remote.Address // get the result
}

// Told carries the result of a call to the entity that made it.
type Told struct {
	Request string
	Call    remote.Call
	Result  remote.Result
	Next    *remote.Address // the first waiter that remains, if the entity has sent the result to itself
}

// Promise is the root of a promise.
type Promise struct {
	Ended   bool
	Result  remote.Result
	Waiters []remote.Address // get the result
}

// Subscriber is the input with which an actor subscribes to a topic or unsubscribes. The
// topic decodes it as a topic.Subscriber.
type Subscriber struct {
	Actor        string // key
	ID           string // of the subscription
	Subscription Subscription
}

// Reminder calls a method of its actor at a time, once or periodically.
type Reminder struct {
	Path   string
	Due    msg.Time
	Period time.Duration // 0: once
	Data   []byte        // body of the call
}

// Subscription calls a method of its actor for each event of a topic.
type Subscription struct {
	Path        string
	Topic       string
	ContentType string
	Group       string
	Oldest      bool // start with the oldest event that the topic keeps
}

// problemMax bounds the part of a body that problem quotes.
const problemMax = 200

// problem returns why an invocation failed, or an empty string if it succeeded. A
// method that throws an exception returns a result with the field "error".
func problem(r *remote.Result) string {
	var exception struct {
		Error   bool
		Message string
	}
	switch {
	case r.Failure != "":
		return r.Failure
	case r.Status >= 400:
		return fmt.Sprintf("status %d: %.*s", r.Status, problemMax, strings.TrimSpace(string(r.Body)))
	case strings.HasPrefix(r.ContentType, ContentType) && json.Unmarshal(r.Body, &exception) == nil && exception.Error:
		return fmt.Sprintf("exception: %.*s", problemMax, exception.Message)
	}
	return ""
}

// Fields implements codec.Noun.
func (a *Actor) Fields(v *codec.Visitor) {
	v.Text(1, &a.Flow)
	codec.Repeated(v, 2, &a.Active)
	codec.Number(v, 3, 64, &a.Next)
	codec.Number(v, 4, 32, &a.Waiting)
}

// Fields implements codec.Noun.
func (a *Active) Fields(v *codec.Visitor) {
	v.Text(1, &a.Request)
	codec.Enum(v, 2, "InvocationKind", remote.InvocationDelete, &a.Kind)
	codec.Number(v, 3, 32, &a.Sequence)
	v.Sub(4, &a.To)
	codec.Number(v, 5, 32, &a.Calls)
	codec.Repeated(v, 6, &a.Settling)
	codec.Number(v, 7, 64, &a.SentBytes)
	codec.Repeated(v, 8, &a.Ending)
	v.Text(1000, &a.Path) // an older version may do without it
}

// Fields implements codec.Noun.
func (s *Sent) Fields(v *codec.Visitor) {
	v.Bool(1, &s.Pending)
	v.Sub(2, &s.Result)
	codec.Repeated(v, 3, &s.Waiters)
}

// Fields implements codec.Noun.
func (t *Told) Fields(v *codec.Visitor) {
	v.Text(1, &t.Request)
	v.Sub(2, &t.Call)
	v.Sub(3, &t.Result)
	codec.Optional(v, 1000, &t.Next) // an older version may do without it
}

// Fields implements codec.Noun.
func (p *Promise) Fields(v *codec.Visitor) {
	v.Bool(1, &p.Ended)
	v.Sub(2, &p.Result)
	codec.Repeated(v, 3, &p.Waiters)
}

// Fields implements codec.Noun.
func (s *Subscriber) Fields(v *codec.Visitor) {
	v.Text(1, &s.Actor)
	v.Text(2, &s.ID)
	v.Sub(3, &s.Subscription)
}

// Fields implements codec.Noun.
func (r *Reminder) Fields(v *codec.Visitor) {
	v.Text(1, &r.Path)
	v.Time(2, &r.Due)
	v.Duration(3, &r.Period)
	v.Bytes(4, &r.Data)
}

// Fields implements codec.Noun.
func (s *Subscription) Fields(v *codec.Visitor) {
	v.Text(1, &s.Path)
	v.Text(2, &s.Topic)
	v.Text(3, &s.ContentType)
	v.Text(4, &s.Group)
	v.Bool(5, &s.Oldest)
}
