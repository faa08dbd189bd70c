package engine

import (
	"cmp"
	"encoding/json"
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/channel"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// sentSearch finds the messages that some runs have sent, and that still hold their values
// (docs/design/encryption-and-erasure.md#copies-in-sources-schedules-and-messages).
//
// Invariants:
//
//  1. It goes by the sender in each message. So it needs no journal, and finds the same after the erasure of the runs.
//  2. A message that has arrived and not taken effect is in the first slice of msg.HoldingInboxes, or in an inbox.
//  3. It changes nothing.
type sentSearch struct {
	msg.SentSearch
	page  msg.SentPage
	known map[msg.Sent]bool
	work  int
}

// sentSliceWork is the number of instances and messages after which a slice ends. Each takes about a microsecond.
const sentSliceWork = 2048

// listWaiting replies with a slice of the waiting work, or of the search that the payload has.
func (q request) listWaiting() {
	if len(q.Payload.Body) == 0 {
		q.survey()
		return
	}

	s := &sentSearch{page: msg.SentPage{Partitions: q.p.config.Partitions}, known: map[msg.Sent]bool{}}
	if err := json.Unmarshal(q.Payload.Body, &s.SentSearch); err != nil {
		q.refuse(msg.Invalid("the search for sent messages cannot be read: %v", err))
		return
	}

	switch s.In {
	case msg.HoldingOutboxes:
		for m := range q.p.channels.All() {
			s.noteWaiting(m, m.ID)
		}
	case msg.HoldingInboxes:
		// Only the first slice has the messages that have arrived, but are in no inbox.
		if q.Survey.From.Kind == "" {
			s.searchQueues(q.p.channels.Inlets, q.p.aging.All())
		}
		rest := q.p.ascend(q.Survey.From, nil, s.searchInstance)
		s.page.Next = cmp.Or(s.page.Next, rest)
	case msg.HoldingLetters:
		q.p.deadLetters.Ascend(string(s.Letter), s.searchLetter)
	default:
		q.refuse(msg.Invalid("a partition holds no messages in %.100q: deploy the version to all nodes", s.In))
		return
	}

	body, _ := json.Marshal(s.page) // all its types have a JSON form
	q.reply(q.p.index, msg.Reply{Found: true, Payload: msg.Payload{Body: body}})
}

// searchQueues finds the messages that have arrived, and that no inbox has accepted yet.
func (s *sentSearch) searchQueues(inlets []channel.Inlet, aging iter.Seq[*input]) {
	for n := range inlets {
		s.page.Arrived = append(s.page.Arrived, inlets[n].Arrived)
	}
	for in := range aging {
		s.noteWaiting(in.message, msg.MessageID{})
	}
	s.work = 0 // the slice has to pass an instance, or the next one would be the first again
}

// searchInstance reports false if the slice ends before the instance.
func (s *sentSearch) searchInstance(i *instance) bool {
	if s.work >= sentSliceWork {
		s.page.Next = i.ref
		return false
	}
	s.work++
	if i.owned == nil {
		return true
	}
	for a := range i.owned.inbox.All() {
		s.noteWaiting(a.message, msg.MessageID{})
	}
	if w := i.workflow(); w != nil && w.AwaitsBeginning() && w.Starter > msg.StarterOutside {
		s.note(msg.Sent{Sender: w.Starter, Target: i.ref})
	}
	return true
}

// searchLetter reports false if the slice ends before the dead letter.
func (s *sentSearch) searchLetter(id string, d *msg.DeadLetter) bool {
	if s.work >= sentSliceWork {
		s.page.NextLetter = []byte(id)
		return false
	}
	s.work += 1 + len(d.Message.Payload.Body)/512
	if d.Message.Sender.Kind != "" {
		s.note(msg.Sent{Sender: msg.StarterOf(d.Message.Sender), Target: d.Message.Target})
	}
	return true
}

// noteWaiting notes a message that has not taken effect. Topics and feeds have erasures of their own.
func (s *sentSearch) noteWaiting(m *msg.Message, id msg.MessageID) {
	s.work++
	if kind := (msg.Kind{Name: m.Target.Kind}); m.Sender.Kind != "" && !kind.Hidden() && hasValues(m) {
		s.note(msg.Sent{Sender: msg.StarterOf(m.Sender), Target: m.Target, ID: id})
	}
}

func (s *sentSearch) note(sent msg.Sent) {
	_, wanted := slices.BinarySearch(s.Senders, sent.Sender)
	if (wanted || len(s.Senders) == 0) && !s.known[sent] {
		s.known[sent] = true
		s.page.Messages = append(s.page.Messages, sent)
	}
}

// hasValues reports whether a message may have a value of its sender. A new kind of message counts until it is listed here.
func hasValues(m *msg.Message) bool {
	switch m.Kind {
	case msg.MessageCancel, msg.MessageLockRequest, msg.MessageLockRelease, msg.MessageEventCommit, msg.MessagePermit, msg.MessageVerdict, msg.MessageVerdictAck:
		return false
	case msg.MessageEventAbort:
		return len(m.Payload.Body) > 0
	case msg.MessageReply:
		return m.ReplyTo.Workflow() && (len(m.Payload.Body) > 0 || (m.Err != nil && m.Err.Code != msg.CodeErased))
	}
	return true
}
