//go:build integration

package postgres

// Goal: the pool and the writers follow the beat to another user or server, and otherwise keep their sessions.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// rotating returns an address with a service file, and a function that creates a user and writes it into that file. The
// tables belong to the tenant's role, of which each user is a member.
func (d *tenant) rotating(t *testing.T) (service string, rotate func(suffix string)) {
	must(t, join(t, d.url).cluster.Close())
	file := filepath.Join(t.TempDir(), "services")
	return fmt.Sprintf("postgres://%s/%s?service=shop&servicefile=%s", address(t, server), d.name, file), func(suffix string) {
		d.run(t, `CREATE ROLE NAME`+suffix+` LOGIN IN ROLE NAME`)
		must(t, os.WriteFile(file, []byte("[shop]\nuser="+d.name+suffix+"\n"), 0o600))
	}
}

func TestAllSessionsFollowARotatedRole(t *testing.T) {
	d := newTenant(t)
	d.run(t, `REVOKE EXECUTE ON FUNCTION pg_control_system, pg_postmaster_start_time FROM PUBLIC`)
	service, rotate := d.rotating(t)
	rotate("a")
	w := own(t, service)
	beat(t, w.cluster)

	rotate("b")
	d.run(t, `DROP ROLE NAMEa`)

	awaitBeat(t, w.cluster, "<nil>")
	must(t, w.work(t.Context()))
}

func TestSessionsWithSetRoleOutliveTheirUser(t *testing.T) {
	d := newTenant(t)
	service, rotate := d.rotating(t)
	rotate("a")
	d.run(t, `ALTER ROLE NAMEa SET ROLE NAME`)
	w := own(t, service)
	beat(t, w.cluster)

	rotate("b")
	d.run(t, `DROP ROLE NAMEa`)

	must(t, w.work(t.Context()))
}

func TestBusySessionsFinishBeforeTheyAreReplaced(t *testing.T) {
	d := newTenant(t)
	service, rotate := d.rotating(t)
	rotate("a")
	c := own(t, service).cluster
	pooled, err := c.pool.Acquire(t.Context())
	must(t, err)
	defer pooled.Release()

	rotate("b")
	must(t, c.write(t.Context(), func(_ context.Context, s *session) error {
		beat(t, c)
		return errors.Join(s.Ping(t.Context()), pooled.Ping(t.Context()))
	}))
	pooled.Release()

	livetest.Eventually(t, "the old user has no session", func() bool {
		return d.text(t, `SELECT count(*) FROM pg_stat_activity WHERE usename = 'NAMEa'`) == "0"
	})
}

func TestSessionsOfARoleThatTheBeatNeverHadFailOnce(t *testing.T) {
	d := newTenant(t)
	service, rotate := d.rotating(t)
	rotate("a")
	w := own(t, service)
	c := w.cluster
	beat(t, c)
	rotate("b")
	c.pool.Reset()
	c.writers.closeIdle()
	must(t, errors.Join(w.append(1), c.Calm(t.Context())))

	rotate("c")
	d.run(t, `DROP ROLE NAMEb`)

	if w.append(2) == nil || c.Calm(t.Context()) == nil {
		t.Fatal("a dropped role has used the tables")
	}
	must(t, w.work(t.Context()))
}

func TestSessionsStayWhileUserAndServerDo(t *testing.T) {
	w := own(t, newURL(t))
	c := w.cluster
	beat(t, c)
	processes := func() string {
		must(t, w.append(1))
		return fmt.Sprint(w.number(t, `SELECT pg_backend_pid()`), processOf(c.writers.idle[0].Conn))
	}
	before := processes()

	c.hangUp()
	beat(t, c)
	if c.exec(t.Context(), `SELECT FROM missing`) == nil {
		t.Fatal("a missing table was read")
	}

	if after := processes(); after != before {
		t.Errorf("got the server processes %s, want %s", after, before)
	}
}

func TestAllSessionsLeaveAServerThatHasBecomeReadOnly(t *testing.T) {
	blue, green := twoSystems(t, 1)
	p, name := newProxy(t, blue.URL())
	w := own(t, name)
	beat(t, w.cluster)

	execute(t, blue.URL(), `ALTER SYSTEM SET default_transaction_read_only = on`)
	execute(t, blue.URL(), `SELECT pg_reload_conf()`)
	awaitBeat(t, w.cluster, "default_transaction_read_only is on")
	must(t, blue.CopyTo(green))
	p.moveTo(address(t, green))

	awaitBeat(t, w.cluster, "<nil>")
	must(t, w.append(1))
	check(t, w.log, w) // it reads with the pool
	must(t, w.cluster.Pin(t.Context(), 0, w.cluster.Self()))
}
