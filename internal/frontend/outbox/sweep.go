package outbox

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// This file deletes old rows. Their retention counts from the time at which the source had passed them, because a
// backup of the server from before that time needs them. Each sweep notes the time in only one row.

const (
	retention         = 7 * 24 * time.Hour // a restored server can catch up with so much
	sweepEveryDefault = time.Minute
	sweptMax          = 10_000 // rows of one transaction; ten times a batch, so that sweeps keep up
)

// notePassed leaves a locked row to the next sweep.
const notePassed = `UPDATE holdfast_outbox SET passed_at = now() WHERE id = (
	SELECT id FROM holdfast_outbox WHERE topic = $1 AND position = $2::bigint - 1 AND passed_at IS NULL FOR NO KEY UPDATE SKIP LOCKED)`

// showPassed tells users which rows they may blank.
const showPassed = `UPDATE holdfast_outbox_topics SET passed_position = $2 WHERE topic = $1 AND passed_position <> $2`

// deleteRows returns the number of rows. It stops before a row that is locked or a copy, and so leaves no gap. The
// topic keeps the mark of the last one.
const deleteRows = `WITH old AS MATERIALIZED (
		SELECT id, position, (SELECT copy_of IS NULL FROM holdfast_outbox WHERE id = oldest.id FOR UPDATE SKIP LOCKED) IS TRUE AS free
		FROM (
			SELECT id, position FROM holdfast_outbox WHERE topic = $1 AND position < $2 AND position <= (
				SELECT position FROM holdfast_outbox WHERE topic = $1 AND passed_at < now() - make_interval(secs => $3)
				ORDER BY passed_at DESC LIMIT 1)
			ORDER BY position LIMIT $4
		) AS oldest
	), expired AS (
		SELECT id FROM old WHERE position < (SELECT coalesce(min(position), $2) FROM old WHERE NOT free)
	), deleted AS (
		DELETE FROM holdfast_outbox AS o USING expired WHERE o.id = expired.id RETURNING o.position, o.mark
	), noted AS (
		UPDATE holdfast_outbox_topics SET deleted_position = last.position, deleted_mark = last.mark
		FROM (SELECT position, mark FROM deleted ORDER BY position DESC LIMIT 1) AS last
		WHERE topic = $1 AND (deleted_position IS NULL OR deleted_position < last.position)
	)
	SELECT count(*) FROM deleted`

// sweep does nothing until it is due. The position of the reader must be durable, and checked.
func (r *reader) sweep(ctx context.Context) error {
	if time.Now().Before(r.sweepAt) {
		return nil
	}
	var count int
	err := r.transact(ctx, func(b *pgx.Batch) {
		b.Queue(lockTopic, r.topic)
		b.Queue(mergeCopies, r.topic, sweptMax)
		b.Queue(notePassed, r.topic, r.next)
		b.Queue(showPassed, r.topic, r.next)
		b.Queue(deleteRows, r.topic, r.next, retention.Seconds(), sweptMax).QueryRow(func(row pgx.Row) error { return row.Scan(&count) })
	})
	if count < sweptMax {
		r.sweepAt = time.Now().Add(r.sweepEvery)
	}
	return err
}
