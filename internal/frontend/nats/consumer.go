package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file has an ordered consumer. The client's own replaces itself in silence, also in a stream that
// was created again, and bounds either the number or the bytes of its messages.

const (
	// A pull asks for at most pullMessages and pullBytes. One is open at a time, while the caller has the
	// records of the last. For a larger message the bytes are doubled, up to twice the limit of NATS.
	pullMessages = 2048
	pullBytes    = 2 << 20
	pullBytesMax = 128 << 20
	// pullWait is the life of a pull. Its end shows that the server and the consumer are there.
	pullWait = 5 * time.Second
	// gatherWait is the longest wait for a message that the server has announced, before a batch goes without it.
	gatherWait = 5 * time.Millisecond
	// consumerIdle is the time after which the server deletes a consumer without pulls, unless the stream
	// allows less. broker.Idle keeps a reader for half of it.
	consumerIdle = time.Minute
	// deleteWait bounds the delay of a Close.
	deleteWait = 250 * time.Millisecond
)

// consumer receives the messages of a stream in order, or fails. The server keeps it in memory, without
// acknowledgements.
type consumer struct {
	link         *link
	stream, name string
	inbox        string
	messages     chan *client.Msg
	subscription *client.Subscription

	batch int           // messages of a pull
	idle  time.Duration // see consumerIdle
	left  time.Time     // when the last receive has returned

	received uint64 // number of messages, which the server counts too
	least    uint64 // lowest sequence that the next message may have
	pending  uint64 // messages behind the last one, as the server has estimated them

	wanted, room int       // messages and bytes that the open pull can still bring; without either, none is open
	bytes        int       // of the next pull
	heard        time.Time // of the last pull or message
}

func (l *link) newConsumer(ctx context.Context, source string, s stream, next uint64) (*consumer, error) {
	idle := consumerIdle
	if limit := s.info.Config.ConsumerLimits.InactiveThreshold; limit > 0 {
		idle = min(idle, limit)
	}

	made, err := l.js.CreateConsumer(ctx, s.name, jetstream.ConsumerConfig{
		Description: "holdfast-" + source, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: next,
		AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: idle,
	})
	if err != nil {
		return nil, fmt.Errorf("create a consumer of stream %s: %w", s.name, err)
	}

	c := &consumer{link: l, stream: s.name, name: made.CachedInfo().Name, inbox: l.conn.NewInbox(), least: next, bytes: pullBytes, idle: idle, left: time.Now()}
	c.batch = min(cmp.Or(max(made.CachedInfo().Config.MaxRequestBatch, 0), pullMessages), pullMessages) // the server may have set its limit
	c.messages = make(chan *client.Msg, pullMessages+2)                                                 // and the status of this pull and of the last
	c.subscription, err = l.conn.ChanSubscribe(c.inbox, c.messages)
	return c, err
}

// mayHaveExpired reports whether the server has had no new pull for so long that it could soon delete the consumer.
func (c *consumer) mayHaveExpired() bool { return time.Since(c.left) > c.idle/2 }

func (c *consumer) hasMessages() bool { return len(c.messages) > 0 }

func (c *consumer) isPulling() bool { return c.wanted > 0 && c.room > 0 }

