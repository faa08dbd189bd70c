// Package host defines the interfaces of a storage provider: a log of frames and
// checkpoints of partitions. Holdfast uses it as database/sql uses
// database/sql/driver. Package hosttest tests an implementation.
//
// Invariants:
//
//  1. A frame is stored whole or not at all.
//  2. Frames have no gaps: frame n is accepted only after frame n-1 is durable.
//  3. A frame that was read after opening survives any later failure.
//  4. A writer of an older epoch is refused.
//
// The package does not interpret the payload of a frame.
package host

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Errors of hosts. They are wrapped with details; match them with errors.Is.
var (
	// ErrFenced reports that a newer epoch was acquired.
	ErrFenced = errors.New("fenced by a newer epoch")
	// ErrConflict reports a frame that does not follow the last one.
	ErrConflict = errors.New("not the next frame")
	// ErrPoisoned reports that a write or sync has failed. Whether its frame is
	// durable is not known until the host is opened again.
	ErrPoisoned = errors.New("log is poisoned by a failed write")
	// ErrCorrupt reports stored bytes that differ from the written ones.
	ErrCorrupt = errors.New("corrupt")
	// ErrLostObject reports that an object in a Bucket is missing, damaged or unreadable. It matches ErrCorrupt, but
	// ends when the object is put back.
	ErrLostObject = fmt.Errorf("%w: the bucket has lost an object", ErrCorrupt)
	// ErrInUse reports that another process has opened the data.
	ErrInUse = errors.New("in use by another process")
	// ErrFull reports that there is no room for new work.
	ErrFull = errors.New("no space left")
	// ErrRewound reports that durable frames are gone, because the storage went back to an
	// older copy. Partitions have to be loaded again.
	ErrRewound = errors.New("durable frames are gone")
	// ErrTrimmed reports that the owner of a log group has removed data that another node was
	// about to read. The reader has to begin again with the newest checkpoints.
	ErrTrimmed = errors.New("trimmed by the owner")
	// ErrIncompatible reports data of another version, host or partition count.
	ErrIncompatible = errors.New("incompatible data")
)

// Identity is what the data of a host was created for. It never changes.
type Identity struct {
	Partitions int    // of the deployment
	Groups     int    // log groups of the deployment; 0 means 1
	Group      uint16 // number of the host's log group
}

// GroupOf returns the log group of a partition.
func (i Identity) GroupOf(p msg.Partition) uint16 { return uint16(int(p) % max(i.Groups, 1)) }

// Owns reports whether a partition belongs to the host's log group.
func (i Identity) Owns(p msg.Partition) bool {
	return int(p) < i.Partitions && i.GroupOf(p) == i.Group
}

// Owned returns the partitions of the host's log group, in order.
func (i Identity) Owned() []msg.Partition {
	var list []msg.Partition
	for p := int(i.Group); p < i.Partitions; p += max(i.Groups, 1) {
		list = append(list, msg.Partition(p))
	}
	return list
}

// Capabilities describes a host.
type Capabilities struct {
	Name          string // "embedded", "memory", …
	Disk          bool   // data is on a disk, which may fail
	Durable       bool   // data outlives the process
	Shared        bool   // several processes may open it; see Cluster
	FrameBytesMax int    // largest payload of a frame
	Format        Format // nil: the host cannot keep older programs out; see Raise
}

// Host is open storage with one log group.
type Host interface {
	Capabilities() Capabilities
	Identity() Identity
	Log() Log
	Snapshots() Snapshots
	// Marks returns memory that outlives a crash of the process, but not of the
	// machine; nil if the host has none. The node notes there which user code runs.
	// Close zeroes it. A shared host returns the marks of its last owner; see Cluster.Mark.
	Marks() []byte
	// Close seals the log, unless it is poisoned, and closes the host.
	Close() error
}

// FrameHash is the first 16 bytes of the SHA-256 of a frame.
type FrameHash [16]byte

// Frame is the unit of writing: the records that are made durable together.
type Frame struct {
	Group    uint16
	Epoch    msg.Epoch
	Number   msg.FrameNumber
	First    msg.Position // of the first record that ends in this frame
	Count    uint32       // records that end in this frame
	Previous FrameHash    // of frame Number-1; zero for frame 1
	Payload  []byte       // see package partition
}

