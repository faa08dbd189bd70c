package courier

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// outboxField is the map with the entries of an outbox, by their numbers.
const outboxField = "requests"

const (
	// deliveryTime limits one attempt. The next one joins a request that is still in progress.
	deliveryTime = 30 * time.Second
	// deliveryPauseMax is the longest time for which a request waits after its obstacle has gone, unless others wait too.
	// A long outage costs msg.RemotePermits attempts in this time.
	deliveryPauseMax = 15 * time.Second
)

// outboxRoot has the numbers of an outbox's first entry, which is being delivered, and of the next one to arrive.
type outboxRoot struct {
	Head  uint64   `json:"head"`
	Tail  uint64   `json:"tail"`
	Since msg.Time `json:"since"` // of the first entry, so that a metric reads no entries

	Doubt doubt `json:"doubt,omitempty"` // of the first entry

	// Suspects has the runs whose generated keys may be those of other requests, by request.origin. A run's entries
	// below its number are in doubt.
	Suspects map[string]uint64 `json:"suspects,omitempty"`
}

// outboxEntry is a request in an outbox, and the input of the activity that delivers it.
type outboxEntry struct {
	request
	Since       msg.Time          `json:"since"`
	Headers     map[string]string `json:"headers,omitempty"`
	Traceparent string            `json:"traceparent,omitempty"`
	ReplyTo     *address          `json:"reply_to,omitempty"`
	Sent        bool              `json:"sent,omitempty"`  // no code may read its error
	Place       string            `json:"place,omitempty"` // of a start, for a debounce; a dead letter has none
	Aged        bool              `json:"aged,omitempty"`  // its attempts note whether they may have arrived; not before msg.RulesDefaults
}

// outbox is a turn of an outbox.
type outbox struct {
	to      *callee
	turn    *msg.Turn
	outcome *msg.Outcome
}

// accept adds a request behind the others.
func (l outbox) accept() error {
	root, err := rootOf[outboxRoot](l.turn)
	if err != nil {
		return err
	}
	entry, err := l.newEntry()
	if err != nil {
		return err
	}

	stored := encode(&entry)
	if size := len(stored.Body); size > requestBytesMax {
		l.outcome.Err = msg.Errorf(msg.CodePayloadTooLarge, "the request to %s/%s has %d bytes, and the limit between applications is %d: send less",
			entry.Kind, entry.Key, size, requestBytesMax)
		return nil
	}

	if root.Head == root.Tail {
		l.begin(&root, &entry, stored)
	}
	l.outcome.Changes = []msg.Change{{Kind: msg.ChangePut, Field: outboxField, Key: entryKey(root.Tail), Value: stored.Body}}
	root.Tail++
	l.outcome.Root = new(encode(root))
	l.outcome.Later = true
	return nil
}

// newEntry returns the entry for the message of the turn.
func (l outbox) newEntry() (outboxEntry, error) {
	m := l.turn.Message
	r, err := decode[request](m.Payload.Body)
	entry := outboxEntry{request: r, Since: l.turn.Now, Traceparent: m.Traceparent, ReplyTo: addressOf(m.ReplyTo), Headers: map[string]string{}}
	entry.Aged = !r.Reads && r.Operation != client.Cancel // Those two may be repeated.
	entry.Sent = !r.Reads && (m.Kind != msg.MessageCall || m.Sent || m.Unawaited)
	if r.Operation == client.Start && r.NotBefore <= l.turn.Now { // A delayed start counts from its time.
		entry.Place = m.Marks.Queue().Place
	}
	for _, h := range m.Headers {
		if !strings.HasPrefix(h.Name, ":") { // The other application would refuse such a name.
			entry.Headers[h.Name] = h.Value
		}
	}
	return entry, err
}

// settle passes on the answer to the first request, and delivers the next one.
func (l outbox) settle() error {
	root, err := rootOf[outboxRoot](l.turn)
	if err != nil || root.Head == root.Tail {
		return err
	}
	first, err := decode[outboxEntry](l.entry(root.Head).Body)
	if err != nil {
		return err
	}

	switch found := doubtIn(l.turn.Message.Payload); {
	case root.Doubt != "": // Only an operator ends its activity.
		l.giveUp(&root, &first)
	case found != "":
		l.hold(&root, &first, found)
		l.outcome.Root = new(encode(root))
		return nil
	default:
		l.passOn(&first)
	}

	root.Head++
	if root.Head == root.Tail {
		l.outcome.Delete = true
		return nil
	}

	stored := l.entry(root.Head)
	next, err := decode[outboxEntry](stored.Body)
	if err != nil {
		return err
	}
	l.begin(&root, &next, stored)
	l.outcome.Changes = []msg.Change{{Kind: msg.ChangeRemove, Field: outboxField, Key: entryKey(root.Head - 1)}}
	l.outcome.Root = new(encode(root))
	return nil
}

