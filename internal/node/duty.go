package node

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// dutyTable has one row, in the first partition of a log group: the time of the oldest pending erasure.
const dutyTable = 'x'

// duty is a store that remembers the erasures whose data may still be in files. It is safe for concurrent use.
//
// Invariants:
//
//  1. An erasure is noted before its batch is written. So the next owner finds it in the row, or in the log.
//  2. It stays pending until a purge that began after it has ended.
type duty struct {
	rows.Store
	key     string
	written msg.Time // in the row; it belongs to the caller of Publish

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
	d := &duty{Store: store, key: rows.Keys(recovered[0].ID).Table(dutyTable)}
	value, _, err := store.Get(d.key)
	if err != nil {
		return nil, fmt.Errorf("read the pending erasures: %w", err)
	}
	stored, _ := binary.Uvarint(value)
	d.written = msg.Time(stored)
	oldest := d.written
	for _, r := range recovered {
		oldest = older(oldest, r.Erased)
	}
	if oldest != 0 {
		d.state = dutyState{oldest: oldest, fresh: oldest, newest: now}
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
	s.oldest, s.fresh = older(s.oldest, erased), older(s.fresh, erased)
}

// Publish implements rows.Store.
func (d *duty) Publish(checkpoints []host.Checkpoint) error {
	oldest := d.change(func(s *dutyState) { s.durable = s.durable && s.oldest != 0 }).oldest
	if oldest != d.written {
		row := rows.Change{Key: d.key}
		if oldest != 0 {
			row.Value = binary.AppendUvarint(nil, uint64(oldest))
		}
		if err := d.Write([]rows.Change{row}); err != nil {
			return err
		}
		d.written = oldest
	}
	err := d.Store.Publish(checkpoints)
	d.change(func(s *dutyState) { s.durable = err == nil && oldest != 0 })
	return err
}

// noteErasure notes a new record with Erases.
func (g *group) noteErasure() {
	if g.duty == nil {
		g.erasedInVain.Do(func() {
			g.config.Logger.Warn("erased data stays in files of an older format: start with --memory to convert them, and run holdfast compact")
		})
		return
	}
	now := g.now()
	g.duty.change(func(s *dutyState) { s.add(now); s.newest = max(s.newest+1, now) })
}

// pendingErasure returns the age of the oldest pending erasure; 0 if there is none.
func (g *group) pendingErasure() time.Duration {
	if g.duty == nil {
		return 0
	}
	if oldest := g.duty.look().oldest; oldest != 0 {
		return max(time.Duration(g.now()-oldest), time.Millisecond) // it may be from another clock
	}
	return 0
}
