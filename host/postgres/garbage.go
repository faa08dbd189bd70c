package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// garbage lists data that no node needs. It stays for garbageAge, because another node may be
// reading it to take the group over.
type garbage struct {
	frames  []trimmed
	slices  []discarded
	began   time.Time // when this node became the owner
	cleaned bool      // slices that earlier owners left behind are deleted
}

type trimmed struct {
	before msg.FrameNumber
	at     time.Time
}

type discarded struct {
	name
	at time.Time
}

const garbageAge = time.Minute

// takeExpired removes and returns what is old enough to be deleted: frames below a number, and
// slices. It reports whether slices of earlier owners may be deleted, too.
func (r *garbage) takeExpired(now time.Time) (before msg.FrameNumber, names []name, earlier bool) {
	for len(r.frames) > 0 && now.Sub(r.frames[0].at) >= garbageAge {
		before, r.frames = r.frames[0].before, r.frames[1:]
	}
	for len(r.slices) > 0 && now.Sub(r.slices[0].at) >= garbageAge {
		names, r.slices = append(names, r.slices[0].name), r.slices[1:]
	}
	earlier = !r.cleaned && !r.began.IsZero() && now.Sub(r.began) >= garbageAge
	r.cleaned = r.cleaned || earlier
	return before, names, earlier
}

// putBack undoes take.
func (r *garbage) putBack(before msg.FrameNumber, names []name, earlier bool) {
	r.frames = slices.Insert(r.frames, 0, trimmed{before: before})
	for _, n := range names {
		r.slices = slices.Insert(r.slices, 0, discarded{name: n})
	}
	r.cleaned = r.cleaned && !earlier
}

// replace notes that checkpoints were published, and discards the slices of those before.
func (g *group) replace(list []published) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range list {
		if old, ok := g.current[c.Partition]; ok && old.name != c.name {
			g.garbage.slices = append(g.garbage.slices, discarded{old.name, g.cluster.config.Now()})
		}
		g.current[c.Partition] = c
	}
}

// discard notes that no checkpoint will have the slices.
func (g *group) discard(n name) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.garbage.slices = append(g.garbage.slices, discarded{n, g.cluster.config.Now()})
}

// Trim implements host.Log. The last frame always stays: the next one follows it.
func (g *group) Trim(before msg.FrameNumber) error {
	g.mu.Lock()
	before = max(min(before, g.last.number), 1)
	if before <= g.oldest {
		g.mu.Unlock()
		return g.sweep()
	}
	g.mu.Unlock()
	epoch, owner := g.known()
	var rows int64
	err := g.repeat(func(ctx context.Context) error {
		tag, err := g.cluster.pool.Exec(ctx, `UPDATE log_group SET oldest = greatest(oldest, $4)
			WHERE id = $1 AND epoch = $2 AND owner IS NOT DISTINCT FROM $3`, int(g.number), epoch, owner, int64(before))
		rows = tag.RowsAffected()
		return err
	})
	if err == nil && rows == 0 {
		err = host.ErrFenced
	}
	if err != nil {
		return fmt.Errorf("trim log group %d: %w", g.number, err)
	}
	g.mu.Lock()
	g.oldest = max(g.oldest, before)
	g.garbage.frames = append(g.garbage.frames, trimmed{before, g.cluster.config.Now()})
	g.mu.Unlock()
	return g.sweep()
}

// deletedAtOnce bounds the rows that one transaction deletes, so that none of them is long.
const deletedAtOnce = 256

// The statements check again that nothing needs the rows: the group may have another owner, and
// an answer that was lost may have published slices that were aborted.
//
// They return the number of rows that they have chosen, and not of those that they have deleted. An earlier owner or an
// abandoned statement may delete some of them first, and the caller would take the rest for the last ones.
const (
	deleteFramesSQL = `WITH chosen AS (
		SELECT number FROM frame WHERE grp = $1 AND number >= $4 AND number < least($2, (SELECT oldest FROM log_group WHERE id = $1))
		ORDER BY number LIMIT $3
	), gone AS (DELETE FROM frame WHERE grp = $1 AND number >= $4 AND number = ANY (ARRAY(SELECT number FROM chosen)))
	SELECT count(*), coalesce(max(number) + 1, $4) FROM chosen`

	deleteSlicesSQL  = chooseSlicesSQL + `s.epoch = $2 AND s.id = $4` + deleteChosenSQL
	deleteEarlierSQL = chooseSlicesSQL + `s.epoch < $2 AND s.id <> ALL ($4)` + deleteChosenSQL

	chooseSlicesSQL = `WITH chosen AS (SELECT s.epoch, s.id, s.n FROM slice s WHERE s.grp = $1 AND `
	deleteChosenSQL = ` AND NOT EXISTS (SELECT FROM checkpoint c WHERE c.grp = s.grp AND c.epoch = s.epoch AND c.id = s.id) LIMIT $3
	), gone AS (DELETE FROM slice WHERE grp = $1 AND (epoch, id, n) IN (SELECT * FROM chosen))
	SELECT count(*) FROM chosen`
)

// sweepRegularly deletes garbage until Close, also while the log does not grow.
func (g *group) sweepRegularly() {
	for retry.Sleep(g.ctx, g.cluster.config.sweepEvery) {
		if err := g.sweep(); err != nil && g.usable() == nil {
			g.cluster.config.Logger.Warn("old data was not deleted: trying again later", "error", err)
		}
	}
}

// sweep deletes garbage that is old enough.
func (g *group) sweep() error {
	g.mu.Lock()
	epoch := int64(g.epoch)
	before, names, earlier := g.garbage.takeExpired(g.cluster.config.Now())
	kept := make([]int64, 0, len(g.garbage.slices))
	for _, d := range g.garbage.slices {
		kept = append(kept, d.id)
	}
	g.mu.Unlock()
	var err error
	if before > 0 {
		err = g.deleteFrames(before)
	}
	for _, n := range names {
		err = errors.Join(err, g.delete(deleteSlicesSQL, int64(n.epoch), n.id))
	}
	if earlier {
		err = errors.Join(err, g.delete(deleteEarlierSQL, epoch, kept))
	}
	if err != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.garbage.putBack(before, names, earlier)
	}
	return err
}

// deleteFrames deletes the trimmed frames below a number. It begins where the last deletion has ended, because an old
// snapshot, such as that of a dump, keeps deleted rows in the index, and each statement would read them all again.
func (g *group) deleteFrames(before msg.FrameNumber) error {
	g.deleting.Lock()
	defer g.deleting.Unlock()
	for rows := deletedAtOnce; rows == deletedAtOnce; {
		var next int64 // the statement may stop below before, so only its result is a safe bound
		err := g.repeat(func(ctx context.Context) error {
			return g.cluster.pool.QueryRow(ctx, deleteFramesSQL, int(g.number), int64(before), deletedAtOnce, g.deletedBelow).Scan(&rows, &next)
		})
		if err != nil {
			return fmt.Errorf("delete old data of log group %d: %w", g.number, err)
		}
		g.deletedBelow = next
	}
	return nil
}

// delete runs a statement until it finds no more rows.
func (g *group) delete(sql string, below int64, rest ...any) error {
	arguments := append([]any{int(g.number), below, deletedAtOnce}, rest...)
	for rows := int64(deletedAtOnce); rows == deletedAtOnce; {
		err := g.repeat(func(ctx context.Context) error {
			return g.cluster.pool.QueryRow(ctx, sql, arguments...).Scan(&rows)
		})
		if err != nil {
			return fmt.Errorf("delete old data of log group %d: %w", g.number, err)
		}
	}
	return nil
}
