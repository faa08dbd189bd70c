//go:build integration

package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// tenant is a database and its owner, which is no superuser. Both have the same name.
type tenant struct {
	name, url string
	admin     *pgx.Conn // of a superuser
}

func newTenant(t *testing.T) *tenant {
	t.Helper()
	newURL(t) // skips
	d := &tenant{name: fmt.Sprint("tenant", schemas.Add(1))}
	d.url = fmt.Sprintf("postgres://%s@%s/%[1]s?", d.name, address(t, server))
	d.admin = connectTo(t, server.URL())
	d.run(t, `CREATE ROLE NAME LOGIN`)
	d.run(t, `CREATE DATABASE NAME OWNER NAME`)
	d.admin = connectTo(t, d.url+"user=holdfast")
	return d
}

func connectTo(t *testing.T, address string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), address)
	must(t, err)
	t.Cleanup(func() { conn.Close(context.WithoutCancel(t.Context())) })
	return conn
}

// run runs statements as a superuser. NAME stands for the database and the role.
func (d *tenant) run(t *testing.T, sql string) {
	t.Helper()
	_, err := d.admin.Exec(t.Context(), strings.ReplaceAll(sql, "NAME", d.name))
	must(t, err)
}

func (d *tenant) text(t *testing.T, sql string) (text string) {
	t.Helper()
	must(t, d.admin.QueryRow(t.Context(), strings.ReplaceAll(sql, "NAME", d.name), pgx.QueryExecModeSimpleProtocol).Scan(&text))
	return text
}

// journal keeps the log of a node.
type journal struct{ livetest.Buffer }

func (j *journal) set(c *Config) { c.Logger = slog.New(slog.NewTextHandler(j, nil)) }

// transferTwice imports into an empty site, and exports from it.
func transferTwice(ctx context.Context, address string) error {
	s, err := OpenSite(ctx, address)
	if err != nil {
		return err
	}
	defer s.Close()
	entry := host.Transfer{ID: "in", Peer: "dir", Partitions: 1, Groups: 1}
	if err := s.Begin(ctx, entry); err != nil {
		return err
	}
	if err := s.Finish(ctx, entry); err != nil {
		return err
	}
	return export(ctx, s)
}

func export(ctx context.Context, s *Site) error {
	hosts, err := s.Hosts(ctx)
	for _, h := range hosts {
		defer h.Close()
	}
	if err != nil {
		return err
	}
	return s.Retire(ctx, host.Transfer{ID: "out", Peer: "dir", Partitions: 1, Groups: 1})
}

// work runs each kind of statement of a node that owns its log group.
func (w *writer) work(ctx context.Context) error {
	g, c := w.group(), w.cluster
	slices, err := g.Create(0)
	if err != nil {
		return err
	}
	_, beat := c.Beat(ctx)
	_, bury := c.Bury(ctx, host.NodeID{1}, 0)
	_, shared := c.insertAll(ctx, &frameArrays{})
	file, written := w.writeFile(1, 1)
	g.files.discard(0)
	return errors.Join(beat, bury, shared, written, w.read(file), g.files.sweep(), w.append(1), slices.Write([]byte("slice")), slices.Sync(),
		g.Publish([]host.Published{{Writer: slices}}), g.Trim(2), g.Confirm(w.epoch),
		g.deleteFrames(2), g.delete(deleteSlicesSQL, 1, 0), g.delete(deleteEarlierSQL, 1, []int64{}),
		c.Mark(ctx, []byte("mark")), c.Calm(ctx), c.Pin(ctx, 0, c.self), c.Drain(ctx, c.self, true), c.Leave(ctx))
}

// live starts a node, lets it work, and stops it.
func live(ctx context.Context, address string) error {
	c, err := Open(ctx, Config{URL: address, Partitions: 1, Groups: 1, Logger: quiet})
	if err != nil {
		return err
	}
	w := &writer{cluster: c, confirmed: map[msg.FrameNumber]uint64{}}
	if err = w.open(); err == nil {
		if err = w.acquire(); err == nil {
			err = errors.Join(w.append(0), w.work(ctx))
		}
		w.group().Close()
	}
	return errors.Join(err, c.Close())
}

