package queue

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps announcements. In the queue of a service, each stands for an invocation that is still at the limit of
// its handler. It meets the debounce and the backlog like a ticket, but gets no permit. See docs/design/service-limits.md#two-limits.

func (t *ticket) isAnnouncement() bool { return t.First != "" }

// announcementID returns the id of the sender's announcement. It has one at most, and no ticket has the zero name.
func (t *turn) announcementID() string { return TicketID(t.Message.Sender, msg.TicketName{}) }

// addTerms completes the first answer to an invocation, which does not store the values for its announcement.
func (t *turn) addTerms(holder msg.Ref, answer *msg.Note) {
	if ask := &t.note; t.Message.Handler == msg.QueueAsk && ask.Work != "" && ask.Name == answer.Name && holder.Key == t.Message.Sender.Key {
		answer.Work = ask.Work
		answer.Unique = ask.Unique
		answer.Bounded = ask.Bounded
	}
}

func (t *turn) handleAnnounce(first string, n *msg.Note) {
	t.settle()
	if id := t.announcementID(); !t.isWaiting(id) {
		t.admit(id, &ticket{Key: n.Key, Affinity: n.Affinity, First: first}, n)
	}
}

func (t *turn) handleRetract(string, *msg.Note) {
	if a := new(ticket); t.read(&t.tickets, t.announcementID(), a) {
		t.dropAnnouncement(a)
	}
	t.settle()
}

func (t *turn) dropAnnouncement(a *ticket) {
	if a.Refusal != "" {
		t.tickets.remove(t.announcementID())
		return
	}
	k := t.key(a.Key)
	t.withdraw(k, t.announcementID(), a)
	t.refresh(k)
}

// keepRefusal stores the refusal of an announcement. An invocation that has its first permit ignores it, and asks.
func (t *turn) keepRefusal(id string, a *ticket, err *msg.Error) {
	t.tickets.put(id, t.coder.Encode(&ticket{First: a.First, Refusal: err.Message, Superseded: err.Code == msg.CodeSuperseded}))
}

func (t *ticket) keptRefusal() *msg.Error {
	if t.Superseded {
		return msg.Errorf(msg.CodeSuperseded, "%s", t.Refusal)
	}
	return msg.Errorf(msg.CodeResourceExhausted, "%s", t.Refusal)
}

// redeem ends the announcement of a new ticket, and reports whether the ticket has taken over its refusal or its
// place in a debounce.
func (t *turn) redeem(id string, w *ticket, n *msg.Note) bool {
	if n.Work == "" {
		return false
	}
	a := new(ticket)
	announced := t.announcementID()
	if !t.read(&t.tickets, announced, a) {
		return false
	}

	k := t.key(n.Key)
	at := slices.IndexFunc(k.Latest, func(l latest) bool { return l.ID == announced })
	switch {
	case n.Again, a.Refusal == "" && at < 0:
		t.dropAnnouncement(a)
		n.Bounded = true // the backlog has accepted it
		return false
	case a.Refusal != "":
		t.dropAnnouncement(a)
		t.refuse(id, w, a.keptRefusal())
		return true
	}

	// The ticket replaces its announcement in the debounce.
	k.Latest[at].ID = id
	t.withdraw(k, announced, a)
	t.enter(k, id, w, n)
	if !k.Latest[at].Held {
		t.putInOrder(k, id, w)
	}
	t.refresh(k)
	t.settle()
	return true
}
