package node

import (
	"cmp"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
)

// duty is a store that remembers the erasures whose data may still be in files. It is safe for concurrent use.
//
// Invariants:
//
//  1. An erasure is noted before its batch is written. So the next owner finds it in the row, or in the log.
//  2. It stays pending until a purge that began after it has ended.
type duty struct {
	rows.Store
	first   msg.Partition
	written recovery.Duty // in the row; it belongs to the caller of Publish

	mu    sync.Mutex
	state dutyState
}

// dutyState has times, of which 0 is none.
type dutyState struct {
	oldest  msg.Time // pending erasure; a purge on request counts as one
	fresh   msg.Time // oldest erasure since began
	newest  msg.Time // erasure in this log group
	began   msg.Time // the last purge
	durable bool     // the published rows have an erasure
}

// openDuty reads the duty that earlier owners have left.
func openDuty(store rows.Store, recovered []partition.Recovered, now msg.Time) (*duty, error) {
	row, err := recovery.ReadDuty(store, recovered[0].ID)
	if err != nil {
		return nil, err
	}
	d := &duty{Store: store, first: recovered[0].ID, written: row, state: dutyState{began: row.Began}}
	if row.Oldest != 0 {
		d.state.add(row.Oldest)
		d.state.newest = row.Newest
	}
	for _, r := range recovered {
		if r.Erased != 0 {
			d.state.add(r.Erased)
			d.state.newest = max(row.Newest, now)
		}
	}
	return d, nil
}

// older returns the older of two times, of which 0 is none.
func older(a, b msg.Time) msg.Time { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// change changes the state, and returns the result.
func (d *duty) change(change func(*dutyState)) dutyState {
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.state)
	return d.state
}

func (d *duty) look() dutyState { return d.change(func(*dutyState) {}) }

func (s *dutyState) add(erased msg.Time) {
	s.oldest = older(s.oldest, erased)
	s.fresh = older(s.fresh, erased)
}

// Publish implements rows.Store.
func (d *duty) Publish(checkpoints []host.Checkpoint) error {
	state := d.change(func(s *dutyState) { s.durable = s.durable && s.oldest != 0 })
	row := recovery.Duty{Oldest: state.oldest, Newest: state.newest, Began: state.began}
	if row != d.written {
		if err := row.Write(d.Store, d.first); err != nil {
			return err
		}
		d.written = row
	}
	err := d.Store.Publish(checkpoints)
	d.change(func(s *dutyState) { s.durable = err == nil && row.Oldest != 0 })
	return err
}

// noteErasure notes a new record with Erases.
func (g *group) noteErasure() {
	now := g.now()
	g.duty.change(func(s *dutyState) { s.add(now); s.newest = max(s.newest+1, now) })
}

// noteOldKey treats the records of an earlier key, or of none, as erased data. The log shows them to each next owner
// until a publication has let it be trimmed, and that publication stores the duty.
func (g *group) noteOldKey() {
	isOld, err := recovery.HasOldKey(g.config.Host.Log(), g.config.Program.Describe().Keys)
	if err != nil { // The recovery has not needed that frame, so the start goes on.
		g.config.Logger.Warn("the key of the oldest record is not known, so a compaction follows", "error", err)
	}
	if isOld || err != nil {
		g.duty.change(func(s *dutyState) { s.add(g.now()) })
	}
}

// pendingErasure returns the age of the oldest pending erasure; 0 if there is none.
func (g *group) pendingErasure() time.Duration {
	if oldest := g.duty.look().oldest; oldest != 0 {
		return max(time.Duration(g.now()-oldest), time.Millisecond) // it may be from another clock
	}
	return 0
}
