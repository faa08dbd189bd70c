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
	if err := d.restate(func(*store) bool { return true }); err != nil {
		return err
	}
	d.kept = d.end()
	if err := d.sync(); err != nil {
		return err
	}
	return d.log.Trim(d.kept.frame)
}

// compact returns the place from which the log is needed after this batch. If more than half
// of the log is dead, it first adds the stores from its older part to the batch.
func (d *disk) compact() (place, error) {
	limit := 2*d.live + d.slackBytes
	if d.written-d.kept.offset <= limit {
		return d.kept, nil
	}

	err := d.restate(func(s *store) bool { return d.written-s.since.offset > limit/4*3 })
	keep := d.end()
	for _, s := range d.stores {
		if s.since.frame < keep.frame {
			keep = s.since
		}
	}
	return keep, err
}

// restate adds all records of the chosen stores to the batch, in place of the earlier ones.
func (d *disk) restate(choose func(*store) bool) error {
	all, large := collection{}, map[string]bool{}
	from := d.next.Number
	for path, s := range d.stores {
		if !choose(s) {
			continue
		}
		d.finishSummary(path)
		all[path] = &content{records: s.cached}
		if s.isLarge {
			large[path], from = true, min(from, s.since.frame)
		}
	}

	// The records of the large stores are in the log and in the batch.
	collect := func(e batchEntry, _ place) {
		if large[e.path] {
			all.apply(e)
		}
	}
	if from < d.next.Number {
		if _, err := scan(d.log, from, collect); err != nil {
			return fmt.Errorf("compact: %w", err)
		}
	}
	for _, e := range d.batch {
		collect(e, d.end())
	}

	for path, c := range all {
		d.queue(batchEntry{entryClear, path, nil})
		for _, record := range c.records {
			d.queue(batchEntry{entryAppend, path, record})
		}
		d.stores[path].since = d.end()
	}
	return nil
}
