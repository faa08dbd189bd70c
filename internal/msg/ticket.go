package msg

import (
	"time"
)

// This file defines the nouns of queues. A queue is a hidden entity that grants permits. The work stays in
// its instance, which sends a ticket for each attempt or run (docs/design/queues.md#tickets-and-permits).
//
//	instance ── ask ──▶ queue ── accept, if the ticket waits and has Confirm ──▶ instance
//	                    queue ── grant or refuse ──▶ instance
//	instance ── began, after TellAfter ──▶ queue
//	instance ── release ──▶ queue

// QueueKind is the hidden kind of queues. A key is the name of a queue.
const QueueKind = `\queue`

// The handlers of a queue for instances. The Sender of the message is the instance, and its payload a
// Note. An instance releases each ticket once, unless it has received a refusal. A queue ignores a
// ticket that it does not know.
const (
	QueueAsk     = "ask"
	QueueBegan   = "began"
	QueueRelease = "release" // also withdraws a ticket that waits
)

// The handlers of a service's queue for an invocation that takes the permit of its handler first. The Note names that
// first ticket, which the queue may then refuse. They need FormatRules.
const (
	QueueAnnounce = "announce" // the Note is as for the QueueAsk that will follow
	QueueRetract  = "retract"  // the first ticket has ended
)

// The handlers of a handler's queue for an invocation that has its permit. They need FormatRules.
const (
	QueueOffer = "offer"  // it waits for its service, so the queue may send one PermitRecall
	QueueInUse = "in-use" // it waits no longer, and keeps the recalled permit
)

// The handlers of a message of the kind MessagePermit, which a queue sends to an instance. The payload is a Note.
const (
	PermitAccept = "accept"
	PermitGrant  = "grant"
	PermitRefuse = "refuse" // the queue has forgotten the ticket
	PermitRecall = "recall" // the holder answers with QueueRelease or QueueInUse
)

// Claim is the queue of an activity or a run, with its key and priority there.
type Claim struct {
	Queue    string
	Key      string
	Priority int64 // higher goes first
}

// TicketName identifies a ticket within its instance for all time. Run is the index of the record
// that has asked. Step is the place of the ticket in it.
type TicketName = TaskName

// Ticket is the request of an instance for one permit, until the instance has released it.
type Ticket struct {
	Name TicketName
	Claim
	Task        TaskName // zero: the ticket is for the run of the instance
	Activity    string
	Attempt     uint32
	Granted     bool
	TellAfter   time.Duration // as in the grant; 0 once a run has sent QueueBegan
	Unconfirmed bool          // the replies to submitted starts wait for the queue's first answer
	First       bool          // see ClaimFirst: this permit alone does not let the invocation begin
	Again       bool          // with First: Note.Again, which also holds for the second ticket
}

// Note is the payload of a message between an instance and a queue.
type Note struct {
	Name TicketName

	// QueueAsk. The first answer to an invocation has Bounded, Work and Unique for its QueueAnnounce.
	Key      string
	Priority int64
	Activity string // empty for a run, whose workflow is the kind of the sender
	Affinity string // of the kind of the sender, for Outgoing.Affinity
	Since    Time   // age of the ticket: when the work first asked
	Again    bool   // the queue has accepted the work before, and neither refuses nor debounces it
	Bounded  bool   // the sender of the work bounds it, so no backlog refuses it; a debounce applies
	Confirm  bool   // the queue sends PermitAccept unless it grants or refuses at once
	Work     string // of an invocation: a debounce replaces only a ticket for the same work
	Unique   bool   // no other ticket stands for the same work, so no debounce applies
	Second   bool   // see ClaimSecond: the permit does not count against the concurrency for a ClaimCallee

	// QueueBegan and QueueRelease. An unknown start is reported as one of now.
	Began bool          // false in a release: the work has not begun and never will, so it counts against no rate
	Ago   time.Duration // the work began at least this long before the message was sent

	TellAfter time.Duration // PermitGrant: work that runs this long sends QueueBegan; 0 means never
	Weight    int           // PermitGrant: of the key; 0 means 1
	Err       *Error        // PermitRefuse: CodeResourceExhausted or CodeSuperseded
}

// Use reports on an attempt that holds a permit. Its runner reports Ended exactly once for each TaskRun
// with a ticket, unless the partition stops first: with the outcome, or alone if the attempt has none or
// its function returns later. It also reports once, without Ended, when the function has run for TellAfter.
// The two reports may come in any order.
type Use struct {
	Ticket TicketName
	Ended  bool          // the function has returned, its process is gone, or it will never begin
	Began  bool          // false: the function has certainly not begun
	Ago    time.Duration // the function began at least this long ago; 0 if that is unknown
	Alone  bool          // the TaskOutcome has no outcome: of its other fields only Target counts
}
