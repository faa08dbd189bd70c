package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file decides which of a consumer's messages a source gets.

type reader struct {
	link       *link
	consumer   *consumer
	source     string
	name, id   string // of the stream
	checkEvery time.Duration

	told   uint64          // the caller's position; 0: it has none
	ready  []broker.Record // their gaps are checked
	next   uint64          // the position behind ready
	after  msg.Time        // the messages from next on are not older
	stamp  msg.Time        // of a message before told, which identifies the stream; 0: unknown
	first  uint64          // of the stream, at the last check
	notice string          // for the next batch
	broken error           // follows ready

	hasSchedules bool // the stream may have some, as of the last check
	revised      bool // the caller lacks the id or the stamp
}

// OpenReader implements broker.Conn.
func (c *conn) OpenReader(ctx context.Context, source, name string, from broker.Position) (broker.Reader, error) {
	r := &reader{source: source, name: name, id: from.ID, checkEvery: c.config.CheckEvery}
	if len(from.Stamps) > 0 {
		r.stamp = msg.Time(from.Stamps[0])
		r.after = r.stamp
	}

	err := c.open(ctx, func(ctx context.Context, l *link) error {
		s, err := l.stream(ctx, name)
		if err != nil {
			return err
		}

		r.link = l
		r.next = s.first
		if len(from.Next) > 0 {
			r.told, r.next = from.Next[0], from.Next[0]
		}
		if err = r.findStamp(ctx, s); err != nil {
			return err
		}
		return r.subscribe(ctx, s)
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// subscribe makes a consumer at the position.
func (r *reader) subscribe(ctx context.Context, s stream) error {
	if err := r.judge(ctx, s); err != nil {
		return err
	}
	made, err := r.link.newConsumer(ctx, r.source, s, r.next)
	if err != nil {
		return err
	}
	r.consumer = made

	// A consumer ends with its stream, so a second check proves which stream it reads.
	return r.check(ctx)
}

// resubscribe replaces the consumer. Its messages that are not ready come again.
func (r *reader) resubscribe(ctx context.Context) error {
	r.consumer.delete()
	s, err := r.link.stream(ctx, r.name)
	if err != nil {
		return err
	}
	return r.subscribe(ctx, s)
}

// check returns an error unless the stream still has the position.
func (r *reader) check(ctx context.Context) error {
	return r.link.do(ctx, func(ctx context.Context) error {
		s, err := r.link.stream(ctx, r.name)
		if err != nil {
			return err
		}
		return r.judge(ctx, s)
	})
}

// judge is check for a stream that was just described.
func (r *reader) judge(ctx context.Context, s stream) (err error) {
	if err = r.recognize(ctx, s); err != nil {
		return err
	}
	r.first, r.hasSchedules = s.first, s.mayHaveSchedules()
	if r.next < s.first && r.hasSchedules {
		if s.isGapExplained, err = r.link.explainsGap(ctx, s, s.first-r.next); err != nil {
			return err
		}
	}
	return s.check(r.id, r.next, r.after)
}

// Read implements broker.Reader.
func (r *reader) Read(ctx context.Context, recordsMax, bytesMax int) (broker.Batch, error) {
	for len(r.ready) == 0 && r.next == r.told && !r.revised {
		if r.broken != nil {
			return broker.Batch{}, r.broken
		}
		r.broken = r.fill(ctx)
	}

	count := 0
	for ; count < min(recordsMax, len(r.ready)); count++ {
		bytesMax -= r.ready[count].Size()
		if bytesMax < 0 && count > 0 {
			break
		}
	}
	records := slices.Clone(r.ready[:count]) // the caller may keep them, but not the others

	r.ready = r.ready[count:]
	r.told = r.next
	if len(r.ready) > 0 {
		r.told = r.ready[0].Offset
	}
	if count > 0 {
		last := records[count-1].Time
		r.after = max(r.after, last)
		r.stamp = cmp.Or(r.stamp, last)
	}

	// The server deletes a schedule when it is due, so any other message makes a better stamp.
	if r.hasSchedules {
		records = slices.DeleteFunc(records, isSchedule)
	}
	if len(records) > 0 {
		r.stamp = records[len(records)-1].Time
	}

	b := broker.Batch{ID: r.id, Records: records, Next: []uint64{r.told}, Stamps: []uint64{uint64(r.stamp)}, Notice: r.notice}
	r.notice, r.revised = "", false
	return b, nil
}

// passGap moves the position from a checked gap to a sequence. A gap at the start of the stream may be from a purge.
func (r *reader) passGap(to uint64) {
	if r.next < r.first {
		r.notice = fmt.Sprintf("stream %s has replaced or purged unread messages among the sequences %d to %d: the source reads on", r.name, r.next, min(r.first, to)-1)
	}
	r.next = to
}

// fill waits for records, and looks at the stream if none come.
func (r *reader) fill(ctx context.Context) error {
	if r.consumer.mayHaveExpired() {
		if err := r.link.do(ctx, r.resubscribe); err != nil {
			return err
		}
	}

	records, err := r.consumer.receive(ctx, r.checkEvery)
	switch {
	case len(records) > 0:
		return cmp.Or(r.accept(ctx, records), err)
	case err == nil:
		return r.link.do(ctx, r.look)
	case ctx.Err() == nil && r.link.alive.Err() == nil && !errors.Is(err, errSilent):
		return cmp.Or(r.check(ctx), err) // the stream tells why its consumer has gone
	}
	return err
}

// accept makes records ready. The first gap decides for all, because a stream's first sequence only grows.
func (r *reader) accept(ctx context.Context, records []broker.Record) (err error) {
	// The stream may have been given schedules since the last check.
	if !r.hasSchedules && slices.ContainsFunc(records, isSchedule) {
		if err = r.check(ctx); err != nil {
			return err
		}
	}

	count := 0
	for ; count < len(records) && records[count].Offset == r.next; count++ {
		r.next++
	}
	if count < len(records) {
		if err = r.check(ctx); err == nil {
			count = len(records)
			r.passGap(records[count-1].Offset + 1)
		}
	}
	r.ready = records[:count]
	return err
}

// look checks the position of an idle reader, and moves it behind deleted messages at the end of the stream.
func (r *reader) look(ctx context.Context) error {
	asked := msg.TimeOf(time.Now())
	s, err := r.link.stream(ctx, r.name)
	if err != nil || r.consumer.hasMessages() { // these may be the ones that the stream has just dropped
		return err
	}

	if r.next == s.end {
		r.after = asked
	}
	err = r.judge(ctx, s)
	if err != nil || r.next == s.end {
		return err
	}

	if coming, err := r.link.firstFrom(ctx, r.name, r.next); err != nil || coming != nil || r.consumer.hasMessages() {
		return err
	}

	// Check the position again, because a purge may have deleted the messages meanwhile.
	if err = r.check(ctx); err == nil {
		r.passGap(s.end)
		r.consumer.least = s.end
	}
	return err
}

// Close implements broker.Reader.
func (r *reader) Close() {
	r.consumer.delete()
	r.link.close()
}
