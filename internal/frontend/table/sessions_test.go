//go:build integration

package table

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	testdb "github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// rigAt returns a rig whose tables use an address of a server.
func rigAt(t *testing.T, server *testdb.Server, address string) rig {
	r := rig{T: t}
	var err error
	r.open, err = Open(address, nil)
	r.want("", err)
	r.conn, err = pgx.Connect(t.Context(), server.URL())
	r.want("", err)
	t.Cleanup(func() { _ = r.conn.Close(context.Background()) })
	return r
}

func TestAbandonedStatementEndsBehindPgBouncer(t *testing.T) {
	fulltest.Slow(t, "starts PostgreSQL")
	server := testdb.ForTest(t)
	for _, mode := range []string{"session", "transaction"} {
		r := rigAt(t, server, server.PoolerForTest(t, "pool_mode = "+mode))
		seats := r.table("seats", "s", 1)
		r.want("", seats.Begin(t.Context(), texts))

		r.want("", testdb.AbandonAtLock(t.Context(), server.URL(), "holdfast_sinks", func(ctx context.Context) error {
			return seats.CompleteExcept(ctx, nil)
		}))
	}
}

func TestSinkFollowsARotatedRole(t *testing.T) {
	fulltest.Slow(t, "starts PostgreSQL")
	server := testdb.ForTest(t)
	file := filepath.Join(t.TempDir(), "services")
	r := rigAt(t, server, server.URL())
	r.want("", r.table("seats", "s", 1).Begin(t.Context(), texts))
	r.execute(`CREATE ROLE a LOGIN IN ROLE holdfast; CREATE ROLE b LOGIN IN ROLE holdfast`)
	r.want("", os.WriteFile(file, []byte("[shop]\nuser=a\n"), 0o600))
	seats := rigAt(t, server, strings.Replace(server.URL(), "holdfast@", "", 1)+"?service=shop&servicefile="+file).table("seats", "s", 1)
	r.want("", r.write(seats, 0, 5))

	r.want("", os.WriteFile(file, []byte("[shop]\nuser=b\n"), 0o600))
	r.execute(`DROP ROLE a`)

	r.want("permission denied", r.write(seats, 5, 7))
	r.want("", r.write(seats, 5, 7))
}
