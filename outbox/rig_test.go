package outbox_test

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/outbox"
	"github.com/holdfast-io/holdfast/server"
)

var _ = fulltest.Waiting()

type user struct{ Name string }

var (
	signups = outbox.New[user]("signups")
	welcome = holdfast.NewWorkflow[user, holdfast.Void]("welcome")

	// The register lists the names in the order of their effects. Unlike a start, its update is not idempotent.
	register = holdfast.NewEntity[[]string]("register")
	enrol    = holdfast.NewUpdate[user, holdfast.Void](register, "enrol")
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// rig is a PostgreSQL with the tables, and the data of a server.
type rig struct {
	*testing.T
	postgres *database.Server
	url      string // of the database, or of its pooler
	db       *sql.DB
	store    *memory.Store
	target   holdfast.SourceTarget

	server *server.Server
	stop   func()
}

// newRig returns a rig whose database has the defaults that would hurt most.
func newRig(t *testing.T, target holdfast.SourceTarget, pooled bool) *rig {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	r := &rig{T: t, target: target, postgres: database.ForTest(t, "default_transaction_isolation=serializable")}
	r.store = memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})
	r.url = r.postgres.URL()
	if pooled {
		r.url = r.postgres.PoolerForTest(t, "pool_mode = transaction")
	}
	var err error
	r.db, err = sql.Open("pgx", r.writerURL())
	must(t, err)
	t.Cleanup(func() { must(t, r.db.Close()) })
	r.execute(outbox.Schema)
	return r
}

// writerURL has the mode of pgx that works behind a pooler.
func (r *rig) writerURL() string {
	if strings.Contains(r.url, "?") {
		return r.url + "&default_query_exec_mode=simple_protocol"
	}
	return r.url + "?default_query_exec_mode=simple_protocol"
}

func (r *rig) execute(statements string) {
	r.Helper()
	tx := r.begin()
	_, err := tx.ExecContext(r.Context(), statements)
	must(r.T, err, tx.Commit())
}

func (r *rig) begin() *sql.Tx {
	r.Helper()
	tx, err := r.db.BeginTx(r.Context(), &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	must(r.T, err)
	return tx
}

func (r *rig) count(query string) (n int) {
	r.Helper()
	must(r.T, r.db.QueryRowContext(r.Context(), query).Scan(&n))
	return n
}

// add commits one row for each name, with the key "all".
func (r *rig) add(names ...string) {
	r.Helper()
	tx := r.begin()
	for _, name := range names {
		must(r.T, signups.Add(r.Context(), tx, "all", user{name}))
	}
	must(r.T, tx.Commit())
}

func (r *rig) app() *holdfast.App {
	return holdfast.NewApp("shop", holdfast.Source("signups", holdfast.SourceRule{From: "db/signups", To: r.target}),
		welcome.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, u user) error {
			enrol.Send(ctx, "all", u)
			return nil
		})),
		enrol.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[[]string], u user) error {
			ctx.State = append(ctx.State, u.Name)
			return nil
		})))
}

func (r *rig) start() {
	r.Helper()
	data, err := r.store.Open()
	must(r.T, err)
	config := server.Config{App: r.app(), Host: data, Listen: server.ListenOff, Brokers: []string{"db=" + r.url},
		ShutdownTimeout: time.Second, Logger: slog.New(slog.DiscardHandler)}
	outbox.Brokers()(&config)
	s, err := server.New(config)
	must(r.T, err)
	r.server = s
	stop := livetest.Serve(r, s)
	r.stop = func() { _ = stop() } // after a crash it is an error
}

func (r *rig) crash() {
	r.store.Crash()
	r.stop()
	r.start()
}

// request returns the status and the body of the answer to a line such as "GET sources".
func (r *rig) request(line, body string) (int, string) {
	method, path, _ := strings.Cut(line, " ")
	w := httptest.NewRecorder()
	livetest.Direct(r.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(r.Context(), method, "http://localhost/v1/"+path, strings.NewReader(body)))
	return w.Code, w.Body.String()
}

func (r *rig) do(line, body string) {
	r.Helper()
	if status, answer := r.request(line, body); status >= http.StatusMultipleChoices {
		r.Fatalf("%s: got %d %s", line, status, answer)
	}
}

// await waits until the answer to a GET has a text.
func (r *rig) await(path, want string) {
	r.Helper()
	var answer string
	if !livetest.Wait(func() bool {
		_, answer = r.request("GET "+path, "")
		return strings.Contains(answer, want)
	}) {
		r.Fatalf("%s: got %s, want %s", path, answer, want)
	}
}

// enrolled waits until the register has a number of names, and the source has nothing left.
func (r *rig) enrolled(count int) []string {
	r.Helper()
	var shown struct{ State []string }
	var answer string
	if !livetest.Wait(func() bool {
		_, answer = r.request("GET sources/signups", "")
		_, state := r.request("GET entities/register/all", "")
		return json.Unmarshal([]byte(state), &shown) == nil && len(shown.State) >= count && strings.Contains(answer, `"lag":0`)
	}) {
		r.Fatalf("got %d names, want %d; the source is %s", len(shown.State), count, answer)
	}
	return shown.State
}

func (r *rig) wantEnrolled(names ...string) {
	r.Helper()
	if got := r.enrolled(len(names)); fmt.Sprint(got) != fmt.Sprint(names) {
		r.Fatalf("got the effects %v, want %v", got, names)
	}
}
