package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file has the activity that reads a batch.

// reader is the reader of a source between two batches.
type reader struct {
	broker.Reader
	from string
	at   broker.Position
}

// Perform implements program.Program. The source repeats a failed read, so that it can show the problem.
func (p *Program) Perform(ctx context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	o := &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt}
	var r search
	if err := codec.Decode("Read", t.Task.Input.Body, &r); err != nil {
		o.Fault = err.Error()
		return o
	}

	switch err := p.readOrSearch(ctx, t.Target.Key, &r); {
	case err != nil && ctx.Err() != nil: // the server stops, or the read is not needed
		o.Err = msg.Errorf(msg.CodeUnavailable, "the read was interrupted")
		o.Retryable = true
		return o
	case err != nil:
		r.Batch = broker.Batch{}
		r.Problem = strings.ToValidUTF8("read "+r.From+": "+reason(err), "?")
		r.Lost = errors.Is(err, broker.ErrPositionLost) || errors.Is(err, errTooLarge)
		if r.Lost {
			r.Problem += "; continue with holdfast source seek " + t.Target.Key
		}
	}
	o.Output = payload(&r)
	return o
}

func (p *Program) readOrSearch(ctx context.Context, source string, s *search) (err error) {
	switch {
	case s.Check:
		s.Twin, err = p.findFormerName(ctx, source, s.From)
		return err
	case s.Revived:
		return p.readAfterDeletion(ctx, source, s)
	}
	return p.read(ctx, source, &s.read)
}

// read sets the results of a read.
func (p *Program) read(ctx context.Context, source string, r *read) error {
	if err := p.config.checkPlace("from", r.From); err != nil {
		return err
	}
	if p.config.Short != nil && p.config.Short() {
		// The engine refuses only requests from outside, so a source has to stop by itself.
		return errors.New("a node is short of memory: delete data, or raise its limit")
	}

	name, topic, _ := strings.Cut(r.From, "/")
	conn := p.config.Brokers[name]
	r.ID = r.At.ID
	r.Batch.Next = r.At.Next
	r.Batch.Stamps = r.At.Stamps
	r.Held = r.At.Held

	// Neither of these reads a record. A probe only asks whether the broker answers,
	// and a source without a position gets its first one.
	if r.At.ID == "" || r.Probe {
		bounds, err := conn.Bounds(ctx, topic, time.Time{})
		if err != nil || r.At.ID != "" {
			return err
		}
		if err := (Operator{Door: p.config.Door}).findUnread(ctx, r.From, &bounds); err != nil {
			return fmt.Errorf("ask the earlier sources of the topic: %s", err.Message)
		}
		start := startOf(&bounds, r.Newest)
		r.ID, r.Batch.Next = start.ID, start.Next
		r.At.Past = start.Past
		return nil
	}

	open, err := p.reader(ctx, conn, source, topic, r)
	if err != nil {
		return err
	}
	r.Batch, err = open.Read(ctx, p.config.Limits.Batch, batchBytesMax)
	if err == nil {
		r.ID = cmp.Or(r.Batch.ID, r.ID)
		err = r.holdAtLargeRecord(source)
	}
	if err != nil || len(r.Held) > len(r.At.Held) {
		open.Close()
		return err
	}

	// Keep the reader open for the next batch.
	p.readers.Put(source, reader{open, r.From, broker.Position{ID: r.ID, Next: r.Batch.Next, Held: r.Held}})
	return nil
}

// reader returns the reader that the last read has left at the position, or a new one.
func (p *Program) reader(ctx context.Context, conn broker.Conn, source, topic string, r *read) (broker.Reader, error) {
	if idle, ok := p.readers.Take(source); ok {
		if idle.from == r.From && idle.at.ID == r.At.ID && slices.Equal(idle.at.Next, r.At.Next) && slices.Equal(idle.at.Held, r.At.Held) {
			return idle.Reader, nil
		}
		idle.Close()
	}
	name, err := p.readerName(ctx, conn, source)
	if err != nil {
		return nil, err
	}
	return conn.OpenReader(ctx, name, topic, r.At)
}

var errTooLarge = errors.New("a record is too large, even for a dead letter")

// holdAtLargeRecord lets a partition wait before a record that the source cannot store. Such a record comes alone.
// It returns an error if no other partition is left to read.
func (r *read) holdAtLargeRecord(source string) error {
	if len(r.Batch.Records) == 0 || r.Batch.Records[0].Size() <= recordBytesMax {
		return nil
	}
	large := &r.Batch.Records[0]
	if len(r.Held)+1 >= len(r.Batch.Next) {
		return fmt.Errorf("%w: offset %d of partition %d has %d bytes, want at most %d", errTooLarge, large.Offset, large.Partition, large.Size(), recordBytesMax)
	}
	r.Held = append(slices.Clone(r.Held), uint64(large.Partition))
	r.Batch.Records, r.Batch.Next[large.Partition] = nil, large.Offset
	r.Batch.Notice = heldProblem(source, uint64(large.Partition), large.Offset)
	return nil
}

func heldProblem(source string, partition, offset uint64) string {
	return fmt.Sprintf("%v: offset %d of partition %d has over %d bytes; that partition continues with holdfast source seek %s --partition %d --to %d",
		errTooLarge, offset, partition, recordBytesMax, source, partition, offset+1)
}
