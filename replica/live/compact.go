package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/replica"
)

// A purge waits for the removal of some files of 16 MiB, for up to ten seconds.
const (
	purgePause     = 50 * time.Millisecond
	purgeRoundsMax = 200
)

// chore is a request for the loop itself. It runs between two steps.
type chore func()

// serve performs a request.
func (l *loop) serve(request any) {
	if run, ok := request.(chore); !ok {
		l.step(replica.Input{Kind: replica.Request, Value: request})
	} else if l.ctx.Err() == nil {
		run()
	}
}

// Purge returns when the records that the stores have cleared or replaced have left all files of the node. It writes
// the other records again, several times. The error is host.ErrPurging if the disk is too slow.
func (n *Node[In]) Purge(ctx context.Context) error {
	l := &n.loop
	var before msg.FrameNumber
	for round := 1; ; round++ {
		err := n.between(ctx, func() error {
			before = cmp.Or(before, l.disk.next.Number+1) // the present batch may have such records too
			if err := l.disk.rewrite(); err != nil {
				l.stop(fmt.Errorf("write the log of %v: %w", l.config.Self, err))
				return err
			}
			return host.Purge(ctx, l.disk.log, before)
		})
		if !errors.Is(err, host.ErrPurging) || round == purgeRoundsMax || !retry.Sleep(ctx, purgePause) {
			return err
		}
	}
}

// between runs a function as a chore, and waits for it.
func (n *Node[In]) between(ctx context.Context, run func() error) error {
	requests, result := n.loop.requests, make(chan error, 1)
	for {
		select {
		case requests <- chore(func() { result <- run() }):
			requests = nil
			n.loop.notify()
		case err := <-result:
			return err
		case <-n.loop.ctx.Done():
			return n.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// rewrite adds all stores to the batch, makes it durable, and trims the log before it.
func (d *disk) rewrite() error {
	for path, s := range d.stores {
		d.restate(path, s)
	}
	d.kept = d.end()
	if err := d.sync(); err != nil {
		return err
	}
	return d.log.Trim(d.kept.frame)
}

// restate adds all records of a store to the batch, in place of the earlier ones.
func (d *disk) restate(path string, s *store) {
	d.queue(entryClear, path, nil)
	for _, record := range s.records {
		d.queue(entryAppend, path, record)
	}
	s.since = d.end()
}