// wantSettings checks the connections of the beat, a writer, the pool and a site.
func wantSettings(t *testing.T, address, schema string) {
	t.Helper()
	w := own(t, address)
	beat(t, w.cluster)
	pooled, err := w.cluster.pool.Acquire(t.Context())
	must(t, err)
	defer pooled.Release()
	site, err := OpenSite(t.Context(), address)
	must(t, err)
	defer site.Close()
	must(t, site.change(t.Context(), func(tx pgx.Tx, _ host.Transfer) error {
		for kind, conn := range map[string]*pgx.Conn{
			"beat": w.cluster.session.Conn, "writer": w.cluster.writers.idle[0].Conn, "pool": pooled.Conn(), "site": tx.Conn(),
		} {
			var got string
			must(t, conn.QueryRow(t.Context(), `SELECT string_agg(coalesce(current_setting(name, true), '0'), ' ') FROM unnest('{search_path,synchronous_commit,
				default_transaction_isolation,client_min_messages,statement_timeout,lock_timeout,idle_session_timeout,transaction_timeout,
				tcp_keepalives_idle,tcp_keepalives_interval,tcp_keepalives_count}'::text[]) name`).Scan(&got))
			if want := `"` + schema + `" on read committed warning 0 0 0 0 30 10 3`; got != want {
				t.Errorf("%s: got %s, want %s", kind, got, want)
			}
		}
		return nil
	}))
}

// harm gives a database defaults that a node must override.
func (d *tenant) harm(t *testing.T) {
	t.Helper()
	harmful := []string{"synchronous_commit = off", "default_transaction_isolation = serializable", "client_min_messages = error",
		"statement_timeout = '1min'", "lock_timeout = '1min'", "idle_session_timeout = '1min'", "search_path = public"}
	if d.text(t, `SELECT coalesce(current_setting('transaction_timeout', true), '')`) != "" {
		harmful = append(harmful, "transaction_timeout = '1min'")
	}
	for _, setting := range harmful {
		d.run(t, `ALTER DATABASE NAME SET `+setting)
	}
}

func TestSettingsOverrideThoseOfTheDatabaseOnEachKindOfConnection(t *testing.T) {
	d := newTenant(t)
	d.harm(t)
	wantSettings(t, d.url+"schema=prod", "prod")
}

func TestSessionThatDoesNotKeepASettingIsRefused(t *testing.T) {
	conn, err := join(t, newURL(t)).cluster.target.servers[0].login(t.Context(), nil)
	must(t, err)
	defer conn.Close(t.Context())
	err = configure(t.Context(), conn, parameters{"transaction_read_only": "on", "jit": "off"}) // the first one ends with its transaction
	if !errors.Is(err, errShared) || !strings.Contains(err.Error(), "does not keep transaction_read_only:") {
		t.Errorf("got %v, want the name of the setting", err)
	}
}

func TestTimeoutOfATransactionDoesNotFailALogGroup(t *testing.T) {
	w := own(t, newURL(t))
	w.run(t, `CREATE SEQUENCE attempt`)
	w.onInsert(t, `IF nextval(''attempt'') = 1 THEN RAISE SQLSTATE ''25P04''; END IF`)
	must(t, w.append(1))
}

func TestWarningOfTheDatabaseIsLoggedOnceAndIsNoMissingStandby(t *testing.T) {
	var log journal
	w := own(t, newURL(t), log.set)
	w.onInsert(t, `RAISE WARNING ''must be vacuumed within % transactions'', 100 - NEW.number`)
	for range 2 {
		stored, _, err := w.group().insert(&host.Frame{Number: 1 + w.last.Number, Epoch: w.epoch, Previous: w.last.Hash()}, host.FrameHash{})
		if !stored || err != nil {
			t.Fatalf("got %v and %v, want a confirmed frame", stored, err)
		}
		w.run(t, `DELETE FROM frame WHERE number = 2`)
	}
	if got := log.String(); strings.Count(got, "must be vacuumed within 98 transactions") != 1 {
		t.Errorf("want one line with the text of the warning, got %s", got)
	}
}

