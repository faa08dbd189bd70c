package outbox_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/outbox"
	"github.com/holdfast-io/holdfast/server"
)

// recorder is a transaction that keeps the arguments of its statements.
type recorder struct{ arguments []any }

func (r *recorder) ExecContext(_ context.Context, _ string, arguments ...any) (sql.Result, error) {
	r.arguments = append(r.arguments, arguments...)
	return nil, nil
}

func TestAddRefusesBeforeItUsesTheTransaction(t *testing.T) {
	ctx, tx := t.Context(), new(recorder)
	for name, c := range map[string]struct{ got, want error }{
		"no topic":          {outbox.Outbox[int]{}.Add(ctx, tx, "k", 1), holdfast.ErrInvalidArgument},
		"a topic with /":    {outbox.New[int]("db/signups").Add(ctx, tx, "k", 1), holdfast.ErrInvalidArgument},
		"no key":            {signups.Add(ctx, tx, "", user{}), holdfast.ErrInvalidArgument},
		"a key with NUL":    {signups.Add(ctx, tx, "a\x00", user{}), holdfast.ErrInvalidArgument},
		"a binary key":      {signups.Add(ctx, tx, "\xff", user{}), holdfast.ErrInvalidArgument},
		"a lossy value":     {signups.Add(ctx, tx, "k", user{"\xff"}), holdfast.ErrInvalidArgument},
		"no JSON":           {outbox.New[float64]("t").Add(ctx, tx, "k", math.NaN()), holdfast.ErrInvalidArgument},
		"JSON of no UTF-8":  {outbox.New[json.RawMessage]("t").Add(ctx, tx, "k", []byte("\"\xff\"")), holdfast.ErrInvalidArgument},
		"a too large value": {signups.Add(ctx, tx, "k", user{strings.Repeat("x", 1<<20)}), holdfast.ErrTooLarge},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
	must(t, signups.Add(ctx, tx, "k", user{"ada"}), outbox.New[holdfast.Void]("ticks").Add(ctx, tx, "k", holdfast.None))
	if got, want := fmt.Sprint(tx.arguments), `[signups k {"Name":"ada"} ticks k null]`; got != want {
		t.Errorf("got the arguments %s, want %s", got, want)
	}
}

func TestServerNamesTheOptionThatAnOutboxNeeds(t *testing.T) {
	r := &rig{target: welcome}
	_, err := server.New(server.Config{App: r.app(), DataDir: t.TempDir(), Brokers: []string{"db=postgres://shop@127.0.0.1:1/shop"}})
	if err == nil || !strings.Contains(err.Error(), "outbox.Brokers()") {
		t.Errorf("got %v, want the name of the option", err)
	}
}

func directAndPooled(t *testing.T, target holdfast.SourceTarget, check func(*rig)) {
	t.Parallel()
	t.Run("direct", func(t *testing.T) { check(newRig(t, target, false)) })
	t.Run("behind PgBouncer", func(t *testing.T) { check(newRig(t, target, true)) })
}

func TestOnlyCommittedRowsStartRunsAndOpenOnesDelayNone(t *testing.T) {
	directAndPooled(t, welcome, func(r *rig) {
		ctx := r.Context()
		open, rolledBack, early := r.begin(), r.begin(), r.begin()
		must(r.T, signups.Add(ctx, open, "slow", user{"slow"}), signups.Add(ctx, rolledBack, "never", user{"never"}), rolledBack.Rollback())
		must(r.T, signups.Add(ctx, early, "early", user{"early"}), early.Commit())
		r.start()
		r.wantEnrolled("early")

		conn, err := pgx.Connect(ctx, r.writerURL())
		must(r.T, err)
		defer func() { must(r.T, conn.Close(ctx)) }()
		const odd = "'pgx' \\ \x00 ü"
		must(r.T, pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return signups.Add(ctx, outbox.Pgx(tx), "pgx", user{odd}) }))
		r.wantEnrolled("early", odd)
		r.execute(`INSERT INTO holdfast_outbox (topic, key, value) VALUES ('signups', 'sql', json_build_object('Name', 'sql')), ('other', 'x', '{}')`)
		r.wantEnrolled("early", odd, "sql")
		must(r.T, open.Commit())
		r.wantEnrolled("early", odd, "sql", "slow")

		r.execute(`INSERT INTO holdfast_outbox (topic, key, value) VALUES ('signups', 'sql', '{"Name":"conflict"}'), ('signups', 'bad', '{')`)
		r.await("sources/signups", `"dead_letters":2`)
		r.wantEnrolled("early", odd, "sql", "slow")
	})
}

