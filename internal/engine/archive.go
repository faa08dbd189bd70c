package engine

import (
	"math"

	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/archive"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// runArchive moves ended runs of workflows out of memory until their retention is over.
// While the node holds more than it may, each partition archives its oldest ones. A run
// returns into memory when a command looks for it; lists and checkpoints read it in the
// archive.
//
// Invariants:
//
//  1. A run is in memory or in the archive, never in both.
//  2. Each ended run in memory counts as held, with its bytes, once.
//  3. Nothing of this is recorded: the place of a run is not part of the durable state.
type runArchive struct {
	*archive.Table
	ended fifo.Queue[*instance] // ended runs in memory, oldest first
}

// archiveBatch bounds the runs that one command archives. A command ends fewer.
const archiveBatch = 4

// runBytes is the number of bytes that an ended run needs beside its values: for the
// instance, the header, the timer, and their places in tables.
const runBytes = 1100

func newRunArchive(store archive.Store) runArchive { return runArchive{Table: archive.New(store)} }

// count adds an ended run to those that may be archived, and counts its bytes.
func (a *runArchive) count(i *instance) {
	w := i.workflow()
	if !a.Enabled() || w == nil || !w.Status.Ended() || w.Tombstone || i.owned.held > 0 || i.owesMessages() {
		return
	}
	bytes := runBytes + len(i.ref.Key) + len(w.Output.Body) + w.Err.Size() + w.ProgressBytes()
	for _, f := range i.fields {
		bytes += f.Bytes
	}
	i.owned.held = bytes
	a.AddRunBytes(bytes)
	a.ended.Push(i)
}

// uncount subtracts the bytes of a run that is archived, deleted, or begins again.
func (a *runArchive) uncount(i *instance) {
	if i.owned != nil && i.owned.held > 0 {
		a.AddRunBytes(-i.owned.held)
		i.owned.held = 0
	}
}

// archiveRuns archives the oldest ended runs while the node holds too much.
func (p *Partition) archiveRuns() {
	ended := &p.archive.ended
	for range min(archiveBatch, ended.Len()) {
		i := *ended.At(0)
		switch gone := i.owned == nil || i.owned.held == 0 || p.instances.byRef[i.ref] != i; {
		case gone:
			ended.Pop()
		case !p.archive.AddRunBytes(0):
			return
		default:
			if ended.Pop(); !p.archiveRun(i) {
				ended.Push(i) // it is in use, or there is no room: try again later
			}
		}
	}
}

// archiveRun moves a run to the archive. It reports false if the run has to stay in memory.
func (p *Partition) archiveRun(i *instance) bool {
	o := i.owned
	if i.kind == nil || i.exists || i.live != nil || o.asleep || o.inbox.Len()+o.tasks.Len()+o.reminders.Len() > 0 || i.hasTickets() || p.locks.Has(i.ref) {
		return false
	}
	rest := partial{}
	if len(i.fields) > 0 {
		rest.view = i.wholeView()
	}
	encoded, _ := rest.save(saveInstance(nil, i, p.locks), math.MaxInt)
	w := o.workflow
	entry := archive.Run{Ref: i.ref, Due: i.retainedUntil(&p.config.Limits), Status: w.Status,
		Bytes: uint32(i.bytes()), StartedAt: w.StartedAt, EndedAt: w.EndedAt, Cause: scan.RunCause(i.ref, w)}
	if !p.archive.Put(entry, encoded) {
		return false
	}
	p.archive.uncount(i)
	p.timers.Disarm(o.ttl)
	p.instances.remove(i)
	return true
}

// restoreRun moves a run from the archive back into memory. It returns nil if there is
// none.
func (p *Partition) restoreRun(ref msg.Ref) *instance {
	encoded := p.archive.Remove(ref)
	if encoded == nil {
		return nil
	}
	p.instances.loaded = nil // the last instance of the checkpoint is whole
	if err := p.Load(encoded); err != nil {
		invariant.Check(false, "archived run %s: %v", ref, err)
	}
	i := p.instances.loaded
	p.instances.loaded = nil
	if p.archive.count(i); p.now > 0 { // otherwise Recover arms it
		p.armTTL(i)
	}
	return i
}

// restoreDue restores runs whose retention is over, so that their timers delete them.
func (p *Partition) restoreDue() {
	for range tickBatch {
		ref, ok := p.archive.Due(p.now)
		if !ok {
			return
		}
		p.restoreRun(ref)
	}
}
