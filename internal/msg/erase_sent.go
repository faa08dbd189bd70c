package msg

import "encoding/json"

// This file defines the search for the messages that erased runs have sent
// (docs/design/encryption-and-erasure.md#copies-in-sources-schedules-and-messages). It travels as JSON.

// Holding is a part of a partition that holds messages. A message only passes them in this order.
type Holding string

// The holdings. No other part keeps a message with its sender.
const (
	HoldingOutboxes Holding = "outboxes" // until the receiver has consumed or accepted the message
	HoldingInboxes  Holding = "inboxes"  // and the queues of instances, and the runs that have not begun
	HoldingLetters  Holding = "letters"
)

// SentSearch asks a partition for a slice of the messages of some senders.
type SentSearch struct {
	In      Holding
	Senders []Starter // sorted; none stands for all
	From    Ref       `json:"-"` // HoldingInboxes: SentPage.Next of the previous slice
	Letter  []byte    // HoldingLetters: SentPage.NextLetter of the previous slice
}

// Request returns the request for a slice.
func (s SentSearch) Request(to Partition) *Request {
	r := Survey{Subject: SubjectWaiting, Partition: to, From: s.From, Limit: 1}.Request()
	r.Payload.Body, _ = json.Marshal(s) // all its types have a JSON form
	return r
}

// SentPage is the reply to a SentSearch.
type SentPage struct {
	Partitions int // of the deployment
	Messages   []Sent
	Next       Ref      // HoldingInboxes: zero after the last slice
	NextLetter []byte   // HoldingLetters: empty after the last slice
	Arrived    []Number // HoldingInboxes, in the first slice: the last message that has arrived in order, by its source
}

// Sent stands for the messages of one sender to one instance.
type Sent struct {
	Sender Starter
	Target Ref
	ID     MessageID `json:",omitzero"` // in an outbox
}
