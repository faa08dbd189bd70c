package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/holdfast-io/holdfast/host"
)

var _ host.JointLog = (*group)(nil)

// frameArrays has frames as the arguments of insertAllSQL.
type frameArrays struct {
	groups                          []int32
	numbers, epochs, firsts, counts []int64
	previous, hashes                pgtype.FlatArray[[]byte] // a plain [][]byte is encoded by reflection
	payloads                        framePayloads

	system int64 // that insertAll has sent them to; 0: unknown
}

// arraysOf returns an error for a frame that no database could make right.
func arraysOf(list []host.Entry) (*frameArrays, error) {
	n := len(list)
	numbers, bytes, hashes := make([]int64, 4*n), make([][]byte, 3*n), make([]host.FrameHash, n)
	a := &frameArrays{make([]int32, n), numbers[:n], numbers[n : 2*n], numbers[2*n : 3*n], numbers[3*n:], bytes[:n], bytes[n : 2*n], bytes[2*n:], 0}
	for i, e := range list {
		f := e.Frame
		if err := e.Log.(*group).accepts(f); err != nil {
			return nil, appendError(f, err)
		}
		hashes[i] = f.Hash()
		a.groups[i], a.numbers[i], a.epochs[i], a.firsts[i], a.counts[i] = int32(f.Group), int64(f.Number), int64(f.Epoch), int64(f.First), int64(f.Count)
		a.previous[i], a.hashes[i], a.payloads[i] = f.Previous[:], hashes[i][:], payloadOf(f)
	}
	return a, nil
}

func appendError(f *host.Frame, err error) error {
	return fmt.Errorf("append frame %d to log group %d: %w", f.Number, f.Group, err)
}

func (a *frameArrays) arguments(owner host.NodeID) []any {
	return []any{a.groups, a.numbers, a.epochs, a.firsts, a.counts, a.previous, a.hashes, a.payloads, owner[:]}
}

// noteStored notes the last frame of each log group.
func (a *frameArrays) noteStored(list []host.Entry) {
	for i, e := range list {
		e.Log.(*group).noteStored(writtenFrame{place{e.Frame.Number, host.FrameHash(a.hashes[i])}, a.system})
	}
}

// These are the parts of insertSQL for several log groups. The statement stores nothing unless all frames
// pass, and it holds the locks of all groups until its commit. So no Acquire comes between two frames.
const (
	passingSQL = `
WITH passing AS (
	SELECT f.* FROM unnest($1::integer[], $2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[], $7::bytea[], $8::bytea[])
		AS f (grp, number, epoch, first, count, previous, hash, payload),
		LATERAL (SELECT FROM log_group WHERE id = f.grp AND epoch = f.epoch AND owner = $9 `
	followsSQL = `) g
	WHERE (f.number = 1 OR f.previous = (SELECT hash FROM frame p WHERE p.grp = f.grp AND p.number = f.number - 1))`
	allOrNoneSQL = `)
INSERT INTO frame (grp, number, epoch, first, count, previous, hash, payload)
SELECT * FROM passing WHERE (SELECT count(*) FROM passing) = cardinality($1)`

	// insertAllSQL waits for no lock, so the order of its locks does not matter.
	insertAllSQL = passingSQL + `FOR SHARE SKIP LOCKED` + followsSQL + allOrNoneSQL
	// resolveAllSQL has no ON CONFLICT, which would store the frames without a conflict.
	resolveAllSQL = passingSQL + `FOR UPDATE` + followsSQL + `
		AND (SELECT true FROM frame p WHERE p.grp = f.grp AND p.number = f.number) IS NULL` + allOrNoneSQL
	foundAllSQL = `
SELECT count(*) = cardinality($1) FROM unnest($1::integer[], $2::bigint[], $3::bytea[]) AS f (grp, number, hash)
WHERE f.hash = (SELECT hash FROM frame p WHERE p.grp = f.grp AND p.number = f.number)`
)

// Commits implements host.JointLog.
func (g *group) Commits() int { return cap(g.cluster.writers.slots) }

// TryAll implements host.JointLog.
func (g *group) TryAll(list []host.Entry) bool {
	frames, err := arraysOf(list)
	if err != nil {
		return false
	}
	if stored, err := g.cluster.insertAll(g.ctx, frames); err != nil || !stored {
		return false // AppendAll finds the reason
	}
	frames.noteStored(list)
	return true
}

// insertAll reports whether the frames were stored. After an error they may have been stored.
func (c *Cluster) insertAll(ctx context.Context, frames *frameArrays) (stored bool, err error) {
	err = c.write(ctx, func(ctx context.Context, s *session) (err error) {
		stored, err = s.change(ctx, insertAllSQL, frames.arguments(c.self)...)
		frames.system = s.system()
		return err
	})
	return stored, err
}

// AppendAll implements host.JointLog. It ends when the host of any of the logs is closed.
func (g *group) AppendAll(list []host.Entry) error {
	ctx, cancel := context.WithCancel(g.ctx)
	defer cancel()
	for _, e := range list {
		other := e.Log.(*group)
		defer context.AfterFunc(other.ctx, cancel)()
		other.writing.Lock()
		defer other.writing.Unlock()
	}
	frames, err := arraysOf(list)
	if err != nil {
		return err
	}
	resolve := func() (bool, error) { return g.cluster.resolveAll(ctx, frames) }
	stored, err := resolve()
	if err != nil && isTransient(err) {
		stored, err = list[0].Log.(*group).insist(ctx, list[0].Frame, err, resolve)
	}
	switch {
	case err != nil:
		return appendError(list[0].Frame, err)
	case !stored:
		return refusalOf(list)
	}
	frames.noteStored(list)
	return nil
}

// resolveAll is resolveAppend for several frames. If the session that it waits for stores them, the
// statement does not see that, and fails at their numbers. A second one sees them.
func (c *Cluster) resolveAll(ctx context.Context, frames *frameArrays) (stored bool, err error) {
	for range 2 {
		batch := &pgx.Batch{} // one transaction
		batch.Queue(resolveAllSQL, frames.arguments(c.self)...)
		batch.Queue(`UPDATE log_group SET writes = writes + 1 WHERE id = $1`, frames.groups[0])
		batch.Queue(foundAllSQL, frames.groups, frames.numbers, frames.hashes).QueryRow(func(row pgx.Row) error { return row.Scan(&stored) })
		if err = c.write(ctx, func(ctx context.Context, s *session) error { return s.send(ctx, batch) }); !hasCode(err, uniqueViolation) {
			break
		}
	}
	return stored, err
}

// refusalOf returns the reason why the database has not stored a list. The refusal of a frame
// without a fault of its own is host.ErrConflict.
func refusalOf(list []host.Entry) error {
	for _, e := range list {
		if err := e.Log.(*group).refusal(e.Frame); len(list) == 1 || !errors.Is(err, host.ErrConflict) {
			return appendError(e.Frame, err)
		}
	}
	return appendError(list[0].Frame, fmt.Errorf("%w: it or another one of its commit", host.ErrConflict))
}
