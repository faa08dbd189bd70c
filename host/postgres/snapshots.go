package postgres

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// published is a current checkpoint with the name and the number of its slices.
type published struct {
	host.Checkpoint
	name
	slices int
}

// name names the slices of a checkpoint: the epoch in which it was written, and a random id.
type name struct {
	epoch msg.Epoch
	id    int64
}

const currentSQL = `
SELECT partition, epoch, id, start, "end", frame, bytes, slices FROM checkpoint WHERE grp = $1 ORDER BY partition`

// Current implements host.Snapshots.
func (g *group) Current() ([]host.Checkpoint, error) {
	current, err := g.readCurrent()
	if err != nil {
		return nil, fmt.Errorf("list the checkpoints of log group %d: %w", g.number, err)
	}
	list := make([]host.Checkpoint, 0, len(current))
	for _, c := range current {
		list = append(list, c.Checkpoint)
	}
	sorting.Slice(list, func(a, b host.Checkpoint) int { return int(a.Partition) - int(b.Partition) })
	return list, nil
}

func (g *group) readCurrent() (map[msg.Partition]published, error) {
	if err := g.usable(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(g.ctx, g.cluster.config.answerTimeout)
	defer cancel()
	rows, err := g.cluster.pool.Query(ctx, currentSQL, int(g.number))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	current := map[msg.Partition]published{}
	for rows.Next() {
		var partition int
		var epoch, start, end, frame int64
		var c published
		if err := rows.Scan(&partition, &epoch, &c.id, &start, &end, &frame, &c.Bytes, &c.slices); err != nil {
			return nil, err
		}
		c.epoch = msg.Epoch(epoch)
		c.Partition, c.Start, c.End, c.Frame = msg.Partition(partition), msg.Index(start), msg.Index(end), msg.FrameNumber(frame)
		current[c.Partition] = c
	}
	if err := rows.Err(); err != nil {
		return nil, err
	}
	if err := g.refuseConverted(ctx); err != nil { // after the list, which the first manifest deletes
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.current = maps.Clone(current)
	return current, nil
}

// slicesSQL reads slices by their name, so that a follower can load a checkpoint that the owner
// has replaced since it was listed.
const slicesSQL = `SELECT n, body FROM slice WHERE grp = $1 AND epoch = $2 AND id = $3 ORDER BY n`

// Slices implements host.Snapshots.
func (g *group) Slices(c host.Checkpoint) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if err := g.eachSlice(c, func(slice []byte) bool { return yield(slice, nil) }); err != nil {
			yield(nil, fmt.Errorf("read the checkpoint of partition %d: %w", c.Partition, err))
		}
	}
}

func (g *group) eachSlice(c host.Checkpoint, yield func([]byte) bool) error {
	g.mu.Lock()
	listed, ok := g.current[c.Partition]
	g.mu.Unlock()
	if c.Bytes = listed.Bytes; !ok || c != listed.Checkpoint {
		return fmt.Errorf("%w: it is not current", host.ErrTrimmed)
	}
	count, stopped := 0, false
	err := g.stream(func(row pgx.Row) (bool, error) {
		var n int
		var body []byte
		if err := row.Scan(&n, &body); err != nil || n != count {
			return false, err
		}
		count++
		stopped = !yield(body)
		return !stopped, nil
	}, slicesSQL, int(g.number), int64(listed.epoch), listed.id)
	if err != nil || stopped || count == listed.slices {
		return err
	}
	switch current, err := g.readCurrent(); {
	case errors.Is(err, errConverted):
		return fmt.Errorf("%w: a manifest has replaced it", host.ErrTrimmed)
	case err != nil:
		return err
	case current[c.Partition].name != listed.name:
		return fmt.Errorf("%w: the owner has replaced it", host.ErrTrimmed)
	}
	return fmt.Errorf("%w: slice %d of %d is missing", host.ErrCorrupt, count, listed.slices)
}

