package outbox

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// This file notes where the rows begin that have offsets, but that no source has read. The next source of the topic
// must not take them for repeats. The note is in the row of the installation, so it needs no migration.

// notedUnread is the first such offset, or 0 if there is none. So a source that keeps up writes no notes.
const notedUnread = `coalesce((SELECT next_position FROM holdfast_outbox_topics WHERE topic = $1 || '/installation'), 0)`

// firstUnread is broker.Bounds.Unread. A node of release 0.5.0 passes rows without a note.
const firstUnread = `CASE WHEN ` + notedUnread + ` > 0 THEN greatest(` + notedUnread + `, passed_position) ELSE 0 END`

const noteUnread = `UPDATE holdfast_outbox_topics SET next_position = $2 WHERE topic = $1 || '/installation'`

// noteBacklog runs before the source gets the rows up to the position, so no row that had an effect counts as unread.
func (r *reader) noteBacklog(ctx context.Context, s *state) error {
	unread := max(r.next, r.past.End)
	if unread >= s.end {
		unread = 0
	}
	if unread == s.unread {
		return nil
	}
	return r.transact(ctx, func(b *pgx.Batch) { b.Queue(noteUnread, r.topic, unread) })
}
