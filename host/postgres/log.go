package postgres

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// acquireSQL gives a group to a living node. It compares the epoch and not the owner,
// because the same node can be the owner again.
const acquireSQL = `
UPDATE log_group SET epoch = epoch + 1, owner = $3, marks = NULL, rank = (SELECT rank FROM node WHERE id = $3)
WHERE id = $1 AND epoch = $2 AND EXISTS (SELECT 1 FROM node WHERE id = $3 FOR SHARE)
RETURNING epoch, oldest, ARRAY(SELECT split_part(version, ' ', 3) FROM program p WHERE p.rank < 0 AND starts_with(version, $4))`

const lastFrameSQL = `
SELECT number, epoch, first, count, previous, hash, payload FROM frame WHERE grp = $1 ORDER BY number DESC LIMIT 1`

// Acquire makes this node the owner. It returns host.ErrFenced if another node has acquired
// the group since this host knows its epoch.
func (g *group) Acquire(ctx context.Context) (msg.Epoch, host.Frame, error) {
	g.writing.Lock()
	defer g.writing.Unlock()
	if err := errors.Join(g.usable(), ctx.Err()); err != nil {
		return 0, host.Frame{}, fmt.Errorf("acquire log group %d: %w", g.number, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()
	var starved starvation
	for pause := (backoff{}); ; {
		epoch, last, err := g.acquire(ctx)
		if err == nil || !isTransient(err) {
			return epoch, last, err
		}
		if starved.lasts(g.cluster, err) {
			return 0, host.Frame{}, fmt.Errorf("acquire log group %d: %w", g.number, err)
		}
		if !pause.wait(ctx) {
			return 0, host.Frame{}, fmt.Errorf("acquire log group %d: %w: %w", g.number, ctx.Err(), err)
		}
		if err := g.refresh(ctx); err != nil {
			g.cluster.config.Logger.WarnContext(ctx, "database does not answer", "group", g.number, "error", err)
		}
	}
}

func (g *group) acquire(ctx context.Context) (msg.Epoch, host.Frame, error) {
	known, _ := g.known()
	me := g.cluster.self[:]
	var epoch, oldest int64
	var last host.Frame
	var losses []string
	err := g.cluster.write(ctx, func(ctx context.Context, s *session) error {
		err := s.query(ctx, func(row pgx.Row) error { return row.Scan(&epoch, &oldest, &losses) },
			acquireSQL, int(g.number), known, me, lostFramesPrefix(int(g.number)))
		if errors.Is(err, pgx.ErrNoRows) {
			return fmt.Errorf("acquire log group %d after epoch %d: %w, or this node counts as dead", g.number, known, host.ErrFenced)
		}
		if err != nil {
			return err
		}
		if err := g.cluster.format.refresh(ctx, s); err != nil {
			return err
		}
		return s.query(ctx, func(row pgx.Row) (err error) {
			if last, err = readFrame(row, g.number); errors.Is(err, pgx.ErrNoRows) {
				last, err = host.Frame{Group: g.number}, nil
			}
			return err
		}, lastFrameSQL, int(g.number))
	})
	if err != nil {
		return 0, host.Frame{}, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.epoch, g.owner, g.oldest, g.last = msg.Epoch(epoch), me, msg.FrameNumber(oldest), place{}
	if g.garbage.began.IsZero() {
		g.sweeper.Go(g.sweepRegularly)
	}
	g.garbage.began, g.garbage.cleaned = g.cluster.config.Now(), false
	g.garbage.frames = append(g.garbage.frames, trimmed{g.oldest, g.garbage.began}) // of earlier owners
	g.files.noteAcquired()
	if last.Number > 0 {
		g.last = place{last.Number, last.Hash()}
	}
	g.cluster.history.witness.noteAcquired(g.number, acquisition{g.epoch, losses}, g.last)
	return g.epoch, last, nil
}

// refresh reads the epoch of a group after the answer to Acquire was lost. If another node
// is the owner now, the next attempt fails.
func (g *group) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, g.cluster.config.answerTimeout)
	defer cancel()
	var epoch int64
	err := g.cluster.pool.QueryRow(ctx, `SELECT epoch FROM log_group WHERE id = $1 AND owner = $2`, int(g.number), g.cluster.self[:]).Scan(&epoch)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err == nil {
		g.mu.Lock()
		g.epoch = msg.Epoch(epoch)
		g.mu.Unlock()
	}
	return err
}

// backoff is the pause before the next attempt to reach the database, which doubles.
type backoff struct{ pause time.Duration }

const (
	pauseMin = 20 * time.Millisecond
	pauseMax = time.Second
)

// wait reports false if the context ended first.
func (b *backoff) wait(ctx context.Context) bool {
	b.pause = min(max(2*b.pause, pauseMin), pauseMax)
	return retry.Sleep(ctx, b.pause)
}

const framesSQL = `
SELECT number, epoch, first, count, previous, hash, payload FROM frame WHERE grp = $1 AND number >= $2 ORDER BY number`

// Frames implements host.Log. It goes on where it was if the connection breaks.
func (g *group) Frames(from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	return func(yield func(host.Frame, error) bool) {
		next, stopped := from, false
		err := g.repeat(func(context.Context) error {
			return g.readFrames(next, func(f host.Frame) bool {
				next, stopped = f.Number+1, !yield(f, nil)
				return !stopped
			})
		})
		if err != nil && !stopped {
			yield(host.Frame{}, fmt.Errorf("read log group %d: %w", g.number, err))
		}
	}
}

// readFrames calls yield for each frame until it returns false.
func (g *group) readFrames(from msg.FrameNumber, yield func(host.Frame) bool) error {
	var before msg.FrameNumber
	return g.stream(func(row pgx.Row) (bool, error) {
		f, err := readFrame(row, g.number)
		if err != nil {
			return false, err
		}
		if before > 0 && f.Number != before+1 {
			return false, fmt.Errorf("%w: frame %d follows frame %d", host.ErrCorrupt, f.Number, before)
		}
		before = f.Number
		return yield(f), nil
	}, framesSQL, int(g.number), int64(from))
}

// readFrame reads a row and checks its hash.
func readFrame(row pgx.Row, number uint16) (host.Frame, error) {
	var frame, epoch, first, count int64
	var previous, hash []byte
	f := host.Frame{Group: number}
	if err := row.Scan(&frame, &epoch, &first, &count, &previous, &hash, &f.Payload); err != nil {
		return host.Frame{}, err
	}
	f.Number, f.Epoch, f.First, f.Count = msg.FrameNumber(frame), msg.Epoch(epoch), msg.Position(first), uint32(count)
	copy(f.Previous[:], previous)
	if got := f.Hash(); string(got[:]) != string(hash) {
		return host.Frame{}, fmt.Errorf("%w: frame %d of log group %d has hash %x, want %x", host.ErrCorrupt, frame, number, got, hash)
	}
	return f, nil
}

// Oldest implements host.Log.
func (g *group) Oldest() msg.FrameNumber {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.oldest
}

// Seal implements host.Log: the database stores frames whole.
func (g *group) Seal() error { return g.usable() }

// Shortages implements host.Log.
func (g *group) Shortages() uint64 { return 0 }

// Room returns host.ErrFull while any log group of this node waits for space.
func (g *group) Room() error {
	if g.cluster.full.Load() > 0 {
		return errFull
	}
	return nil
}

var errFull = fmt.Errorf("%w: the disk of the database is full", host.ErrFull)

// Confirm commits a write, because a server that was replaced as the primary still answers
// reads.
func (g *group) Confirm(epoch msg.Epoch) error {
	_, owner := g.known()
	err := g.cluster.write(g.ctx, func(ctx context.Context, s *session) error {
		changed, err := s.change(ctx, `UPDATE log_group SET writes = writes + 1
			WHERE id = $1 AND epoch = $2 AND owner IS NOT DISTINCT FROM $3`, int(g.number), int64(epoch), owner)
		if err == nil && !changed {
			return host.ErrFenced
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("confirm epoch %d of log group %d: %w", epoch, g.number, err)
	}
	return nil
}