// Create implements host.Snapshots.
func (g *group) Create(p msg.Partition) (host.SnapshotWriter, error) {
	if err := g.usable(); err != nil {
		return nil, err
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // never fails
	epoch, _ := g.known()
	return &snapshotWriter{group: g, partition: p, name: name{msg.Epoch(epoch), int64(binary.BigEndian.Uint64(id[:]) >> 1)}}, nil
}

// snapshotWriter implements host.SnapshotWriter. Each slice is a transaction.
type snapshotWriter struct {
	name
	group     *group
	partition msg.Partition
	slices    int
	bytes     int64
	synced    bool
	aborted   bool
	named     bool // a published checkpoint has its slices
}

const sliceSQL = `INSERT INTO slice (grp, epoch, id, n, body) VALUES ($1, $2, $3, $4, $5) ON CONFLICT DO NOTHING`

// Write implements host.SnapshotWriter.
func (w *snapshotWriter) Write(slice []byte) error {
	if w.synced || w.aborted {
		return fmt.Errorf("write the checkpoint of partition %d: it has ended", w.partition)
	}
	if slice == nil {
		slice = []byte{} // nil is NULL
	}
	err := w.group.repeat(func(ctx context.Context) error {
		_, err := w.group.cluster.pool.Exec(ctx, sliceSQL, int(w.group.number), int64(w.epoch), w.id, w.slices, slice)
		return err
	})
	if err != nil {
		return fmt.Errorf("write the checkpoint of partition %d: %w", w.partition, err)
	}
	w.slices++
	w.bytes += int64(len(slice))
	return nil
}

// Sync implements host.SnapshotWriter.
func (w *snapshotWriter) Sync() error {
	if w.aborted {
		return fmt.Errorf("sync the checkpoint of partition %d: it was aborted", w.partition)
	}
	w.synced = true
	return nil
}

// Abort implements host.SnapshotWriter.
func (w *snapshotWriter) Abort() {
	if !w.named && !w.aborted {
		w.aborted = true
		w.group.discard(w.name)
	}
}

// publishSQL makes checkpoints current if the group is as this node knows it and all slices
// are there. It is one statement, so that all become current or none.
const publishSQL = `
WITH new AS (
	SELECT * FROM unnest($4::integer[], $5::bigint[], $6::bigint[], $7::bigint[], $8::bigint[], $9::bigint[], $10::bigint[], $11::integer[])
		AS t (partition, epoch, id, start, "end", frame, bytes, slices)
), own AS (
	SELECT id FROM log_group WHERE id = $1 AND epoch = $2 AND owner IS NOT DISTINCT FROM $3 FOR SHARE
)
INSERT INTO checkpoint (grp, partition, epoch, id, start, "end", frame, bytes, slices)
SELECT own.id, new.* FROM own, new
WHERE NOT EXISTS (
	SELECT FROM new n WHERE n.slices <> (SELECT count(*) FROM slice s WHERE s.grp = $1 AND s.epoch = n.epoch AND s.id = n.id)
)
ON CONFLICT (grp, partition) DO UPDATE SET epoch = excluded.epoch, id = excluded.id, start = excluded.start,
	"end" = excluded."end", frame = excluded.frame, bytes = excluded.bytes, slices = excluded.slices`

// Publish implements host.Snapshots.
func (g *group) Publish(list []host.Published) error {
	next, err := g.plan(list)
	if err != nil || len(next) == 0 {
		return err
	}
	epoch, owner := g.known()
	arguments := append([]any{int(g.number), epoch, owner}, columns(next)...)
	var rows int64
	err = g.repeat(func(ctx context.Context) error {
		tag, err := g.cluster.pool.Exec(ctx, publishSQL, arguments...)
		rows = tag.RowsAffected()
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("publish checkpoints of log group %d: %w", g.number, err)
	case rows != int64(len(next)):
		return fmt.Errorf("publish checkpoints of log group %d: %w, or slices are missing", g.number, host.ErrFenced)
	}
	for _, p := range list {
		if w, ok := p.Writer.(*snapshotWriter); ok {
			w.named = true
		}
	}
	g.replace(next)
	return nil
}

// plan returns the checkpoints as they will be, with the names of their slices.
func (g *group) plan(list []host.Published) ([]published, error) {
	current, err := g.readCurrent()
	if err != nil {
		return nil, fmt.Errorf("publish checkpoints of log group %d: %w", g.number, err)
	}
	next, planned := make([]published, 0, len(list)), map[msg.Partition]bool{}
	for _, p := range list {
		c, err := planOne(p, current)
		if err == nil && planned[c.Partition] {
			err = errors.New("it is in the list twice")
		}
		if err != nil {
			return nil, fmt.Errorf("publish the checkpoint of partition %d: %w", p.Checkpoint.Partition, err)
		}
		planned[c.Partition], next = true, append(next, c)
	}
	return next, nil
}

func planOne(p host.Published, current map[msg.Partition]published) (published, error) {
	c := published{Checkpoint: p.Checkpoint}
	if p.Writer == nil {
		old, ok := current[c.Partition]
		if !ok {
			return c, errors.New("it has no writer, and none is current")
		}
		c.name, c.slices, c.Bytes = old.name, old.slices, old.Bytes
		return c, nil
	}
	w, ok := p.Writer.(*snapshotWriter)
	switch {
	case !ok:
		return c, fmt.Errorf("its writer is a %T of another host", p.Writer)
	case w.partition != c.Partition:
		return c, fmt.Errorf("its writer was created for partition %d", w.partition)
	case !w.synced || w.aborted:
		return c, errors.New("its writer was not synced")
	}
	c.name, c.slices, c.Bytes = w.name, w.slices, w.bytes
	return c, nil
}

// columns returns checkpoints as one array for each column.
func columns(list []published) []any {
	partition, count := make([]int32, len(list)), make([]int32, len(list))
	numbers := make([][]int64, 6)
	for n := range numbers {
		numbers[n] = make([]int64, len(list))
	}
	for i, c := range list {
		partition[i], count[i] = int32(c.Partition), int32(c.slices)
		for n, v := range []int64{int64(c.epoch), c.id, int64(c.Start), int64(c.End), int64(c.Frame), c.Bytes} {
			numbers[n][i] = v
		}
	}
	return []any{partition, numbers[0], numbers[1], numbers[2], numbers[3], numbers[4], numbers[5], count}
}

// repeat calls a request that may run twice until the database answers.
func (g *group) repeat(request func(ctx context.Context) error) error {
	for pause := (backoff{}); ; {
		ctx, cancel := context.WithTimeout(g.ctx, g.cluster.config.answerTimeout)
		err := request(ctx)
		cancel()
		if err == nil || !isTransient(err) {
			return err
		}
		if hasCode(err, diskFull) {
			return fmt.Errorf("%w: %w", host.ErrFull, err)
		}
		if pause == (backoff{}) && g.usable() == nil { // once for each outage
			g.cluster.config.Logger.Warn("database does not answer", "group", g.number, "error", err)
		}
		if !pause.wait(g.ctx) {
			return err
		}
	}
}
