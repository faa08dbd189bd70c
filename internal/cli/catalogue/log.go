package catalogue

import (
	"fmt"
	"hash/crc32"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/byzantine"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/lab"
	"github.com/holdfast-io/holdfast/replica/raft"
	"github.com/holdfast-io/holdfast/replica/sim"
	"github.com/holdfast-io/holdfast/replica/vr"
)

// snapshotEntries is small, so that a short run has snapshots.
const snapshotEntries = 4

// applied is the last entry of a log, with a checksum of all.
type applied struct {
	Index uint64
	Text  string
	Sum   uint32
}

type proposer interface{ Propose([]byte) bool }

// reader applies a log.
type reader struct {
	context *replica.Context
	log     proposer
	deliver func(applied)
	state   applied
}

func (r *reader) apply(index uint64, data []byte) {
	r.state = applied{index, string(data), crc32.Update(r.state.Sum, crc32.IEEETable, data)}
	r.deliver(r.state)
}

func (r *reader) snapshot() []byte {
	state, err := codec.Encode(r.state)
	r.context.Check(err == nil, "cannot write a snapshot: %v", err)
	return state
}

func (r *reader) restore(state []byte) {
	err := codec.Decode(state, &r.state)
	r.context.Check(err == nil, "cannot read a snapshot: %v", err)
	r.deliver(r.state)
}

func (r *reader) propose(text string) {
	if !r.log.Propose([]byte(text)) {
		r.context.Note("the log refuses %s", text)
	}
}

func newRaft(r *reader) proposer {
	return raft.New(r.context, raft.Config{Apply: r.apply, Snapshot: r.snapshot, Restore: r.restore, SnapshotEntries: snapshotEntries})
}

func newViewstamped(r *reader) proposer {
	return vr.New(r.context, vr.Config{Apply: r.apply, Snapshot: r.snapshot, Restore: r.restore, SnapshotEntries: snapshotEntries})
}

func (r *reader) byzantineConfig() byzantine.Config {
	keys := byzantine.SimulatedKeys(r.context.Self())
	return byzantine.Config{Keys: keys, Apply: r.apply, Snapshot: r.snapshot, Restore: r.restore, CheckpointSlots: snapshotEntries}
}

func newByzantine(r *reader) proposer { return byzantine.NewLog(r.context, r.byzantineConfig()) }

func newTrusted(r *reader) proposer {
	config := r.byzantineConfig()
	return byzantine.NewTrusted(r.context, byzantine.NewStoredCounter(r.context.In("counter"), config.Keys), config)
}

func logLab(build func(*reader) proposer) *lab.Lab[string, applied] {
	x := newLab(replica.NewSystem(func(c *replica.Context, deliver func(applied)) *reader {
		r := &reader{context: c, deliver: deliver}
		r.log = build(r)
		return r
	}, (*reader).propose), checkLog)
	x.Ask(1, "hello")
	x.Calm, x.Prepare = 4*storm, func(w *sim.World[string, applied]) {
		askOften(w)
		for i := range w.History().Up {
			w.After(4*storm, func() { w.Ask(replica.ID(i+1), "end") })
		}
	}
	return x
}

func checkLog(h replica.History[applied]) error {
	log := map[uint64]applied{}
	for i, entries := range h.Delivered {
		for _, e := range entries {
			if other, ok := log[e.Index]; ok && other != e {
				return fmt.Errorf("n%d applies %+v, but the log has %+v", i+1, e, other)
			}
			log[e.Index] = e
		}
	}
	for _, i := range settled(h) {
		if e := last(h.Delivered[i]); e.Text != "end" {
			return fmt.Errorf("n%d is stuck at %+v", i+1, e)
		}
	}
	return nil
}
