package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
)

const (
	// gatherTimeDefault bounds how long a commit waits for the one before it, which may hang
	// or have a distant standby.
	gatherTimeDefault = 2 * time.Millisecond
	// sharedBytesMax is the largest payload that shares a commit. A larger one would delay the
	// others by more than a commit costs.
	sharedBytesMax = 256 << 10
)

// commit is one transaction with the frames of several log groups, at most one of each. The log
// group of its first frame leads it: it waits for the commit before, and sends the statement.
type commit struct {
	frames frameArrays
	done   chan struct{} // closed when stored and err are set
	stored []int32       // log groups
	err    error
}

// commits groups the appends of a node that arrive while a commit runs.
type commits struct {
	mu   sync.Mutex
	open *commit         // takes more frames; nil: none does
	sent <-chan struct{} // done of the last commit that was sent
}

// join adds a frame to the open commit. Its leader gets the end of the commit before, or nil.
// There is no commit for a second frame of a log group, which a node may have opened again.
func (q *commits) join(f *host.Frame, hash host.FrameHash) (c *commit, leads bool, before <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if leads = q.open == nil; leads {
		q.open = &commit{done: make(chan struct{})}
	} else if slices.Contains(q.open.frames.groups, int32(f.Group)) {
		return nil, false, nil
	}
	q.open.frames.add(f, hash)
	return q.open, leads, q.sent
}

// seal ends the gathering of the open commit.
func (q *commits) seal() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open, q.sent = nil, q.open.done
}

// errSharedCommit hides the kind of an error that may be about the frame of another log group.
// It is transient, so each log group finds out the fate of its own frame.
var errSharedCommit = errors.New("commit with other log groups")

// store reports whether the frame was stored. After an error it may have been stored.
func (g *group) store(f *host.Frame, hash host.FrameHash) (stored bool, err error) {
	if len(f.Payload) > sharedBytesMax {
		return g.insert(f, hash)
	}
	c, leads, before := g.cluster.commits.join(f, hash)
	if c == nil {
		return g.insert(f, hash)
	}
	if leads {
		g.gather(before)
		g.cluster.writers.await(g.ctx) // frames join while all writers are busy
		g.cluster.commits.seal()
		if len(c.frames.groups) == 1 {
			defer close(c.done)
			return g.insert(f, hash)
		}
		c.stored, c.err = g.cluster.insertAll(g.ctx, &c.frames)
		close(c.done)
	}
	select {
	case <-c.done:
	case <-g.ctx.Done():
		return false, errSharedCommit
	}
	switch {
	case c.err != nil:
		return false, fmt.Errorf("%w: %v", errSharedCommit, c.err)
	case slices.Contains(c.stored, int32(g.number)):
		return true, nil
	}
	return g.insert(f, hash) // its row may have been locked
}

// gather waits for the end of the commit before.
func (g *group) gather(before <-chan struct{}) {
	if before == nil {
		return
	}
	select {
	case <-before:
	case <-g.ctx.Done():
	case <-time.After(g.cluster.config.gatherTime):
	}
}

// frameArrays has frames as the arguments of insertAllSQL.
type frameArrays struct {
	groups                          []int32
	numbers, epochs, firsts, counts []int64
	previous, hashes, payloads      [][]byte
}

// add copies a frame, because Close may end its Append before the commit is sent.
func (c *frameArrays) add(f *host.Frame, hash host.FrameHash) {
	c.groups = append(c.groups, int32(f.Group))
	c.numbers = append(c.numbers, int64(f.Number))
	c.epochs = append(c.epochs, int64(f.Epoch))
	c.firsts = append(c.firsts, int64(f.First))
	c.counts = append(c.counts, int64(f.Count))
	c.previous = append(c.previous, slices.Clone(f.Previous[:]))
	c.hashes = append(c.hashes, hash[:])
	c.payloads = append(c.payloads, slices.Clone(payloadOf(f)))
}

func (c *frameArrays) arguments(owner host.NodeID) []any {
	return []any{c.groups, c.numbers, c.epochs, c.firsts, c.counts, c.previous, c.hashes, c.payloads, owner[:]}
}

// insertAllSQL is insertSQL for several log groups. It leaves out those whose row is locked, so
// that they delay no other and the order of its locks does not matter.
const insertAllSQL = `
INSERT INTO frame (grp, number, epoch, first, count, previous, hash, payload)
SELECT f.* FROM unnest($1::integer[], $2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[], $7::bytea[], $8::bytea[])
	AS f (grp, number, epoch, first, count, previous, hash, payload),
	LATERAL (SELECT FROM log_group WHERE id = f.grp AND epoch = f.epoch AND owner = $9 FOR SHARE SKIP LOCKED) g
WHERE f.number = 1 OR f.previous = (SELECT hash FROM frame p WHERE p.grp = f.grp AND p.number = f.number - 1)
RETURNING grp`

// insertAll returns the log groups whose frames were stored.
func (c *Cluster) insertAll(ctx context.Context, frames *frameArrays) (stored []int32, err error) {
	batch := &pgx.Batch{}
	batch.Queue(insertAllSQL, frames.arguments(c.self)...).Query(func(rows pgx.Rows) (err error) {
		stored, err = pgx.CollectRows(rows, pgx.RowTo[int32])
		return err
	})
	err = c.write(ctx, func(ctx context.Context, s *session) error { return s.send(ctx, batch) })
	return stored, err
}
