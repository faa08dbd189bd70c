package postgres

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/holdfast-io/holdfast/host"
)

// session is a connection that notices when the database does not keep its promise.
type session struct {
	*pgx.Conn
	warned bool // a commit was confirmed before a synchronous standby had it
}

// dial opens a session with one server.
func dial(ctx context.Context, server *pgx.ConnConfig) (*session, error) {
	s := &session{}
	config := server.Copy()
	config.RuntimeParams["plan_cache_mode"] = "force_generic_plan" // or each array would get a new plan
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		s.warned = s.warned || n.SeverityUnlocalized == "WARNING"
	}
	var err error
	if s.Conn, err = pgx.ConnectConfig(ctx, config); err != nil {
		return nil, err
	}
	s.warned = false // a warning at login is about settings or collations
	return s, nil
}

// errUnconfirmed reports a commit that a synchronous standby may not have.
var errUnconfirmed = errors.New("the database did not wait for its synchronous standby")

// confirmed returns errUnconfirmed if the database warned since the last call.
func (s *session) confirmed() error {
	if s.warned {
		s.warned = false
		return errUnconfirmed
	}
	return nil
}

// hangUp closes a connection whose last answer is unknown. The database may still work on
// its last request.
func (s *session) hangUp() {
	if s == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = s.Close(ctx) // the connection may be broken
}

// transient are classes and codes of errors after which the same request may succeed: the
// connection, the resources or the role of the server failed.
var transient = []string{"08", "40", "53", "57", "58", "25006", "25P03"}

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
