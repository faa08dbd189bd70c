package wire

import "github.com/holdfast-io/holdfast/internal/msg"

// Kind is the type of a frame. The numbers are on the wire.
type Kind uint8

// The kinds of frames, with the fields that they use.
const (
	KindOpened  Kind = iota + 1 // Group, Epoch: the sender owns the log group and takes commands for it
	KindClosed                  // Group, Epoch: the sender takes no more commands for the log group
	KindRequest                 // Epoch of the opening that gets it, Call, Partition, Request, Sent
	KindReply                   // Call, Reply
	KindLeave                   // Call: its caller has stopped waiting
	KindDeliver                 // Message, to Message.ID.Destination
	KindAck                     // Ack, to Ack.Source
	KindProbe                   // Probe, to Probe.To
	KindYield                   // Group, Epoch: the sender is ready to own the log group after that epoch
	KindYielded                 // Group, Epoch: the sender has stopped the log group, and the other node may acquire it
	KindLoad                    // Group, Epoch, Load: of a log group at the sender
	KindPools                   // Pools
	KindDemand                  // Demand
	KindBalance                 // Balance
	KindFiles                   // Files
	KindTime                    // Sent: the clock of the sender, which is ahead of the database
)

// Frame is a message from one node of a cluster to another.
type Frame struct {
	Kind      Kind
	Group     uint16
	Epoch     msg.Epoch
	Call      uint64 // names a request among those that the sender of KindRequest has sent on this connection
	Partition msg.Partition
	Request   *msg.Request
	Reply     *msg.Reply
	Message   *msg.Message
	Ack       msg.MessageID
	Probe     *msg.Probe
	Load      *Load
	Pools     []byte // the pools of workers at the sender, as JSON of a list of answer.Pool
	Demand    []byte // the result of demand.Meter.Share at the sender
	Balance   *Balance
	Files     []byte // the bucket as the sender sees it, as JSON of answer.ClusterFiles

	// Sent is the time of sending, by the clock that the times of Request refer to. It is 0 if there are none.
	Sent msg.Time
}

// Load is the work of a log group at one moment.
type Load struct {
	Entities   int
	Activities int // without an outcome
	Records    int // that are not durable
	Messages   int // without an acknowledgement

	CPU    int      // its share of its node's CPU, in milliseconds a second
	Moved  msg.Time // when its owner opened it
	Reason string   // of that move: a plan.Reason
}

// Balance is the report of a node that lets log groups follow their load.
type Balance struct {
	Processors int
	Placement  Placement // the latest that the node knows
	GivenUp    []uint16  // the log groups whose moves for that placement have failed
}

// Placement gives each log group an owner.
type Placement struct {
	Made    msg.Time // a later placement replaces an earlier one; 0: there is none
	Members []byte   // identifies the nodes for which it was made
	Owners  []uint16 // by log group: an index of those nodes, in the order of the directory
}
