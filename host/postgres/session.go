package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/pgclient"
)

// session is a connection with the settings that notices when the database does not keep its promise.
type session struct {
	*pgx.Conn
	names, values []string // of the settings
	unconfirmed   error    // a commit was confirmed before a synchronous standby had it
	generation    int64    // of the writers, before this one logged in
}

// login opens a connection without the settings.
func (e *endpoint) login(ctx context.Context, onNotice pgconn.NoticeHandler) (*pgx.Conn, error) {
	config, err := e.config()
	if err != nil {
		return nil, err
	}
	config.OnNotice = onNotice
	conn, err := pgx.ConnectConfig(ctx, config)
	switch {
	case err == nil:
		registerPayloads(conn.TypeMap())
		return conn, nil
	case errors.Is(err, errNoProcess):
		err = fmt.Errorf("%w: %w", err, context.DeadlineExceeded)
	case hasCode(err, tooManyConnections):
		err = fmt.Errorf("%w; a node needs at least %d connections", err, connectionsMin)
	case !e.isLocal() && strings.Contains(err.Error(), "server refused TLS"): // pgx has no value for it
		err = fmt.Errorf("%w; another machine is reached without TLS only with sslmode=disable", err)
	}
	return nil, oneLine{err}
}

// oneLine is an error without line breaks. pgx has a line for each way to connect.
type oneLine struct{ error }

func (e oneLine) Error() string { return strings.Join(strings.Fields(e.error.Error()), " ") }
func (e oneLine) Unwrap() error { return e.error }

// dial opens a session with the primary.
func (c *Cluster) dial(ctx context.Context) (*session, error) {
	s := &session{}
	var err error
	s.Conn, err = c.history.primary.Load().login(ctx, func(conn *pgconn.PgConn, n *pgconn.Notice) {
		// The text may be translated. The routine has warnings only for a wait that was given up.
		if c.warnings.notice(conn, n); strings.HasPrefix(n.Routine, "SyncRep") && n.SeverityUnlocalized == "WARNING" {
			s.unconfirmed = fmt.Errorf("the database did not wait for its synchronous standby: %s", n.Message)
		}
	})
	if err != nil {
		return nil, err
	}
	all := maps.Clone(c.target.settings)
	all["plan_cache_mode"] = "force_generic_plan" // or each array would get a new plan
	s.names, s.values = all.arrays()
	ctx, cancel := context.WithTimeout(ctx, c.config.answerTimeout)
	defer cancel()
	if err := configure(ctx, s.Conn, all); err != nil {
		s.hangUp()
		return nil, err
	}
	return s, nil
}

// send runs statements in one transaction and one round trip. A pooler may begin to share its
// server processes at any time, so behind one the transaction reads the settings back. After
// errShared, it may have committed without them.
func (s *session) send(ctx context.Context, batch *pgx.Batch) error {
	return s.receive(s.write(ctx, batch))
}

// write is the first half of send.
func (s *session) write(ctx context.Context, batch *pgx.Batch) pgx.BatchResults {
	if !isPooled(s.Conn) {
		return s.SendBatch(ctx, batch)
	}
	checked := &pgx.Batch{}
	checked.Queue(readBackSQL, s.names, s.values).QueryRow(func(row pgx.Row) error { return scanReadBack(s.Conn, row) })
	checked.QueuedQueries = append(checked.QueuedQueries, batch.QueuedQueries...)
	return s.SendBatch(ctx, checked)
}

// receive is the second half of send. It only reads.
func (s *session) receive(results pgx.BatchResults) error {
	err := results.Close()
	if hasCode(err, unknownStatement) && isPooled(s.Conn) {
		return errShared
	}
	return err
}

// change sends one statement, and reports whether it has changed a row.
func (s *session) change(ctx context.Context, sql string, arguments ...any) (changed bool, err error) {
	batch := &pgx.Batch{}
	batch.Queue(sql, arguments...).Exec(func(tag commandTag) error {
		changed = tag.RowsAffected() > 0
		return nil
	})
	err = s.send(ctx, batch)
	return changed, err
}

// query sends one statement, and calls read for its only row.
func (s *session) query(ctx context.Context, read func(pgx.Row) error, sql string, arguments ...any) error {
	batch := &pgx.Batch{}
	batch.Queue(sql, arguments...).QueryRow(read)
	return s.send(ctx, batch)
}

// confirmed returns an error if a synchronous standby may lack a commit since the last call.
func (s *session) confirmed() (err error) {
	err, s.unconfirmed = s.unconfirmed, nil
	return err
}

// warnings logs the warnings of the database.
type warnings struct {
	logger *slog.Logger
	mu     sync.Mutex
	logged map[string]time.Time // by the routine of the server, which has a limited number
}

// warningPause is the time between two warnings of one kind. Some come with each commit.
const warningPause = time.Minute

func (w *warnings) notice(_ *pgconn.PgConn, n *pgconn.Notice) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n.SeverityUnlocalized == "WARNING" && time.Since(w.logged[n.Routine]) > warningPause {
		w.logged[n.Routine] = time.Now()
		w.logger.Warn("the database warns", "text", n.Message, "detail", n.Detail, "hint", n.Hint, "code", n.Code)
	}
}

// hangUp closes a connection whose last answer is unknown. The database may still work on
// its last request.
func (s *session) hangUp() {
	if s == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	dropIfBroken(s.Conn)
	_ = s.Close(ctx) // the connection may be broken
}

// dropIfBroken closes the socket of a connection that pgx has given up. It does not wait. Only a pooler needs the socket
// for a cancel request, so a direct connection frees its place at once.
func dropIfBroken(conn *pgx.Conn) {
	if isPooled(conn) {
		pgclient.DropIfBroken(conn)
	} else if conn.IsClosed() {
		_ = conn.PgConn().Conn().Close() // pgx may have closed it
	}
}

// transient are classes and codes of errors after which the same request may succeed: the
// connection, the resources or the role of the server failed.
var transient = []string{"08", "40", "53", "57", "58", "25006", "25P03", "25P04"}

// final are errors that do not come from the connection.
var final = []error{host.ErrFenced, host.ErrDead, host.ErrCorrupt, fs.ErrClosed, pgx.ErrNoRows, context.Canceled}

// diskFull is the code of an error for lack of space.
const diskFull = "53100"

// isTransient reports whether an error leaves the fate of a request open, or may go away.
func isTransient(err error) bool {
	var e *pgconn.PgError
	if !errors.As(err, &e) {
		return !slices.ContainsFunc(final, func(f error) bool { return errors.Is(err, f) })
	}
	for _, class := range transient {
		if strings.HasPrefix(e.Code, class) {
			return true
		}
	}
	return false
}

func hasCode(err error, code string) bool {
	var e *pgconn.PgError
	return errors.As(err, &e) && e.Code == code
}
