package live

import (
	"container/heap"
	"errors"
	"fmt"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
	"github.com/holdfast-io/holdfast/replica/internal/shared"
	"github.com/holdfast-io/holdfast/replica/recording"
)

// inputsMax bounds the waiting requests, the waiting messages, and each of them in a batch. So
// many steps take a few milliseconds.
const inputsMax = 4096

// loop steps a node and performs its effects.
type loop struct {
	network
	busy      atomic.Bool   // a goroutine runs a batch, and owns the node
	wake      signal        // for run
	timer     *time.Timer   // for run
	wakeAt    time.Duration // of timer; not after the next alarm
	node      *replica.Node
	disk      *disk
	recording *recording.Writer // or nil
	requests  chan any
	deliver   func(any)
	started   time.Time
	now       time.Duration // of the last step
	alarms    alarms
	buffer    []byte       // for encoding a message
	split     shared.Split // of that message
	warnings  map[string]uint64

	steps, syncs, dropped atomic.Uint64
}

// run runs the batches that no receiver runs.
func (l *loop) run() {
	for l.drive(); l.ctx.Err() == nil; l.drive() {
		select {
		case <-l.wake:
		case <-l.timer.C:
		case <-l.ctx.Done():
		}
	}
}

// notify makes sure that a batch takes the waiting inputs.
func (l *loop) notify() {
	if !l.busy.Load() {
		l.wake.raise()
	}
}

// drive runs a batch in the caller's goroutine, unless one is running. It leaves further work to run.
// It reports whether the batch has synced, after which peers usually answer.
func (l *loop) drive() (synced bool) {
	if l.busy.Swap(true) {
		return false
	}
	synced = l.batch()
	next, unsynced := l.alarms.next(), l.needsSync()
	if now := time.Since(l.started); next < l.wakeAt || l.wakeAt <= now {
		l.wakeAt = next
		l.timer.Reset(next - now)
	}
	wakeAt := l.wakeAt
	l.busy.Store(false) // before the look at the inputs and the clock, whose wake-ups it has hidden
	if unsynced || len(l.inbox)+len(l.requests) > 0 || wakeAt <= time.Since(l.started) {
		l.wake.raise()
	}
	return synced
}

// batch steps through the waiting inputs and the timers that are due, and syncs once.
func (l *loop) batch() (synced bool) {
	for i := len(l.inbox); i > 0; i-- {
		l.arrive(<-l.inbox)
	}
	for i := len(l.requests); i > 0; i-- {
		l.serve(<-l.requests)
		if l.disk.pendingBytes() > frameBytesMax {
			break
		}
	}
	l.now = time.Since(l.started)
	for i, now := l.alarms.Len(), l.now; i > 0 && l.alarms.next() <= now; i-- {
		l.step(replica.Input{Kind: replica.Fire, Path: heap.Pop(&l.alarms).(*alarm).path})
	}
	l.flushRecording()
	l.flush()
	if !l.needsSync() || l.ctx.Err() != nil {
		return false
	}
	if err := l.disk.sync(); err != nil {
		l.stop(fmt.Errorf("write the log of %v: %w", l.config.Self, err))
	}
	l.syncs.Add(1)
	l.step(replica.Input{Kind: replica.Synced})
	l.collectAfter(l.disk.released)
	l.flushRecording()
	l.flush()
	return true
}

func (l *loop) needsSync() bool { return l.node.Unsynced() || l.disk.hasSummaries() }

func (l *loop) arrive(a arrival) {
	a.release()
	l.step(replica.Input{Kind: replica.Receive, From: a.from.id, Cause: a.cause, Path: a.path, Body: a.body})
}

// step runs one input, unless the node has stopped.
func (l *loop) step(in replica.Input) {
	if l.ctx.Err() != nil {
		return
	}
	l.now = time.Since(l.started)
	in.At = l.now
	e, bug := l.node.Step(in)
	l.steps.Add(1)
	if l.recording != nil {
		l.recording.Add(e)
	}
	if bug != nil {
		l.stop(bug)
		return
	}
	l.perform(e)
	l.report(e)
}

func (l *loop) perform(e *replica.Effects) {
	l.disk.write(e.Writes)
	for _, r := range e.Reaches {
		if l.isListedClient(r.ID) {
			l.joined.Store(r.ID, true)
		}
		if err := l.reach(r.ID, r.Address); err != nil {
			l.warn("address refused", "peer", r.ID, "error", err)
		}
	}
	for _, m := range e.Sends {
		if err := l.send(m); err != nil {
			l.stop(&replica.Bug{Node: l.config.Self, Path: m.Path, Text: err.Error(), Input: e.Input})
			return
		}
	}
	for _, a := range e.Alarms {
		l.alarms.change(a, l.now)
	}
	for _, out := range e.Delivers {
		l.deliver(out)
	}
}

func (l *loop) send(m replica.Message) (err error) {
	l.split.Value = m.Value
	defer l.split.Reset()
	if l.buffer, err = codec.Append(reuse(l.buffer), &l.split); err != nil {
		return err
	}

	encoded := message{forComponent, m.Cause, m.Path, l.buffer, l.split.Cuts}
	if size := encoded.bodyBytes(); size > MessageBytesMax {
		return fmt.Errorf("a message has %d bytes, want at most %d: use package transfer", size, MessageBytesMax)
	}
	if p := l.peers()[m.To]; p == nil || !p.send(encoded) {
		l.lost.Add(1)
	}
	return nil
}

func (l *loop) report(e *replica.Effects) {
	if e.Dropped != nil {
		if l.dropped.Add(1); !errors.Is(e.Dropped, replica.ErrNoLink) {
			l.warn("message dropped", "peer", e.Input.From, "path", e.Input.Path, "error", e.Dropped)
		}
	}
	for _, w := range e.Warnings {
		l.config.Logger.Warn("node needs attention", "path", w.Path, "reason", w.Text)
	}
	for _, a := range e.Accusations {
		l.warn("peer accused", "peer", a.Accused, "path", a.Path, "reason", a.Why)
	}
}

// warn logs a warning when its count has doubled, so that a peer cannot flood the log.
func (l *loop) warn(text string, attributes ...any) {
	if l.warnings == nil {
		l.warnings = map[string]uint64{}
	}
	if l.warnings[text]++; bits.OnesCount64(l.warnings[text]) == 1 {
		l.config.Logger.Warn(text, append(attributes, "count", l.warnings[text])...)
	}
}

func (l *loop) flushRecording() {
	if l.recording == nil {
		return
	}
	if err := l.recording.Flush(); err != nil {
		l.warn("recording ended", "error", err)
		l.recording = nil
	}
}