// Goal: each committed row takes effect once, and in the order of its writer. Method: the transactions of six writers
// overlap, and some are rolled back, while the server crashes and PostgreSQL is killed.
func TestEachCommittedRowTakesEffectOnceThroughCrashes(t *testing.T) {
	const writers, rounds, rowsOfRound = 6, 4, 15
	directAndPooled(t, enrol, func(r *rig) {
		r.start()
		committed := make([][]string, writers)
		for round := range rounds {
			var all sync.WaitGroup
			for w := range writers {
				all.Go(func() { committed[w] = append(committed[w], r.write(w, round, rowsOfRound)...) })
			}
			r.await("entities/register/all", fmt.Sprint(`/`, round, `/`))
			r.crash()
			all.Wait()
			if round == 1 {
				r.postgres.Kill()
				must(r.T, r.postgres.Start(r.Context()))
				r.db.SetMaxIdleConns(0) // those of the writers are broken
				livetest.Eventually(r.T, "the database answers", func() bool { return r.db.PingContext(r.Context()) == nil })
			}
		}
		got, total := r.enrolled(len(slices.Concat(committed...))), 0
		for w, want := range committed {
			own := slices.DeleteFunc(slices.Clone(got), func(name string) bool { return !strings.HasPrefix(name, fmt.Sprint(w, "/")) })
			if total += len(own); !slices.Equal(own, want) {
				r.Errorf("writer %d: got the effects %v, want %v", w, own, want)
			}
		}
		if total != len(got) || total < writers*rounds {
			r.Errorf("got %d effects, of which %d are of writers", len(got), total)
		}
	})
}

// write runs transactions that stay open for a moment after their insert, and returns the names that it has committed.
func (r *rig) write(writer, round, count int) (committed []string) {
	random := rand.New(rand.NewPCG(uint64(writer), uint64(round)))
	for n := range count {
		name := fmt.Sprint(writer, "/", round, "/", n)
		tx, err := r.db.BeginTx(r.Context(), nil)
		if err != nil {
			r.Error(err)
			return committed
		}
		added := signups.Add(r.Context(), tx, "all", user{name})
		_, slept := tx.ExecContext(r.Context(), "SELECT pg_sleep($1)", random.Float64()/50)
		end := tx.Rollback
		if random.IntN(4) > 0 {
			end = tx.Commit
			committed = append(committed, name)
		}
		if err := errors.Join(added, slept, end()); err != nil {
			r.Error(err)
		}
	}
	return committed
}

const (
	backUp  = `CREATE TABLE saved_rows AS TABLE holdfast_outbox; CREATE TABLE saved_topics AS TABLE holdfast_outbox_topics`
	restore = `LOCK holdfast_outbox_topics, holdfast_outbox; TRUNCATE holdfast_outbox, holdfast_outbox_topics;
		INSERT INTO holdfast_outbox OVERRIDING SYSTEM VALUE TABLE saved_rows; INSERT INTO holdfast_outbox_topics TABLE saved_topics;`
	addThree = `INSERT INTO holdfast_outbox (topic, key, value) SELECT 'signups', 'all', json_build_object('Name', n) FROM unnest(ARRAY['x', 'y', 'z']) n;`
)

func TestChangedTableStopsItsSourceUntilASeek(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ change, problem, seek string }{
		"restored":              {restore + addThree, "--to nearest", "nearest"},
		"emptied":               {"TRUNCATE holdfast_outbox;" + addThree, "emptied", "oldest"},
		"rows created again":    {"DROP TABLE holdfast_outbox;" + outbox.Schema + addThree, "created again", "oldest"},
		"tables created again":  {"DROP TABLE holdfast_outbox, holdfast_outbox_topics;" + outbox.Schema + addThree, "created again", "oldest"},
		"an unread row deleted": {"UPDATE holdfast_outbox_topics SET next_position = 3;" + addThree, "deleted before it was read", "3"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, enrol, false)
			r.start()
			r.add("a")
			r.wantEnrolled("a")
			r.execute(backUp)
			r.add("b")
			r.wantEnrolled("a", "b")
			r.do("POST sources/signups/pause", "")
			r.crash() // so no read is left that could deadlock with the change
			r.execute(c.change)
			r.do("GET sources/signups", "") // this gives the new rows their offsets, so the old position is in range
			r.do("POST sources/signups/resume", "")
			r.await("sources/signups", c.problem)
			r.await("entities/register/all", `["a","b"]`)
			r.do("POST sources/signups/seek", `{"partition":0,"to":"`+c.seek+`"}`)
			r.wantEnrolled("a", "b", "x", "y", "z")
		})
	}
}
