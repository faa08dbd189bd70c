package recovery

import (
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Publisher writes the batches of a log group to its store, publishes them, and trims the log. One goroutine at a
// time may call its methods, but Room and WatchRoom are safe for concurrent use.
//
// Invariants:
//
//  1. A publication has the checkpoint of each partition's last batch, and no batch is written during it.
//  2. It follows a round, in which each partition makes a batch. So no partition keeps old frames in the log.
//  3. The log is trimmed only up to the frames of a publication that has succeeded.
type Publisher struct {
	PublisherConfig
	log         host.Log // of Host, which each request and each step asks
	identity    host.Identity
	checkpoints []host.Checkpoint // by the place of a partition in its log group

	round, next round
	awaited     int // batches of the round

	logBytes int64
	marks    []logMark // oldest first

	shortages atomic.Uint64 // host.Log.Shortages at the last request for room
}

// PublisherConfig configures a Publisher.
type PublisherConfig struct {
	Host      host.Host
	Store     rows.Store
	Loops     int
	KeepBytes int64                              // of the log, while the disk has room; the last changes of entities are read there
	Send      func(loop int, in partition.Input) // gets the results
	Published func(err error)                    // is called after each publication; may be nil
	Logger    *slog.Logger
}

// round has the requests that one publication serves. The zero value is none.
type round struct {
	reasons partition.Reason
	flushes []int // loops that wait
	waiters []func(error)
}

// logMark is the first frame that a publication needs, with the size of the log until then.
type logMark struct {
	frame msg.FrameNumber
	bytes int64
}

// NewPublisher returns the Publisher of recovered partitions.
func NewPublisher(c PublisherConfig, recovered []partition.Recovered) *Publisher {
	p := &Publisher{PublisherConfig: c, log: c.Host.Log(), identity: c.Host.Identity()}
	for _, r := range recovered {
		p.checkpoints = append(p.checkpoints, r.Checkpoint)
	}
	p.marks = []logMark{{p.firstFrame(), -c.KeepBytes}} // the log of a process that has crashed goes with the first publication
	return p
}

func (p *Publisher) firstFrame() msg.FrameNumber {
	first := p.checkpoints[0].Frame
	for _, c := range p.checkpoints {
		first = min(first, c.Frame)
	}
	return first
}

// Room returns the result of host.Log.Room, and then calls WatchRoom.
func (p *Publisher) Room() error {
	err := p.log.Room()
	p.WatchRoom()
	return err
}

// WatchRoom asks for a publication if the disk was full since the last call, so that the log can be trimmed. Each loop
// calls it after a step, because timers and activities make the log grow without a call of Room.
func (p *Publisher) WatchRoom() {
	now, before := p.log.Shortages(), p.shortages.Load()
	if now == before || !p.shortages.CompareAndSwap(before, now) {
		return
	}
	for loop := range p.Loops {
		p.Send(loop, partition.Input{Kind: partition.InputSweep})
	}
}

// Write writes a batch and sends the result to its loop. After the last batch of a round, it publishes.
func (p *Publisher) Write(loop int, b partition.Batch) {
	err := b.Write(p.Store, p.Store.Write)
	p.Send(loop, partition.Input{Kind: partition.InputWritten, Partition: b.Checkpoint.Partition, Err: err})
	if err != nil {
		p.awaited = -1 // the loop fails, and the store may have a part of the batch
		return
	}

	p.checkpoints[int(b.Checkpoint.Partition)/max(p.identity.Groups, 1)] = b.Checkpoint
	p.logBytes += b.LogBytes
	if invariant.Mutated(invariant.ApplyPastHole) {
		_ = p.log.Trim(b.Checkpoint.Frame) // a failure only hides the planted bug
	}
	if !b.Asked {
		return
	}
	p.awaited--
	if p.awaited == 0 {
		p.publish()
	}
}

// Request begins a round for a loop. If one is in progress, another follows it.
func (p *Publisher) Request(loop int, why partition.Reason) {
	if why&partition.ReasonRoom != 0 { // the publication itself may need the room of the kept log
		p.marks = p.marks[len(p.marks)-1:]
		p.trimLog()
	}
	if p.round.reasons != 0 && why == partition.ReasonGrowth {
		return
	}

	p.next.reasons |= why
	if why&partition.ReasonFlush != 0 {
		p.next.flushes = append(p.next.flushes, loop)
	}
	if p.round.reasons == 0 {
		p.beginRound()
	}
}

// Await is Request for a caller that is no loop. It calls done with the result of a round that begins after
// the call.
func (p *Publisher) Await(why partition.Reason, done func(error)) {
	p.next.reasons |= why
	p.next.waiters = append(p.next.waiters, done)
	if p.round.reasons == 0 {
		p.beginRound()
	}
}

func (p *Publisher) beginRound() {
	p.round, p.next = p.next, round{}
	if p.round.reasons == 0 || p.awaited < 0 {
		return
	}

	p.awaited = len(p.checkpoints)
	crowded := p.round.reasons&partition.ReasonRoom != 0 && p.log.Room() != nil
	for loop := range p.Loops {
		p.Send(loop, partition.Input{Kind: partition.InputBatches, Command: msg.Command{Short: crowded}})
	}
}

func (p *Publisher) publish() {
	err := p.Store.Publish(p.checkpoints)
	if err == nil || invariant.Mutated(invariant.TrimUnpublished) {
		p.trim()
	} else if !errors.Is(err, fs.ErrClosed) { // after a hand-over, the next owner reads the log instead
		p.Logger.Error("the state was not published: it is repeated when the log has grown", "error", err)
	}
	if p.Published != nil {
		p.Published(err)
	}
	for _, done := range p.round.waiters {
		done(err)
	}
	for _, loop := range p.round.flushes {
		p.Send(loop, partition.Input{Kind: partition.InputPublished, Err: err})
	}
	p.beginRound()
}

// trim trims the log after a publication: all that it can for a stop or a full disk, and otherwise all but KeepBytes.
func (p *Publisher) trim() {
	p.marks = append(p.marks, logMark{p.firstFrame(), p.logBytes})
	for len(p.marks) > 1 && (p.round.reasons != partition.ReasonGrowth || p.logBytes-p.marks[1].bytes >= p.KeepBytes) {
		p.marks = p.marks[1:]
	}
	p.trimLog()
}

// trimLog trims the log up to the oldest mark.
func (p *Publisher) trimLog() {
	if invariant.Mutated(invariant.SkipTrim) {
		return
	}
	if err := p.Host.Log().Trim(p.marks[0].frame); err != nil {
		p.Logger.Warn("the log was not trimmed: it is repeated after the next publication", "before", p.marks[0].frame, "error", err)
	}
}