// Hash returns the hash of all fields of the frame. The next frame contains it, which
// links the frames to a chain.
func (f *Frame) Hash() (h FrameHash) {
	var head [2 + 8 + 8 + 8 + 4 + 16]byte
	binary.BigEndian.PutUint16(head[0:], f.Group)
	binary.BigEndian.PutUint64(head[2:], uint64(f.Epoch))
	binary.BigEndian.PutUint64(head[10:], uint64(f.Number))
	binary.BigEndian.PutUint64(head[18:], uint64(f.First))
	binary.BigEndian.PutUint32(head[26:], f.Count)
	copy(head[30:], f.Previous[:])
	d := sha256.New()
	d.Write(head[:])
	d.Write(f.Payload)
	var sum [sha256.Size]byte
	copy(h[:], d.Sum(sum[:0]))
	return h
}

// Log is a fenced, totally ordered log of frames.
//
// One goroutine at a time may call Append, Seal and Acquire. Room, Confirm, Trim, Oldest
// and Frames are safe for concurrent use. Frames may fail if its frames are trimmed meanwhile.
type Log interface {
	// Acquire makes the caller the writer. It returns a new epoch and the last
	// durable frame; if there is none, a frame with only the number of the group. From then on, writers of older
	// epochs are refused.
	Acquire(ctx context.Context) (epoch msg.Epoch, last Frame, err error)

	// Frames yields the durable frames from a number on, in order. After an error
	// it stops. A payload is valid until the next frame is yielded.
	Frames(from msg.FrameNumber) iter.Seq2[Frame, error]

	// Oldest returns the number of the oldest frame that is not trimmed. If there is
	// none, it returns the number of the next frame.
	Oldest() msg.FrameNumber

	// Append stores a frame and returns when it is durable. It does not keep the
	// payload.
	//
	// Errors: ErrConflict if f.Number is not the next number or f.Previous is not the
	// hash of the last frame; ErrFenced if the epoch is not the newest; ErrPoisoned if
	// a write or sync fails, and for every Append after that. ErrPoisoned counts even if ErrFull matches too.
	Append(f *Frame) error

	// Seal marks the last frame as complete, so that recovery need not write it
	// again. It does nothing if the frame is sealed already. A node calls it after a
	// second without work.
	Seal() error

	// Confirm returns nil if epoch is the newest, and ErrFenced otherwise.
	Confirm(epoch msg.Epoch) error

	// Trim allows the host to remove the frames below a number. The host removes
	// them later, or not at all if the disk fails.
	Trim(before msg.FrameNumber) error

	// Room returns nil if the log has room for new work. Otherwise it returns ErrFull
	// with the reason; the remaining room is reserved for work in progress.
	Room() error

	// Shortages returns how often the host lacked room for the log. After each
	// shortage, the caller should take checkpoints and trim the log, even if the log
	// has hardly grown.
	Shortages() uint64
}

// Checkpoint describes a stored checkpoint of one partition.
type Checkpoint struct {
	Partition msg.Partition
	Start     msg.Index       // last record that is in all slices
	End       msg.Index       // last record that is in any slice
	Frame     msg.FrameNumber // recovery reads the log from this frame on
	Bytes     int64           // of all slices; set by the host
}

// Snapshots stores checkpoints. Current and Slices must be called before the first
// Create. Create and Publish are safe for concurrent use.
type Snapshots interface {
	// Current returns the newest published checkpoint of each partition that has
	// one.
	Current() ([]Checkpoint, error)

	// Slices yields the slices of a current checkpoint in the order in which they
	// were written. A slice is valid until the next one is yielded. If a checksum does
	// not match, the error is ErrCorrupt.
	Slices(c Checkpoint) iter.Seq2[[]byte, error]

	// Create returns a writer for a new checkpoint of a partition. The checkpoint is
	// not visible until it is published. Opening the host removes checkpoints that
	// were never published.
	Create(p msg.Partition) (SnapshotWriter, error)

	// Publish makes all checkpoints of the list current in one durable step, and
	// removes those that they replace. An element with a nil Writer keeps the current
	// slices of its partition and replaces Start, End and Frame.
	Publish(list []Published) error
}

// Published is an element of the list for Snapshots.Publish.
type Published struct {
	Checkpoint Checkpoint
	Writer     SnapshotWriter // nil: keep the current slices
}

// SnapshotWriter writes the slices of one checkpoint.
type SnapshotWriter interface {
	// Write appends a slice.
	Write(slice []byte) error
	// Sync makes the slices durable. Write must not be called after it.
	Sync() error
	// Abort removes the checkpoint, unless it is published.
	Abort()
}
