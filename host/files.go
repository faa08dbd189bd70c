package host

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// FileID names a file of a log group. Copies of a file have the same name.
type FileID struct {
	Epoch  msg.Epoch // of the writer that has made it
	Random [16]byte
}

// String returns the name for messages and directories.
func (id FileID) String() string { return fmt.Sprintf("%d-%x", id.Epoch, id.Random) }

// File describes a complete file.
type File struct {
	ID     FileID
	Slices int
	Bytes  int64 // of all slices
}

// Manifest is the state of all partitions of a log group at one moment: files, and the places in the
// log at which their state ends. The zero value is no manifest.
type Manifest struct {
	Bytes       []byte       // says how the files belong together; never empty, and not interpreted by a host
	Files       []File       // may be empty
	Checkpoints []Checkpoint // one for each partition, in order; Start equals End, and Bytes is 0
}

// IsZero reports whether there is no manifest.
func (m *Manifest) IsZero() bool { return len(m.Bytes) == 0 }

// Files stores state that need not fit into memory, in place of Snapshots. A file is a list of slices,
// and never changes once it is synced. All methods are safe for concurrent use.
//
// A provider keeps these rules:
//
//   - After a crash, the manifest is the last published one or the one that was being published, and
//     all its files are whole.
//   - A file is deleted only while neither the current manifest nor a hold names it, and only after Remove,
//     or when its writer is gone: at the next opening of the host, or the next Log.Acquire.
//   - The first manifest deletes the checkpoints of Snapshots. From then on, Snapshots.Current returns
//     ErrIncompatible.
type Files interface {
	// Create returns the writer of a new file. Each slice has at least one byte. Abort deletes the file,
	// unless it is synced.
	Create(id FileID) (SnapshotWriter, error)

	// Read returns count slices of a synced file, from the one with the number first on; the numbers
	// begin at 0. The caller may keep them. The error names the file. It is ErrCorrupt if a slice
	// is missing or differs from the written one, and ErrFenced if a newer owner has deleted the file.
	Read(id FileID, first, count int) ([][]byte, error)

	// Remove allows the host to delete a file. It does not wait, and ignores an unknown file.
	Remove(id FileID)

	// Manifest returns the current manifest.
	Manifest() (Manifest, error)

	// Publish makes a manifest current in one durable step. Its files must be synced, and the reader
	// of the data at least 3; see Raise. The error is ErrFenced if the epoch is not the newest. After
	// another error either manifest may be current, so the host keeps the files of both.
	Publish(m Manifest) error

	// Hold returns the current manifest, and keeps its files until release is called, for a copy.
	// A host that lacks room may end a hold: Read then returns ErrTrimmed.
	Hold() (m Manifest, release func(), err error)
}

// FilesOf returns the files of a host with the method
//
//	Files() Files
//
// and nil for another host, whose partitions stay in memory and take checkpoints. It is not a part of
// Capabilities: a wrapper that watches Snapshots would pass it on without knowing it.
func FilesOf(h Host) Files {
	if with, ok := h.(interface{ Files() Files }); ok {
		return with.Files()
	}
	return nil
}
