package proxy

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/legacy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// conduit is the stream of a replica, as two channels. Neither direction waits for the other.
type conduit struct {
	out   chan *wire.CrdtStreamIn
	in    chan *wire.CrdtStreamOut // closed when the stream has ended
	broke error                    // why, once in is closed
	abort context.CancelFunc
}

// connect opens a stream that begins with a value, or with none. Like disconnect, it runs in the
// goroutine of the replica.
func (r *replica) connect(whole *wire.CrdtDelta) {
	ctx, abort := context.WithCancel(r.proxy.life)
	c := &conduit{out: make(chan *wire.CrdtStreamIn, 1), in: make(chan *wire.CrdtStreamOut), abort: abort}
	c.out <- &wire.CrdtStreamIn{Message: &wire.CrdtStreamIn_Init{Init: &wire.CrdtInit{ServiceName: r.entity.key.service, EntityId: r.entity.id, Delta: whole}}}
	r.conduit = c
	r.function.streams.Add(1)
	r.proxy.tasks.Go(func() {
		defer r.function.streams.Add(-1)
		defer close(c.in)
		if err := c.carry(ctx, r.proxy, r.function); errors.Is(err, legacy.ErrCreatedTwice) {
			c.broke = violation("%v", err)
		} else {
			c.broke = streamError(err)
		}
	})
}

// disconnect closes the stream. The user function has some time to close its side.
func (r *replica) disconnect() {
	c := r.conduit
	close(c.out)
	r.proxy.tasks.Go(func() {
		defer c.abort()
		defer time.AfterFunc(callTimeout, c.abort).Stop()
		for range c.in { // carry ends only if its messages are taken
		}
	})
}

// carry connects the channels with a stream, and returns the error that ends it.
func (c *conduit) carry(ctx context.Context, p *Proxy, f *function) error {
	s, err := f.openCRDT(ctx)
	if err != nil {
		return err
	}
	p.tasks.Go(func() {
		for m := range c.out {
			_ = s.Send(m) // Recv returns the error
		}
		_ = s.CloseSend()
	})
	for {
		m, err := s.Recv()
		if err != nil {
			return err
		}
		c.in <- m
	}
}

func (f *function) openCRDT(ctx context.Context) (wire.Crdt_HandleClient, error) {
	if f.spec.Legacy {
		return legacy.Open(ctx, f.conn, f.spec.Info)
	}
	return wire.NewCrdtClient(f.conn).Handle(ctx)
}