// pull asks for messages unless a pull is open.
func (c *consumer) pull() error {
	if c.isPulling() {
		return nil
	}
	c.wanted, c.room, c.heard = c.batch, c.bytes, time.Now()
	return c.link.conn.PublishRequest(jetstream.DefaultAPIPrefix+"CONSUMER.MSG.NEXT."+c.stream+"."+c.name, c.inbox,
		fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"expires":%d}`, c.wanted, c.room, pullWait))
}

// receive returns records of one pull, or none after a wait. With an error, it returns those before it.
func (c *consumer) receive(ctx context.Context, wait time.Duration) (records []broker.Record, err error) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	defer func() { c.left = time.Now() }()

	for {
		ended := !c.isPulling()

		// The batch is complete when its pull has ended, or when no message is announced or waiting.
		err = c.pull()
		if err != nil || (len(records) > 0 && (ended || (c.pending == 0 && !c.hasMessages()))) {
			return records, err
		}

		m, err := c.await(ctx, timer)
		if m == nil {
			return records, err
		}

		// A message without a reply subject is no record, but the status that ends a pull.
		c.heard = time.Now()
		if m.Reply == "" {
			err = c.endPull(m.Header.Get("Status"), m.Header.Get("Description"))
		} else {
			records, err = c.add(records, m)
			if !c.hasMessages() {
				timer.Reset(gatherWait)
			}
		}
		if err != nil {
			return records, err
		}
	}
}

// await returns the next message or status, or nil when a timer fires.
func (c *consumer) await(ctx context.Context, timer *time.Timer) (*client.Msg, error) {
	if c.hasMessages() {
		return <-c.messages, nil
	}
	select {
	case m := <-c.messages:
		return m, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.link.alive.Done():
		return nil, context.Cause(c.link.alive)
	case <-timer.C:
	}
	if time.Since(c.heard) > answerWait {
		return nil, errSilent
	}
	return nil, nil
}

// endPull takes a status of the server.
func (c *consumer) endPull(status, description string) error {
	isFull := status == "409" && strings.Contains(description, "MaxBytes")
	switch {
	case status == "409" && strings.Contains(description, "Batch Completed"):
		return nil // wanted has shown that
	case !isFull && status != "408":
		return fmt.Errorf("the consumer of stream %s has ended: status %s %s", c.stream, status, description)
	case isFull && c.wanted == c.batch:
		c.bytes *= 2
		if c.bytes > pullBytesMax {
			return fmt.Errorf("stream %s has a message that is too large: over %d bytes, at or behind the sequence %d", c.stream, pullBytesMax, c.least)
		}
	}
	c.wanted = 0
	return nil
}

var errDisorder = errors.New("NATS has lost or repeated a message on its way")

// add appends the record of a message.
func (c *consumer) add(records []broker.Record, m *client.Msg) ([]broker.Record, error) {
	meta, err := m.Metadata()
	if err != nil {
		return records, err
	}
	c.received++
	if meta.Sequence.Consumer != c.received || meta.Sequence.Stream < c.least {
		return records, fmt.Errorf("%w: got the sequence %d of stream %s; reading begins again at the position", errDisorder, meta.Sequence.Stream, c.stream)
	}
	c.wanted, c.room, c.bytes = c.wanted-1, c.room-m.Size(), pullBytes
	c.least, c.pending = meta.Sequence.Stream+1, meta.NumPending
	r := broker.Record{Offset: meta.Sequence.Stream, Time: msg.TimeOf(meta.Timestamp), Key: []byte(m.Subject), Value: m.Data}
	if len(m.Header) > 0 {
		r.Null = len(m.Data) == 0 && marksDeletion(m.Header)
		for _, name := range slices.Sorted(maps.Keys(m.Header)) {
			for _, value := range m.Header[name] {
				r.Headers = append(r.Headers, msg.Header{Name: name, Value: value})
			}
		}
	}
	return append(records, r), nil
}

// marksDeletion reports whether an empty message is the marker of a key-value bucket or of the server, or a sink's tombstone.
func marksDeletion(h client.Header) bool {
	operation := h.Get("KV-Operation")
	return operation == "DEL" || operation == "PURGE" || h.Get(jetstream.MarkerReasonHeader) != "" || h.Get("ce-tombstone") == "true"
}

// delete frees the consumer early, because a stream may limit their number.
func (c *consumer) delete() {
	ctx, cancel := context.WithTimeout(c.link.alive, deleteWait)
	defer cancel()
	_ = c.link.js.DeleteConsumer(ctx, c.stream, c.name) // otherwise the server deletes it after idle
	_ = c.subscription.Unsubscribe()                    // the connection may have ended
}
