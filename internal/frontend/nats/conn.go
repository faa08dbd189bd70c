package nats

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// questionLinks bounds the connections for Bounds and CheckWritable. A scrape of metrics asks for all sources at once.
const questionLinks = 4

var errNotAdministered = errors.New("streams of NATS are not created or deleted here: use the command nats stream")

type conn struct {
	config broker.Config
	alive  context.Context
	end    context.CancelFunc
	links  chan *link // the free ones for questions; nil: not connected
}

var _ broker.Driver = Open

// Open returns a broker. It does not connect.
func Open(config broker.Config) (broker.Conn, error) {
	if config.Mechanism != "" && config.Mechanism != broker.Plain {
		return nil, errors.New("NATS has no SCRAM: leave sasl out, and use a password or a token with TLS")
	}
	if config.CheckEvery == 0 {
		config.CheckEvery = broker.CheckEveryDefault
	}
	c := &conn{config: config, links: make(chan *link, questionLinks)}
	c.alive, c.end = context.WithCancel(context.Background())
	for range questionLinks {
		c.links <- nil
	}
	return c, nil
}

// Traits implements broker.Conn.
func (c *conn) Traits() broker.Traits {
	return broker.Traits{Fences: c.config.Fence, HeaderPrefix: "ce-"}
}

// ask runs a question on a free link.
func (c *conn) ask(ctx context.Context, question func(context.Context, *link) error) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, answerWait, errSilent)
	defer cancel()

	var l *link
	select {
	case l = <-c.links:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { c.links <- l }()

	if l != nil && (l.alive.Err() != nil || l.conn.IsClosed()) {
		l.close()
		l = nil
	}
	if l == nil {
		if l, err = c.connect(ctx); err != nil {
			return err
		}
	}

	err = l.do(ctx, func(ctx context.Context) error { return question(ctx, l) })
	if err != nil && !errors.Is(err, broker.ErrNoTopic) {
		l.close() // its peer may be gone without a trace
	}
	return err
}

// open connects for a reader or a writer, and runs its first step.
func (c *conn) open(ctx context.Context, begin func(context.Context, *link) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, answerWait, errSilent)
	defer cancel()
	l, err := c.connect(ctx)
	if err != nil {
		return err
	}
	if err = l.do(ctx, func(ctx context.Context) error { return begin(ctx, l) }); err != nil {
		l.close()
	}
	return err
}

// Bounds implements broker.Conn.
func (c *conn) Bounds(ctx context.Context, name string, since time.Time) (b broker.Bounds, _ error) {
	err := c.ask(ctx, func(ctx context.Context, l *link) error {
		s, err := l.stream(ctx, name)
		if err == nil && !since.IsZero() {
			s.first, err = l.search(ctx, s, since)
		}
		b = broker.Bounds{ID: s.id, First: []uint64{s.first}, End: []uint64{s.end}, Replaces: err == nil && (s.replaces() || s.mayHaveSchedules())}
		return err
	})
	return b, err
}

// CheckWritable implements broker.Conn.
func (c *conn) CheckWritable(ctx context.Context, subject string) error {
	return c.ask(ctx, func(ctx context.Context, l *link) error {
		_, err := l.checkSubject(ctx, subject)
		return err
	})
}

// CreateTopic implements broker.Conn.
func (*conn) CreateTopic(_ context.Context, name string, _, _ int, _ ...broker.Setting) (bool, error) {
	return false, fmt.Errorf("create %q: %w", name, errNotAdministered)
}

// DeleteTopic implements broker.Conn.
func (*conn) DeleteTopic(_ context.Context, name string) (bool, error) {
	return false, fmt.Errorf("delete %q: %w", name, errNotAdministered)
}

// Close implements broker.Conn. The end of a link closes its socket, and with that its client.
func (c *conn) Close() { c.end() }
