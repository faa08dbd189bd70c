package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// DatabaseWaitDefault is the default of Config.DatabaseWait.
const DatabaseWaitDefault = time.Minute

const (
	// databasePause is the time between two attempts to reach the database at the start.
	databasePause = 250 * time.Millisecond
	// databaseLogEvery is the time between two lines in the log about them.
	databaseLogEvery = 10 * time.Second
)

// openFirst is open for the start of the node, which may come before that of the database.
func (m *membership) openFirst(ctx context.Context) (host.Cluster, net.Listener, error) {
	s, began := m.server, time.Now()
	limit := cmp.Or(s.config.DatabaseWait, DatabaseWaitDefault)
	s.gate.explain(func() error { return errors.New("the node is connecting to the database") })
	for logged := (time.Time{}); ; {
		cluster, listener, err := m.open(ctx)
		switch {
		case err == nil || limit < 0 || !isAway(err):
			return cluster, listener, err
		case time.Since(began) > limit:
			return nil, nil, fmt.Errorf("no database within %v (--database-wait): %w", limit, err)
		case time.Since(logged) > databaseLogEvery && ctx.Err() == nil:
			logged = time.Now()
			s.config.Logger.Warn("waiting for the database: start it, or check --cluster", "limit_ms", limit.Milliseconds(), "error", err)
		}
		s.gate.explain(func() error { return readiness.WithCause("the node waits for the database", err) })
		if !retry.Sleep(ctx, databasePause) {
			return nil, nil, ctx.Err()
		}
	}
}

// cannotConnectNow is the code of a PostgreSQL that is starting or stopping.
const cannotConnectNow = "57P03"

// isAway reports whether an error means that the database does not run or cannot be reached. Other
// answers of the database need a person.
func isAway(err error) bool {
	var answer interface{ SQLState() string }
	if errors.As(err, &answer) {
		return answer.SQLState() == cannotConnectNow
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return failed.Op == "dial" || failed.Op == "read"
	}
	_, unknown := errors.AsType[*net.DNSError](err)
	return unknown || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
