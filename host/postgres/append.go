package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// insertSQL stores a frame if its writer owns the group and the frame before it is there.
// It is one statement, so that it commits or fails as a whole. Its callers add the lock of g.
const insertSQL = `
INSERT INTO frame (grp, number, epoch, first, count, previous, hash, payload)
SELECT g.id, $2::bigint, $3::bigint, $4, $5, $6, $7, $8 FROM log_group g
WHERE g.id = $1 AND g.epoch = $3::bigint AND g.owner = $9
	AND ($2::bigint = 1 OR EXISTS (SELECT 1 FROM frame p WHERE p.grp = $1 AND p.number = $2::bigint - 1 AND p.hash = $6))`

// Append stores a frame. While the database is away, Append waits and tries again. It returns
// host.ErrPoisoned if the database answers beats and gives this node no writer.
func (g *group) Append(f *host.Frame) error {
	g.writing.Lock()
	defer g.writing.Unlock()
	if err := g.accepts(f); err != nil {
		return fmt.Errorf("append frame %d to log group %d: %w", f.Number, g.number, err)
	}
	hash := f.Hash()
	stored, system, err := g.insert(f, hash)
	if err != nil && isTransient(err) {
		stored, err = g.insist(g.ctx, f, err, func() (bool, error) { return g.resolveAppend(f, hash) })
	}
	if err == nil && !stored || hasCode(err, uniqueViolation) {
		err = g.refusal(f)
	}
	if err != nil {
		return fmt.Errorf("append frame %d to log group %d: %w", f.Number, g.number, err)
	}
	g.noteStored(writtenFrame{place{f.Number, hash}, system})
	return nil
}

// insist calls resolve after a transient error, until the database answers. The caller holds g.writing.
func (g *group) insist(ctx context.Context, f *host.Frame, err error, resolve func() (bool, error)) (stored bool, _ error) {
	defer g.noteFull(false)
	g.cluster.config.Logger.WarnContext(ctx, "database did not confirm a frame", "group", g.number, "frame", f.Number, "error", err)
	var starved starvation
	for pause := (backoff{}); err != nil && isTransient(err); stored, err = resolve() {
		g.noteFull(g.full || hasCode(err, diskFull))
		if starved.lasts(g.cluster, err) || !pause.wait(ctx) {
			return false, fmt.Errorf("%w: %w", host.ErrPoisoned, err)
		}
	}
	return stored, err
}

func (g *group) noteStored(f writtenFrame) {
	g.cluster.history.witness.noteFrame(g.number, f)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.last = f.place
}

// AppendedHash implements host.HashingLog.
func (g *group) AppendedHash(f *host.Frame) host.FrameHash {
	g.mu.Lock()
	last, epoch := g.last, g.epoch
	g.mu.Unlock()

	// An Acquire may have replaced the note since the frame was stored.
	if last.number != f.Number || epoch != f.Epoch {
		return f.Hash()
	}
	return last.hash
}

// uniqueViolation is the code of an error for a frame whose number is taken.
const uniqueViolation = "23505"

// accepts returns an error for a frame that no database could make right.
func (g *group) accepts(f *host.Frame) error {
	switch {
	case g.usable() != nil:
		return g.usable()
	case f.Group != g.number:
		return fmt.Errorf("%w: it belongs to log group %d", host.ErrConflict, f.Group)
	case f.Number == 0:
		return fmt.Errorf("%w: the first frame is 1", host.ErrConflict)
	case len(f.Payload) > g.cluster.config.FrameBytesMax:
		return fmt.Errorf("the payload has %d bytes, the limit is %d", len(f.Payload), g.cluster.config.FrameBytesMax)
	}
	return nil
}

func (g *group) arguments(f *host.Frame, hash host.FrameHash) []any {
	return []any{int(g.number), int64(f.Number), int64(f.Epoch), int64(f.First), int64(f.Count), f.Previous[:], hash[:], payloadOf(f), g.cluster.self[:]}
}

// payloadOf returns a payload that is not nil, which would be NULL.
func payloadOf(f *host.Frame) []byte {
	if f.Payload == nil {
		return []byte{}
	}
	return f.Payload
}

