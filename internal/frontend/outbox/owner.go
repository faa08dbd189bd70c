package outbox

import (
	"strings"

	"github.com/jackc/pgx/v5"
)

// This file gives a topic to one source of one installation (docs/design/sources-and-sinks.md#values-owners-and-settings). The
// schema is the user's, and release 0.5.0 compares the column source with a name. So the installation has a row of its own,
// whose name no topic can have.

// owner is SOURCE@INSTALLATION, or only the source if its installation has no id.
const owner = `concat_ws('@', source, (SELECT source FROM holdfast_outbox_topics WHERE topic = $1 || '/installation'))`

const (
	addInstallation = `INSERT INTO holdfast_outbox_topics (topic, source, next_position) SELECT topic || '/installation', nullif($3, ''), 0 `

	claimTopic = `WITH claimed AS (UPDATE holdfast_outbox_topics SET source = $2 WHERE topic = $1 AND source IS NULL RETURNING topic) ` +
		addInstallation + `FROM claimed ON CONFLICT (topic) DO UPDATE SET source = excluded.source`

	// completeClaim is for a source that has read the topic with a node of release 0.5.0.
	completeClaim = addInstallation + `FROM holdfast_outbox_topics WHERE topic = $1 AND source = $2 AND id = $4 ON CONFLICT (topic) DO NOTHING`
)

// claim queues the statements that take a topic without an owner.
func (r *reader) claim(b *pgx.Batch) {
	name, installation, _ := strings.Cut(r.source, "@")
	b.Queue(claimTopic, r.topic, name, installation)
	if r.mark != 0 {
		b.Queue(completeClaim, r.topic, name, installation, r.id)
	}
}
