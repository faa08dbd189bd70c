package postgres

import (
	"context"
	"io"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/holdfast-io/holdfast/internal/base/pgclient"
)

// This file stores a changed report without the goroutine of the beat, which may have no processor (docs/design/overload.md#the-notice).

// noticesMax bounds the notices between two beats. They fit into the buffer of a socket, so no write waits.
const noticesMax = 4

// notices writes reports to the session of the beat, past pgx. The database answers in order, so that is safe from the last
// write of one beat until the next beat begins, which first skips the answers. It is safe for concurrent use.
type notices struct {
	mu         sync.Mutex
	conn       io.Writer // nil: pgx may write, or there is no session
	written    string    // the last report, in a notice or a beat
	unanswered int
}

// sendNotice writes the report if it has changed. It does not wait for the answer: if the notice fails, a beat stores the report.
func (c *Cluster) sendNotice() {
	n := &c.notices
	n.mu.Lock()
	defer n.mu.Unlock()
	text := c.report.Load()
	if n.conn == nil || text == nil || *text == n.written || n.unanswered == noticesMax {
		return
	}
	n.written = *text
	n.unanswered++
	prefix := []byte(reportPrefix(c.self))
	f := pgproto3.NewFrontend(nil, n.conn)
	queueStatement(f, deleteNotesSQL, prefix)
	queueStatement(f, addNoteSQL, prefix, []byte(*text))
	f.Send(&pgproto3.Sync{})
	_ = f.Flush() // the next beat then misses the answer, and hangs up
}

func queueStatement(f *pgproto3.Frontend, sql string, arguments ...[]byte) {
	f.Send(&pgproto3.Parse{Query: sql})
	f.Send(&pgproto3.Bind{Parameters: arguments})
	f.Send(&pgproto3.Execute{})
}

// allowNotices follows the last write of a beat. The caller holds c.mu.
func (c *Cluster) allowNotices() {
	if c.session.IsClosed() {
		return // the socket may still be open, and a notice would begin after the cancel request
	}
	c.notices.mu.Lock()
	c.notices.conn = c.session.PgConn().Conn()
	c.notices.written = c.reportStored
	c.notices.mu.Unlock()
	c.sendNotice() // the report may have changed since the beat has read it
}

// forbid returns the number of answers that the session has to skip.
func (n *notices) forbid() (unanswered int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.conn = nil
	unanswered, n.unanswered = n.unanswered, 0
	return unanswered
}

// endNotices gives the session back to pgx. The caller holds c.mu. After an error, there is no session.
func (c *Cluster) endNotices(ctx context.Context) error {
	for left := c.notices.forbid(); left > 0; left-- {
		c.reportStored = reportUnknown
		if err := c.session.skipAnswer(ctx); err != nil {
			go c.session.cancelNotices(context.WithoutCancel(ctx), left)
			c.session = nil
			return err
		}
	}
	return nil
}

// cancelNotices ends unanswered notices in the database, and hangs up within pgclient.CancelWait. pgx cancels only
// statements that it has sent itself.
func (s *session) cancelNotices(ctx context.Context, unanswered int) {
	defer s.hangUp()
	ctx, cancel := context.WithTimeout(ctx, pgclient.CancelWait)
	defer cancel()
	for range unanswered {
		if s.IsClosed() || s.PgConn().CancelRequest(ctx) != nil || s.skipAnswer(ctx) != nil {
			return
		}
	}
}

// skipAnswer reads the answer to one notice.
func (s *session) skipAnswer(ctx context.Context) error {
	for {
		message, err := s.PgConn().ReceiveMessage(ctx)
		if _, isLast := message.(*pgproto3.ReadyForQuery); isLast || err != nil {
			return err
		}
	}
}

// reportUnknown differs from each report, so the next beat stores its own.
const reportUnknown = "\n"
