//go:build integration

package outbox

// Goal: an outbox keeps no session that has become useless, neither in its pool nor in the database.

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connectTo(t *testing.T, address string) *conn {
	t.Helper()
	opened, err := Open(broker.Config{URL: address})
	must(t, err)
	t.Cleanup(opened.Close)
	return opened.(*conn)
}

// newServer returns a server with the table that readEvents reads.
func newServer(t *testing.T) *database.Server {
	fulltest.Slow(t, "starts PostgreSQL")
	t.Parallel()
	server := database.ForTest(t)
	execute(t, server, `CREATE TABLE events ()`)
	return server
}

func execute(t *testing.T, server *database.Server, sql string) {
	t.Helper()
	_, err := connectTo(t, server.URL()).pool.Exec(t.Context(), sql)
	must(t, err)
}

func (c *conn) readEvents(ctx context.Context) error {
	return c.transact(ctx, func(b *pgx.Batch) { b.Queue(`SELECT FROM events`) })
}

func TestAbandonedStatementEndsBehindPgBouncer(t *testing.T) {
	server := newServer(t)
	for _, mode := range []string{"session", "transaction"} {
		c := connectTo(t, server.PoolerForTest(t, "pool_mode = "+mode))
		must(t, database.AbandonAtLock(t.Context(), server.URL(), "events", c.readEvents))
		must(t, c.readEvents(t.Context()))
	}
}

func TestOutboxFollowsARotatedRole(t *testing.T) {
	server := newServer(t)
	execute(t, server, `CREATE ROLE a LOGIN IN ROLE holdfast; CREATE ROLE b LOGIN IN ROLE holdfast`)
	file := filepath.Join(t.TempDir(), "services")
	must(t, os.WriteFile(file, []byte("[shop]\nuser=a\n"), 0o600))
	c := connectTo(t, strings.Replace(server.URL(), "holdfast@", "", 1)+"?service=shop&servicefile="+file)
	must(t, c.readEvents(t.Context()))

	must(t, os.WriteFile(file, []byte("[shop]\nuser=b\n"), 0o600))
	execute(t, server, `DROP ROLE a`)

	if c.readEvents(t.Context()) == nil {
		t.Fatal("a dropped role has read the table")
	}
	must(t, c.readEvents(t.Context()))
}

// The open sessions are read-only and new ones are not, as after a name has moved to another server.
func TestOneReadOnlySessionReplacesAll(t *testing.T) {
	c := connectTo(t, newServer(t).URL())
	var releases []func()
	for range connectionsMax {
		session, err := c.pool.Acquire(t.Context())
		must(t, err)
		t.Cleanup(session.Release)
		releases = append(releases, session.Release)
		_, err = session.Exec(t.Context(), `SET default_transaction_read_only = on`)
		must(t, err)
	}
	for _, release := range releases {
		release()
	}

	if err := c.readEvents(t.Context()); !errors.Is(err, errReadOnly) {
		t.Fatalf("got %v, want %v", err, errReadOnly)
	}
	must(t, c.readEvents(t.Context()))
}
