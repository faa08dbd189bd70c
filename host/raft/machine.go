package raft

import (
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// machine applies the log to the copy. It runs on the goroutine of the node. It is not a pure
// component: it acts on committed entries at once, because no crash can take them back.
type machine struct {
	replica  *Replica
	context  *replica.Context
	log      *raft.Log
	state    state
	proposed []func(error) // of this node's entries in the current term, oldest first
	detached bool          // applyRest has run
}

func (r *Replica) newMachine(c *replica.Context, _ func(struct{})) *machine {
	m := &machine{replica: r, context: c}
	m.state = r.label.first
	m.log = raft.New(c.In("log"), raft.Config{
		Apply: m.apply, Snapshot: m.snapshot, Restore: m.restore, Accept: m.accept, Changed: m.changed,
		Join: !r.peers.areFirst(), Initial: r.label.first.data(), Addresses: r.peers, Heartbeat: r.config.Heartbeat, SnapshotBytes: r.config.snapshotBytes,
	})
	return m
}

// must stops the replica at an error. The step ends there, so it writes and sends nothing.
func (m *machine) must(err error) {
	if err != nil {
		m.replica.end(err)
		m.context.Check(false, "%v", err)
	}
}

// deposed returns an error unless the replica still leads as it did in a view.
func (m *machine) deposed(v *view) error {
	if v.context.Err() != nil || m.log.Leader() != m.context.Self() {
		m.changed(m.log.Status()) // callers that get the error find the view ended
		return errDeposed
	}
	return nil
}

// propose calls done with the result of an entry, unless the view ends first. A leader's entries
// are neither lost nor repeated within its term, so results come in the order of proposals.
func (m *machine) propose(v *view, entry []byte, done func(error)) {
	if m.deposed(v) != nil || !m.log.Propose(entry) {
		done(errDeposed)
		return
	}
	m.proposed = append(m.proposed, done)
}

func (m *machine) apply(_ uint64, entry []byte) {
	m.replica.behind.Store(false) // a refused snapshot was not needed, and may not be offered again
	var result error
	switch {
	case m.detached:
	case entry[0] == entryAcquire:
		m.acquire(entry[1:])
	case readerOf(entry) > 0 && len(entry) == 1:
		m.must(m.replica.copy.raise(m.replica.context, readerOf(entry)))
	case readerOf(entry) > 0:
		result = m.append(entry[1:], readerOf(entry))
	default:
		m.must(fmt.Errorf("%w: the log has an entry of kind %d: run the leader's version", host.ErrIncompatible, entry[0]))
	}
	if len(m.proposed) > 0 && m.log.Leader() == m.context.Self() {
		m.proposed[0](result)
		m.proposed = m.proposed[1:]
	}
}

func (m *machine) acquire(encoded []byte) {
	leader, err := decodeState(encoded)
	m.must(err)
	if !m.state.sameData(leader) {
		m.must(fmt.Errorf("%w: this replica has %v, the leader %v: begin all replicas with the same data and --partitions",
			host.ErrIncompatible, m.state, leader))
	}
	m.state.Epoch++
}

func (m *machine) append(encoded []byte, reader int) error {
	f, err := decodeFrame(encoded)
	m.must(err)
	if err := m.state.check(&f); err != nil {
		return err
	}
	m.state.Last, m.state.Hash = f.Number, f.Hash()
	m.must(m.replica.copy.add(f, m.state.Hash, reader))
	return nil
}

// applyRest adds the frames of all stored entries to the copy. If the copy is ahead of the log,
// they may belong to a deposed leader; it then keeps its own.
func (m *machine) applyRest() error {
	c := m.replica.copy
	m.detached = true
	for _, entry := range m.log.Unapplied() {
		f, err := decodeFrame(entry[1:])
		end := c.state()
		if end.Epoch = max(end.Epoch, f.Epoch); readerOf(entry) > 0 && err == nil && end.check(&f) == nil {
			m.must(c.add(f, f.Hash(), readerOf(entry)))
		}
	}
	return c.flush()
}

func (m *machine) snapshot() []byte {
	m.must(m.replica.copy.flush())
	data, _ := m.replica.copy.current()
	return trailer{Reader: uint8(host.ReaderOf(data)), Upgraded: true}.append(m.state.append(nil))
}

// accept reports whether the copy has the frames of a snapshot. If not, the replica fetches them.
func (m *machine) accept(_ replica.ID, encoded []byte) bool {
	offered, err := decodeState(encoded)
	m.must(err)
	behind := m.replica.copy.state().Last < offered.Last
	m.replica.behind.Store(behind)
	if !behind {
		m.must(m.replica.copy.flush())
		m.raiseForSnapshot(int(trailerOf(encoded).Reader))
	}
	return !behind
}

// raiseForSnapshot gives the copy the reader of a snapshot, before the log stores that snapshot.
func (m *machine) raiseForSnapshot(reader int) {
	if reader > m.replica.config.knows {
		m.must(fmt.Errorf("%w: the replicas have format %d, which this one does not know: upgrade its Holdfast", host.ErrIncompatible, reader))
	}
	m.must(m.replica.copy.raise(m.replica.context, reader))
}

func (m *machine) restore(encoded []byte) {
	var err error
	m.state, err = decodeState(encoded)
	m.must(err)
	if own := m.replica.copy.state(); own.Partitions != m.state.Partitions || own.Last <= m.state.Last && !own.sameData(m.state) {
		m.must(differs(own, m.state))
	}
}

// differs returns the error for a copy that does not belong to the log.
func differs(copied, logged state) error {
	return fmt.Errorf("%w: the copy has %v, the replicas have %v: %s", host.ErrIncompatible, copied, logged, replaceIt)
}

func (m *machine) changed(s raft.Status) {
	if m.replica.setView(s) {
		m.proposed = nil
	}
	if s.Role == raft.Removed && !m.replica.alone() {
		m.replica.leave()
	}
}