// insert reports whether the frame was stored, and on which system. After an error it may have been stored on any.
func (g *group) insert(f *host.Frame, hash host.FrameHash) (stored bool, system int64, err error) {
	err = g.cluster.write(g.ctx, func(ctx context.Context, s *session) (err error) {
		stored, err = s.change(ctx, insertSQL+` FOR SHARE OF g`, g.arguments(f, hash)...)
		if err == nil {
			system = s.system()
		}
		return err
	})
	return stored, system, err
}

// resolveAppend finds out whether a frame was stored whose answer was lost, and stores it if not.
// The lock waits for the session that may still store it. The update makes the commit write
// something: only the confirmation of a later write proves that the frame is durable, too.
// No lock comes before the payload, because this node may stop in the middle of sending it.
func (g *group) resolveAppend(f *host.Frame, hash host.FrameHash) (stored bool, err error) {
	batch := &pgx.Batch{} // one transaction
	batch.Queue(insertSQL+` FOR UPDATE OF g ON CONFLICT DO NOTHING`, g.arguments(f, hash)...)
	batch.Queue(`UPDATE log_group SET writes = writes + 1 WHERE id = $1`, int(g.number))
	batch.Queue(`SELECT hash FROM frame WHERE grp = $1 AND number = $2`, int(g.number), int64(f.Number)).QueryRow(func(row pgx.Row) error {
		var found []byte
		err := row.Scan(&found)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		stored = string(found) == string(hash[:])
		return err
	})
	err = g.cluster.write(g.ctx, func(ctx context.Context, s *session) error {
		if invariant.Mutated(invariant.TrustVisibleFrame) && s.QueryRow(ctx, `SELECT true FROM frame WHERE hash = $1`, hash[:]).Scan(&stored) == nil {
			return nil
		}
		return s.send(ctx, batch)
	})
	return stored, err
}

// noteFull notes whether an append waits for space, for Room.
func (g *group) noteFull(full bool) {
	switch c := g.cluster; {
	case full == g.full:
	case full && c.full.Add(1) == 1:
		c.config.Logger.Error("the disk of the database is full: new work is refused until there is space")
	case !full && c.full.Add(-1) == 0 && g.usable() == nil:
		c.config.Logger.Info("the database has space again")
	}
	g.full = full
}

// refusal returns the reason why the database has not stored a frame.
func (g *group) refusal(f *host.Frame) error {
	var epoch, number int64
	var owner, hash []byte
	err := g.repeat(func(ctx context.Context) error {
		return g.cluster.pool.QueryRow(ctx, `
			SELECT g.epoch, g.owner, coalesce(f.number, 0), coalesce(f.hash, '') FROM log_group g
			LEFT JOIN LATERAL (SELECT number, hash FROM frame WHERE grp = g.id ORDER BY number DESC LIMIT 1) f ON true
			WHERE g.id = $1`, int(g.number)).Scan(&epoch, &owner, &number, &hash)
	})
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case err != nil:
		return err
	case f.Epoch < msg.Epoch(epoch):
		return fmt.Errorf("%w: its epoch is %d, the newest is %d", host.ErrFenced, f.Epoch, epoch)
	case f.Epoch == g.epoch && string(g.owner) == string(g.cluster.self[:]) && string(owner) != string(g.owner):
		return fmt.Errorf("%w: this node is not the owner any more", host.ErrFenced)
	case f.Epoch > g.epoch || g.owner == nil:
		return fmt.Errorf("%w: epoch %d was not acquired", host.ErrConflict, f.Epoch)
	case f.Epoch > msg.Epoch(epoch), g.last.number > msg.FrameNumber(number):
		return fmt.Errorf("%w: the last frame is %d with epoch %d, it was %d", host.ErrRewound, number, epoch, g.last.number)
	case f.Number != msg.FrameNumber(number)+1:
		return fmt.Errorf("%w: the next frame is %d", host.ErrConflict, number+1)
	}
	return fmt.Errorf("%w: it follows a frame with hash %x, the last one has %x", host.ErrConflict, f.Previous, hash)
}