// begin starts the activity for the first entry.
func (l outbox) begin(root *outboxRoot, e *outboxEntry, stored msg.Payload) {
	root.Since = e.Since
	root.Doubt = ""
	maps.DeleteFunc(root.Suspects, func(_ string, end uint64) bool { return end <= root.Head })

	if e.Run != 0 && root.Suspects[e.origin()] > 0 {
		l.hold(root, e, doubtBehind)
		return
	}
	l.start(verbDeliver, e, stored)
}

// passOn gives the answer to a request to those who need it.
func (l outbox) passOn(e *outboxEntry) {
	answer, o := l.turn.Message, l.outcome
	if e.OfChild && answer.Err == nil {
		o.Sends = []msg.Outgoing{l.to.watchMessage(&watch{Workflow: e.Kind, Key: e.IdempotencyKey, waiter: waiter{ID: e.Key, ReplyTo: e.ReplyTo}})}
		return
	}

	if e.Operation == client.Cancel && isSpared(answer.Payload.Body) {
		l.releaseParent(e)
	}

	failure, isUnapplied := withoutMark(answer.Err)
	if isUnanswered(failure) && !e.Reads {
		failure = failure.With(msg.CodeOutcomeUnknown)
	}
	o.Replies = []msg.LateReply{{To: e.ReplyTo.replyTo(), Payload: answer.Payload, Err: failure}}
	if failure == nil || !e.Sent {
		return
	}

	// Within one application, neither has a letter: the run with this input stands for the start, and an erased
	// target must not get its data back.
	standsForStart := msg.IsStartConflict(failure, msg.Ref{Kind: e.Kind, Key: e.Key}) && failure.Has(msg.CodeAlreadyExists)
	isErased := failure.Code == msg.CodeErased && !isUnapplied
	if !standsForStart && !isErased {
		l.bury(e, failure, isUnapplied)
	}
}

// isUnanswered reports whether an error, which may be nil, has given a request up. Even if no recorded attempt has
// arrived, the request may have taken effect: a restore can lose the record of an attempt.
func isUnanswered(e *msg.Error) bool { return e != nil && e.Impact == msg.ImpactPossible }

// withoutMark returns an error, which may be nil, without Unapplied. It reports whether the error has had it.
func withoutMark(e *msg.Error) (*msg.Error, bool) {
	if e == nil || !e.Unapplied {
		return e, false
	}
	plain := *e
	plain.Unapplied = false
	return &plain, true
}

// bury makes the dead letter of a message.
func (l outbox) bury(e *outboxEntry, failure *msg.Error, isKeySpent bool) {
	letter := e.request
	letter.OfChild = false

	// The other application remembers its refusal or another request under a spent key, so a redelivery needs another one.
	// Letters with one key get the same, and so still take effect once. After any other error, such as an invalid input or an
	// operator's command, an earlier attempt may have taken effect, so the key stays.
	if isKeySpent {
		letter.Run = 0
		letter.IdempotencyKey = fmt.Sprintf("%x", msg.FingerprintOf("redelivery", e.IdempotencyKey))
	}

	fate := "has failed in"
	if isUnanswered(failure) {
		fate = "has no answer from"
	}
	reason := fmt.Sprintf("%s of %s/%s %s application %s: %v", e.subject(), e.Kind, e.Key, fate, l.to.Name, failure)
	marks := msg.MarksOf(msg.RareMarks{Letter: msg.LetterMarks{Failure: msg.Shortened(reason, msg.ReasonBytesMax)}})
	var headers []msg.Header
	for name, value := range e.Headers {
		headers = append(headers, msg.Header{Name: name, Value: value})
	}
	l.outcome.Sends = []msg.Outgoing{{Target: l.turn.Message.Target, Handler: msg.HandlerRequest, Payload: encode(&letter),
		Headers: msg.Inherit(nil, headers), Marks: marks}}
}

// subject names a request for people.
func (r *request) subject() string {
	if r.Operation == client.Start || r.Operation == client.Cancel {
		return string(r.Operation)
	}
	return r.Handler
}

// start begins an activity for an entry. Its trace goes on to the reply or the dead letter.
func (l outbox) start(verb string, e *outboxEntry, input msg.Payload) {
	l.outcome.Tasks = []msg.Task{{
		Activity: l.to.activity(verb), Handler: handlerAnswered, Input: input, Traceparent: e.Traceparent,
		Timeout: deliveryTime, Retry: msg.Retry{Max: deliveryPauseMax},
	}}
}

// entry returns a stored entry. If the read fails, the engine discards the turn.
func (l outbox) entry(number uint64) msg.Payload {
	body, _ := l.turn.State.Fields.Entry(outboxField, entryKey(number))
	return msg.Payload{Body: body}
}

// entryKey pads a number, so that an inspection shows the entries in their order.
func entryKey(number uint64) string { return fmt.Sprintf("%012d", number) }