func TestNodeReadsTheNewPasswordOfEachConnection(t *testing.T) {
	d, file := newTenant(t), filepath.Join(t.TempDir(), "pgpass")
	rules := d.text(t, `SHOW hba_file`)
	before, err := os.ReadFile(rules)
	must(t, err)
	must(t, os.WriteFile(rules, append([]byte("host all "+d.name+" all scram-sha-256\n"), before...), 0o600))
	d.run(t, `SELECT pg_reload_conf(); ALTER ROLE NAME PASSWORD 'old secret'`)
	t.Setenv("PGPASSWORD", "")
	t.Setenv("PGPASSFILE", file)
	save := func(password string) {
		must(t, os.WriteFile(file, fmt.Appendf(nil, "%s:%s:%[2]s:%s\n", address(t, server), d.name, password), 0o600))
	}
	save("old secret")
	w := own(t, strings.TrimSuffix(d.url, d.name+"?")) // the database has the name of the role
	d.run(t, `ALTER ROLE NAME PASSWORD 'new secret'`)
	livetest.Eventually(t, "the beat names the failed login", func() bool {
		d.run(t, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'NAME'`)
		_, err = w.cluster.Beat(t.Context())
		return hasCode(err, "28P01")
	})
	if got := err.Error(); !strings.Contains(got, "password authentication failed") || strings.Contains(got, "secret") || strings.Contains(got, "\n") {
		t.Errorf("got %q, want one line with the cause and no password", got)
	}
	save("new secret")
	w.cluster.pool.Reset()
	must(t, errors.Join(w.append(1), w.work(t.Context())))
}

func TestEverythingWorksWhileAllTablesArePublished(t *testing.T) {
	d := newTenant(t)
	d.run(t, `CREATE PUBLICATION everything FOR ALL TABLES`)
	must(t, errors.Join(transferTwice(t.Context(), d.url+"schema=moved"), live(t.Context(), d.url)))
	d.run(t, `ALTER TABLE holdfast.transfer REPLICA IDENTITY DEFAULT`) // as in the releases up to 2a95a3a
	s, err := OpenSite(t.Context(), d.url)
	must(t, err)
	defer s.Close()
	must(t, export(t.Context(), s))
}

func TestSchemaOfAnotherProgramIsRefusedAndOtherSchemasDoNotCount(t *testing.T) {
	d := newTenant(t)
	for _, table := range []string{"cluster", "node", "transfer"} {
		d.run(t, fmt.Sprintf(`CREATE SCHEMA has_%s AUTHORIZATION NAME; CREATE TABLE has_%[1]s.%[1]s (name text); CREATE TABLE public.%[1]s ()`, table))
		want := "another program uses schema has_" + table + ": add ?schema=NAME"
		wantRefusal(t, Config{URL: d.url + "schema=has_" + table}, want)
		if err := transferTwice(t.Context(), d.url+"schema=has_"+table); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("import: got %v, want %q", err, want)
		}
	}
	must(t, live(t.Context(), d.url+"schema=My%20%22Own%22"))
}

// ownAll returns the writers of 16 log groups of one node.
func ownAll(t *testing.T, address string, changes ...func(*Config)) []*writer {
	t.Helper()
	all := []*writer{own(t, address, append(changes, func(c *Config) { c.Partitions, c.Groups = 16, 16 })...)}
	for number := uint16(1); number < 16; number++ {
		h, err := all[0].cluster.Host(t.Context(), number, 0)
		must(t, err)
		t.Cleanup(func() { h.Close() })
		all = append(all, &writer{cluster: all[0].cluster, log: h.Log(), confirmed: map[msg.FrameNumber]uint64{}})
		must(t, all[number].acquire())
	}
	beat(t, all[0].cluster)
	return all
}

// burden lets all log groups write and read at once. Half of the frames are large.
func burden(t *testing.T, all []*writer) {
	t.Helper()
	var running sync.WaitGroup
	for n, w := range all {
		w.padding = n % 2 * 256 << 10
		running.Go(func() {
			_, listed := w.group().Current()
			if err := errors.Join(listed, w.append(1), w.append(2)); err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	for _, w := range all {
		check(t, w.log, w)
	}
}

func TestNodesShareALimitOfConnectionsOrSayBothNumbers(t *testing.T) {
	d := newTenant(t)
	d.run(t, `ALTER ROLE NAME CONNECTION LIMIT 12`)
	var log journal
	first, second := ownAll(t, d.url, log.set), ownAll(t, d.url+"schema=second", log.set)
	burden(t, append(first, second...))
	if strings.Contains(log.String(), "too many") {
		t.Errorf("two nodes have met the limit: %s", &log)
	}
	wantRefusal(t, Config{URL: d.url + "connections=13"}, "connections are free, a node needs 13: raise CONNECTION LIMIT of role "+d.name+", which is 12")
	d.run(t, `ALTER DATABASE NAME CONNECTION LIMIT 1`)
	wantRefusal(t, Config{URL: d.url}, "too many connections for database")
}

func TestLimitWithTheFewestFreeConnectionsIsNamed(t *testing.T) {
	d := newTenant(t)
	conn := connectTo(t, d.url)
	for _, c := range []struct{ sql, want string }{
		{`SELECT`, "max_connections without the reserved ones 97"},
		{`ALTER DATABASE NAME CONNECTION LIMIT 9`, "CONNECTION LIMIT of database NAME 9"},
		{`ALTER ROLE NAME CONNECTION LIMIT 7`, "CONNECTION LIMIT of role NAME 7"},
	} {
		d.run(t, c.sql)
		var name, allowed string
		must(t, conn.QueryRow(t.Context(), limitsSQL, pgx.QueryExecModeSimpleProtocol).Scan(&name, &allowed, nil, nil))
		if got, want := name+" "+allowed, strings.ReplaceAll(c.want, "NAME", d.name); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestLogGroupsShareTheOpenConnectionsIfThereAreNoMore(t *testing.T) {
	d := newTenant(t)
	var log journal
	all := ownAll(t, d.url, log.set)
	d.run(t, `ALTER ROLE NAME CONNECTION LIMIT 0`)
	busy, err := all[0].cluster.borrow(t.Context())
	must(t, err)
	appended := start(func() error { return all[1].append(1) })
	livetest.Eventually(t, "the node has asked for another connection", func() bool { return strings.Contains(log.String(), "too many connections") })
	all[0].cluster.writers.put(busy)
	must(t, <-appended)
	if strings.Contains(log.String(), "did not confirm") {
		t.Errorf("an append has failed: %s", &log)
	}
}

func TestLogGroupStopsIfOnlyTheBeatHasAConnection(t *testing.T) {
	d := newTenant(t)
	w := own(t, d.url, func(c *Config) { c.writerWait = time.Millisecond })
	beat(t, w.cluster)
	d.run(t, `ALTER ROLE NAME CONNECTION LIMIT 0`)
	w.cluster.writers.closeIdle()
	for name, request := range map[string]func() error{"append": func() error { return w.append(1) }, "acquire": w.acquire} {
		ended := start(request)
		livetest.Eventually(t, name+" has given up", func() bool {
			beat(t, w.cluster)
			return len(ended) > 0
		})
		if err := <-ended; !hasCode(err, tooManyConnections) || errors.Is(err, host.ErrPoisoned) != (name == "append") {
			t.Errorf("%s: got %v, want the limit of connections, and a poisoned log after an append", name, err)
		}
	}
	next := own(t, d.url+"user=holdfast")
	check(t, next.log, w, next)
}

// TestEachRightOfTheGuideIsNeededOrNot revokes what the guide lists, one by one.
func TestEachRightOfTheGuideIsNeededOrNot(t *testing.T) {
	d := newTenant(t)
	guide, err := os.ReadFile("../../docs/guide/how-to/postgresql.md")
	must(t, err)
	d.run(t, `REVOKE EXECUTE ON FUNCTION pg_current_wal_lsn FROM PUBLIC`)
	for row, needed := range map[string]bool{"| needed |": true, "| optional |": false, "| for a change of servers |": false} {
		_, line, _ := strings.Cut(string(guide), row)
		line, _, _ = strings.Cut(line, "|")
		for name := range strings.SplitSeq(line, ",") {
			name = strings.Trim(name, " `")
			object := d.text(t, `SELECT coalesce('FUNCTION ' || string_agg(oid::regprocedure::text, ', '), '`+name+`') FROM pg_proc WHERE proname = '`+name+`'`)
			right := "EXECUTE"
			if object == name {
				right = "SELECT"
			}
			d.run(t, `REVOKE `+right+` ON `+object+` FROM PUBLIC`)
			err := live(t.Context(), d.url+"schema=without_"+name)
			if err == nil {
				err = transferTwice(t.Context(), d.url+"schema=moved_without_"+name)
			}
			if got := fmt.Sprint(err); needed && (!strings.Contains(got, "lacks rights") || !strings.Contains(got, " "+name)) || !needed && err != nil {
				t.Errorf("without %s, which is in the row %s: got %v", name, row, err)
			}
			d.run(t, `GRANT `+right+` ON `+object+` TO PUBLIC`)
		}
	}
}

func TestOneWayToTheTimelineIsEnough(t *testing.T) {
	d := newTenant(t)
	d.run(t, `REVOKE EXECUTE ON FUNCTION pg_walfile_name FROM PUBLIC`)
	must(t, errors.Join(live(t.Context(), d.url), transferTwice(t.Context(), d.url+"schema=moved")))
	d.run(t, `REVOKE EXECUTE ON FUNCTION pg_control_recovery FROM PUBLIC`)
	for _, want := range []string{"lacks rights", "pg_walfile_name", "pg_control_recovery"} {
		wantRefusal(t, Config{URL: d.url}, want)
	}
	d.run(t, `GRANT EXECUTE ON FUNCTION pg_walfile_name TO PUBLIC`)
	must(t, live(t.Context(), d.url))
}

func TestStatementThatWaitsForAConnectionLogsTheCause(t *testing.T) {
	d := newTenant(t)
	var log journal
	w := own(t, d.url, log.set)
	d.run(t, `ALTER ROLE NAME CONNECTION LIMIT 0`)
	w.cluster.pool.Reset()
	deleted := start(func() error { return w.group().deleteFrames(1) })
	livetest.Eventually(t, "the log names the limit", func() bool { return strings.Contains(log.String(), "too many connections") })
	d.run(t, `ALTER ROLE NAME CONNECTION LIMIT -1`)
	must(t, <-deleted)
}
