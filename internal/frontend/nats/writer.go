package nats

import (
	"context"
	"errors"
	"fmt"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// unacknowledgedMax bounds the messages on their way. It is below the 4,000 at which the client stalls.
const unacknowledgedMax = 1024

type writer struct {
	link    *link
	subject string
}

// OpenWriter implements broker.Conn.
func (c *conn) OpenWriter(ctx context.Context, _, subject string, exactlyOnce bool) (broker.Writer, broker.Mark, error) {
	if exactlyOnce {
		return nil, broker.Mark{}, errors.New("NATS has no transactions: set the sink without --exactly-once")
	}
	w := &writer{subject: subject}
	err := c.open(ctx, func(ctx context.Context, l *link) error {
		w.link = l
		return l.checkSubject(ctx, subject)
	})
	if err != nil {
		return nil, broker.Mark{}, err
	}
	return w, broker.Mark{}, nil
}

// Write implements broker.Writer. It sends the records in order, and waits only where a key comes again. A server
// that refuses one message still stores the next, so a retry would put the refused one behind it.
func (w *writer) Write(ctx context.Context, records []broker.Record, _ broker.Mark) error {
	l := w.link
	defer context.AfterFunc(ctx, func() { l.end(ctx.Err()) })() // it also ends a write to a full socket
	silence := time.AfterFunc(answerWait, func() { l.end(errSilent) })
	defer silence.Stop()
	sent, acknowledged := make([]jetstream.PubAckFuture, 0, len(records)), 0
	await := func(count int) error {
		for ; acknowledged < count; acknowledged++ {
			select {
			case <-sent[acknowledged].Ok():
				silence.Reset(answerWait)
			case err := <-sent[acknowledged].Err():
				return w.explain(&records[acknowledged], err)
			case <-l.alive.Done():
				return context.Cause(l.alive)
			}
		}
		return nil
	}
	behind := map[string]int{} // by key: the number of records up to its last one
	for n := range records {
		r := &records[n]
		if err := await(max(behind[string(r.Key)], n+1-unacknowledgedMax)); err != nil {
			return err
		}
		future, err := l.js.PublishMsgAsync(w.message(r), jetstream.WithRetryAttempts(0))
		if err != nil {
			return w.explain(r, err)
		}
		sent, behind[string(r.Key)] = append(sent, future), n+1
	}
	return await(len(sent))
}

func (w *writer) message(r *broker.Record) *client.Msg {
	m := &client.Msg{Subject: w.subject, Data: r.Value, Header: make(client.Header, len(r.Headers)+1)}
	for _, h := range r.Headers {
		m.Header.Add(h.Name, h.Value)
	}
	if r.ID != "" {
		m.Header.Set(jetstream.MsgIDHeader, r.ID)
	}
	return m
}

func (w *writer) explain(r *broker.Record, err error) error {
	switch {
	case w.link.alive.Err() != nil:
		return context.Cause(w.link.alive)
	case errors.Is(err, jetstream.ErrNoStreamResponse):
		return fmt.Errorf("%w: no stream answers for the subject %q", broker.ErrNoTopic, w.subject)
	case errors.Is(err, client.ErrMaxPayload):
		return fmt.Errorf("record %.64q has about %d bytes: raise max_payload of NATS, which is %d", r.ID, r.Size(), w.link.conn.MaxPayload())
	}
	return fmt.Errorf("publish record %.64q to %s: %w", r.ID, w.subject, err)
}

// Close implements broker.Writer.
func (w *writer) Close() { w.link.close() }
