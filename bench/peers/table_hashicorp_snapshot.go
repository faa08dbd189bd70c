//go:build linux

package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"log"
	"maps"

	"github.com/hashicorp/raft"
)

// The default interval of Holdfast's snapshots; see SnapshotEntries in package replica/raft.
const (
	intervalEntries = 1 << 16
	intervalBytes   = 16 << 20
)

// hashicorpInterval applies Holdfast's rule to the peer, whose own rule knows no sizes.
type hashicorpInterval struct {
	entries, bytes int // since the last snapshot fell due
	stateBytes     int // of the last snapshot
	due            chan struct{}
}

// count counts an applied entry. A peer that falls behind with its snapshots may skip some.
func (i *hashicorpInterval) count(bytes int) {
	i.entries++
	i.bytes += bytes
	stretch := max(i.stateBytes/intervalBytes, 1)
	if i.entries < stretch*intervalEntries && i.bytes < stretch*intervalBytes {
		return
	}

	i.entries, i.bytes = 0, 0
	select {
	case i.due <- struct{}{}:
	default:
	}
}

// takeSnapshots runs until the process ends. The library writes each snapshot beside its other work.
func (r *hashicorpReplica) takeSnapshots() {
	for range r.interval.due {
		if err := r.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			log.Fatal("take a snapshot: ", err)
		}
	}
}

// Snapshot implements raft.FSM. Values never change, so the snapshot shares them.
func (r *hashicorpReplica) Snapshot() (raft.FSMSnapshot, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, value := range r.table {
		r.interval.stateBytes = len(r.table) * (len(key) + len(value)) // all values have one size
		break
	}
	return hashicorpSnapshot(maps.Clone(r.table)), nil
}

// Restore implements raft.FSM.
func (r *hashicorpReplica) Restore(from io.ReadCloser) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.table = table{}
	for reader := bufio.NewReader(from); ; {
		var head [3]byte
		if _, err := io.ReadFull(reader, head[:]); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		keyBytes := int(head[0])
		pair := make([]byte, keyBytes+int(binary.BigEndian.Uint16(head[1:])))
		if _, err := io.ReadFull(reader, pair); err != nil {
			return err
		}
		r.table[string(pair[:keyBytes])] = pair[keyBytes:]
	}
}

// hashicorpSnapshot is stored as the lengths of each key and value, followed by their bytes.
type hashicorpSnapshot table

// Persist implements raft.FSMSnapshot. The library closes or cancels the sink.
func (s hashicorpSnapshot) Persist(sink raft.SnapshotSink) error { return s.write(sink) }

func (s hashicorpSnapshot) write(to io.Writer) error {
	buffer := bufio.NewWriterSize(to, 1<<20)
	for key, value := range s {
		head := binary.BigEndian.AppendUint16(append(buffer.AvailableBuffer(), byte(len(key))), uint16(len(value)))
		_, _ = buffer.Write(append(head, key...)) // Flush returns the first error
		_, _ = buffer.Write(value)
	}
	return buffer.Flush()
}

// Release implements raft.FSMSnapshot.
func (hashicorpSnapshot) Release() {}
