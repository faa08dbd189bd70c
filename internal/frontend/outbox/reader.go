package outbox

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// The pause between two polls doubles while nothing arrives. Its maximum is the delay of a row in a quiet topic.
const (
	pollPauseMin = 5 * time.Millisecond
	pollPauseMax = 100 * time.Millisecond
)

const claimTopic = `UPDATE holdfast_outbox_topics SET source = $2 WHERE topic = $1 AND source IS NULL`

// selectState has the mark of the row before a position, also if the retention has deleted that row.
const selectState = `SELECT id, coalesce(source, ''), next_position,
		EXISTS (SELECT FROM holdfast_outbox WHERE topic = $1 AND position IS NULL),
		coalesce((SELECT mark FROM holdfast_outbox WHERE topic = $1 AND position = $2::bigint - 1),
			CASE WHEN deleted_position = $2::bigint - 1 THEN deleted_mark END, 0)
	FROM holdfast_outbox_topics WHERE topic = $1`

// selectRows leaves out the rows that begin after a number of bytes. PostgreSQL knows a length without the value.
const selectRows = `SELECT position, mark, created_at, key, value, headers FROM (
		SELECT position, mark, created_at, key, value, headers,
			sum(octet_length(key) + coalesce(octet_length(value), 0) + coalesce(octet_length(headers::text), 0))
			OVER (ORDER BY position ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS before
		FROM holdfast_outbox WHERE topic = $1 AND position >= $2 AND position < $2::bigint + $3::bigint
	) AS next WHERE coalesce(before, 0) < $4 ORDER BY position`

// reader reads one topic for its source.
type reader struct {
	*conn
	source, topic string
	id            string // of the topic
	next          uint64
	mark          uint64    // of the row before next; 0: unknown
	sweepAt       time.Time // of the next sweep
}

// OpenReader implements broker.Conn. The first source of a topic becomes its only one.
func (c *conn) OpenReader(ctx context.Context, source, topic string, from broker.Position) (broker.Reader, error) {
	if len(from.Next) != 1 {
		return nil, fmt.Errorf("%w: it has %d partitions, and an outbox has one", broker.ErrPositionLost, len(from.Next))
	}
	r := &reader{conn: c, source: source, topic: topic, id: from.ID, next: from.Next[0]}
	if len(from.Stamps) > 0 {
		r.mark = from.Stamps[0]
	}
	return r, c.transact(ctx, func(b *pgx.Batch) {
		b.Queue(addTopic, topic)
		b.Queue(claimTopic, topic, source)
	})
}

// state describes a topic at the position of its reader.
type state struct {
	id, source string // empty if the topic has no row
	end        uint64
	waiting    bool   // some rows have no offset
	mark       uint64 // of the row before the position; 0: there is none
}

// row is a record with its mark.
type row struct {
	broker.Record
	mark uint64
}

// Read implements broker.Reader.
func (r *reader) Read(ctx context.Context, recordsMax, bytesMax int) (broker.Batch, error) {
	for pause := pollPauseMin; ; {
		s, rows, err := r.poll(ctx, recordsMax, bytesMax)
		if err == nil {
			err = r.check(&s, rows)
		}
		if err == nil {
			err = r.sweep(ctx)
		}
		switch {
		case err != nil:
			return broker.Batch{}, err
		case len(rows) > 0:
			return r.take(rows, bytesMax), nil
		case s.waiting:
			if _, err := r.number(ctx, r.topic); err != nil {
				return broker.Batch{}, err
			}
		case !retry.Sleep(ctx, pause):
			return broker.Batch{}, ctx.Err()
		default:
			pause = min(2*pause, pollPauseMax)
		}
	}
}

// poll reads the state first, so the rows have all that it counts.
func (r *reader) poll(ctx context.Context, recordsMax, bytesMax int) (s state, rows []row, err error) {
	err = r.transact(ctx, func(b *pgx.Batch) {
		b.Queue(selectState, r.topic, r.next).Query(func(found pgx.Rows) error {
			_, err := pgx.ForEachRow(found, []any{&s.id, &s.source, &s.end, &s.waiting, &s.mark}, func() error { return nil })
			return err
		})
		b.Queue(selectRows, r.topic, r.next, recordsMax, bytesMax).Query(func(found pgx.Rows) (err error) {
			rows, err = pgx.CollectRows(found, scanRow)
			return err
		})
	})
	return s, rows, err
}

func scanRow(found pgx.CollectableRow) (r row, err error) {
	var created time.Time
	var headers []byte
	if err := found.Scan(&r.Offset, &r.mark, &created, &r.Key, &r.Value, &headers); err != nil {
		return r, err
	}
	r.Time = msg.TimeOf(created)
	r.Null = r.Value == nil
	r.Headers, err = headersOf(headers)
	return r, err
}

// headersOf returns the members of a JSON object, after the default content type. The last one counts.
func headersOf(object []byte) ([]msg.Header, error) {
	headers := []msg.Header{{Name: "content-type", Value: "application/json"}}
	if object == nil {
		return headers, nil
	}
	var members map[string]json.RawMessage
	err := json.Unmarshal(object, &members)
	for _, name := range slices.Sorted(maps.Keys(members)) {
		h := msg.Header{Name: name}
		if json.Unmarshal(members[name], &h.Value) != nil {
			h.Value = string(members[name])
		}
		headers = append(headers, h)
	}
	return headers, err
}

// check returns an error unless the rows continue what the reader has read.
func (r *reader) check(s *state, rows []row) error {
	switch {
	case s.id != r.id:
		return fmt.Errorf("%w: the table holdfast_outbox_topics was created again, or is in another database", broker.ErrPositionLost)
	case s.source != r.source:
		return fmt.Errorf("the topic belongs to the source %q: keep one source; to hand it over, run "+
			"UPDATE holdfast_outbox_topics SET source = NULL WHERE topic = '%s'", s.source, strings.ReplaceAll(r.topic, "'", "''"))
	case r.next > s.end:
		return fmt.Errorf("%w: the outbox ends at offset %d, before %d: the database was restored", broker.ErrPositionLost, s.end, r.next)
	case r.mark != 0 && s.mark != r.mark:
		return fmt.Errorf("%w: offset %d does not have the row that was read: the table was restored, emptied or created again",
			broker.ErrPositionLost, r.next-1)
	case r.next < s.end && len(rows) == 0, len(rows) > 0 && rows[0].Offset != r.next:
		return fmt.Errorf("%w: the row at offset %d was deleted before it was read", broker.ErrPositionLost, r.next)
	}
	return nil
}

// take returns the rows up to a gap or a number of bytes, and moves the position.
func (r *reader) take(rows []row, bytesMax int) (b broker.Batch) {
	for n := range rows {
		if bytesMax -= rows[n].Size(); n > 0 && (bytesMax < 0 || rows[n].Offset != r.next) {
			break
		}
		b.Records = append(b.Records, rows[n].Record)
		r.next = rows[n].Offset + 1
		r.mark = rows[n].mark
	}
	b.Next = []uint64{r.next}
	b.Stamps = []uint64{r.mark}
	return b
}

// Close implements broker.Reader.
func (*reader) Close() {}
