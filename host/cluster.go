package host

import (
	"context"
	"encoding/hex"
	"errors"

	"github.com/holdfast-io/holdfast/internal/base/authority"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// ErrDead reports that the other nodes of a cluster have taken over from this one. Its
// process has to join again, as a new node.
var ErrDead = errors.New("this node counts as dead")

// NodeID names a process of a cluster. It is new for each start, and zero for no node.
type NodeID [16]byte

// String returns the first digits, which are enough to tell nodes apart.
func (id NodeID) String() string { return hex.EncodeToString(id[:4]) }

// Node is a process of a cluster.
type Node struct {
	ID        NodeID
	Address   string // for other nodes
	URL       string // for clients
	Version   string // of its code
	Rank      uint32 // of Version, in the order in which the cluster has first seen versions
	Beat      uint64 // changes while the node lives
	Leaving   bool   // the node gives its log groups away and takes none
	Drained   bool   // an operator wants no log groups at the node
	Connected bool   // the node has a session with the database
	Report    string // see Mediator; empty if the node has stored none
}

// Ownership is the entry of a log group in the directory of a cluster.
type Ownership struct {
	Epoch   msg.Epoch
	Owner   NodeID // zero: none
	Pinned  NodeID // the owner that an operator wants; it counts while that node lives
	Rank    uint32 // Node.Rank of the last owner
	Crashes uint32 // owners in a row that died within a minute
}

// Directory is a cluster at one moment.
type Directory struct {
	Now      msg.Time    // of the database
	Timeline int64       // changes when a copy of the database takes its place
	Nodes    []Node      // that live, ordered by id
	Groups   []Ownership // by number
}

// Cluster is storage that several nodes share.
//
// All methods may be called from any goroutine.
type Cluster interface {
	Identity() Identity // of the first log group
	Self() NodeID
	Authority() authority.Authority // for the connections between nodes

	// Host opens a log group whose last epoch the caller knows from the directory. Host and
	// Acquire return ErrFenced if the group has had another owner since: a node must not take a
	// log group from a living owner that it has not asked.
	Host(ctx context.Context, group uint16, last msg.Epoch) (Host, error)

	// Beat changes this node's beat and returns the cluster as it is after that. ErrDead ends
	// this node.
	Beat(ctx context.Context) (Directory, error)

	// Bury declares a node dead whose beat has not changed, and frees its log groups. It
	// reports false if the beat has changed.
	Bury(ctx context.Context, id NodeID, beat uint64) (bool, error)

	// Mark replaces the marks of this node. If the node is buried, Host.Marks returns them to
	// the next owner of each of its log groups. They need not survive a crash of the storage.
	Mark(ctx context.Context, marks []byte) error

	// Calm removes the marks of this node, and sets Ownership.Crashes of its log groups to 0.
	Calm(ctx context.Context) error

	// Leave marks this node as leaving.
	Leave(ctx context.Context) error

	// Drain sets Node.Drained of a node. It does nothing if the node is dead.
	Drain(ctx context.Context, id NodeID, drained bool) error

	// Pin sets Ownership.Pinned of a log group.
	Pin(ctx context.Context, group uint16, id NodeID) error

	// Close ends the session. Other nodes notice within two seconds.
	Close() error
}

// Mediator is a Cluster through which nodes can hand over log groups while they do not reach each other.
type Mediator interface {
	Cluster

	// SetReport sets Node.Report of this node, from its next beat on. The text is printable ASCII, and has at most
	// 2,000 bytes. SetReport does not wait.
	SetReport(text string)

	// Free leaves a log group without an owner, if this node owns it with the epoch. It counts no crash. The caller
	// has stopped answering for the log group.
	Free(ctx context.Context, group uint16, epoch msg.Epoch) error
}
