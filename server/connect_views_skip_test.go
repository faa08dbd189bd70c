//go:build integration

package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// skipRig has one row for each bench, whose group is the tens of its seats. Its table has a unique index on the key.
type skipRig struct {
	*benchRig
	conn *pgx.Conn
}

func TestViewSinkLosesNoRowToTheConstraintsOfItsTable(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	url := database.ForTest(t).URL()
	conn, err := pgx.Connect(t.Context(), url)
	r := skipRig{&benchRig{sinkRig: sinkRig{t: t}, model: map[string]int{}}, conn}
	r.must(err)
	defer conn.Close(t.Context())
	app := holdfast.NewApp("park",
		setSeats.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[bench], seats int) error { ctx.State.Seats = seats; return nil })),
		holdfast.Index(benches, seatsView, 1, func(_ string, b bench, rows *holdfast.Rows[int, int]) {
			if b.Seats > 0 {
				rows.Add(fmt.Sprint(b.Seats/10), 0, b.Seats)
			}
		}))
	r.runningServer = startServer(t, Config{App: app, DataDir: t.TempDir(), Partitions: 2, Brokers: []string{"db=" + url}}).waitReady()
	r.all, r.Operator = []*runningServer{r.runningServer}, connect.Operator{Door: r.gate, Config: &r.config.connections.Config}
	defer r.finish()
	r.set("a", 29)
	r.set("b", 22)
	r.want("", r.SetSink(t.Context(), "out", connect.SinkRule{From: "view/seats", To: "db/seats"}))
	r.wantRows("a 29, b 22")
	r.execute(`CREATE UNIQUE INDEX ON seats (key); ALTER TABLE seats ADD CHECK (value::int % 10 <> 9) NOT VALID`)
	r.skipChanges()
	r.swapValues()
	r.skipDeletion()
}

func (r skipRig) execute(sql string) {
	r.t.Helper()
	_, err := r.conn.Exec(r.t.Context(), sql)
	r.must(err)
}

func (r skipRig) wantRows(want string) {
	r.t.Helper()
	r.awaitNoLag()
	var got string
	r.must(r.conn.QueryRow(r.t.Context(), `SELECT string_agg(concat_ws(' ', key, value), ', ' ORDER BY key) FROM seats`).Scan(&got))
	if got != want {
		r.t.Fatalf("got the rows %q, want %q", got, want)
	}
}

func (r skipRig) awaitRefusal(text string) {
	r.t.Helper()
	r.await("out", "has the problem "+text, func(s connect.Sink) bool { return s.Refused && strings.Contains(s.Problem, text) })
}

func (r skipRig) skip(text string) {
	r.t.Helper()
	r.awaitRefusal(text)
	r.want("", r.SkipInSink(r.t.Context(), "out"))
}

func (r skipRig) copyAgain() {
	r.want("", r.SeekSink(r.t.Context(), "out", connect.Seek{To: connect.Oldest}))
}

func (r skipRig) whilePaused(change func()) {
	r.want("", r.PauseSink(r.t.Context(), "out"))
	change()
	r.want("", r.ResumeSink(r.t.Context(), "out"))
}

func (r skipRig) skipChanges() {
	for _, change := range []func(){r.copyAgain, func() { r.set("a", 39) }, func() { r.set("a", 19) }, r.copyAgain} {
		change()
		r.skip(`refuses the row of bench "a"`)
		r.wantRows("a 29, b 22")
	}
	r.set("a", 41)
	r.wantRows("a 41, b 22")
	r.set("a", 59)
	r.skip(`refuses the row of bench "a"`)
	r.wantRows("a 41, b 22")
	r.set("a", 21)
	r.wantRows("a 21, b 22")
}

func (r skipRig) swapValues() {
	r.execute(`CREATE UNIQUE INDEX ON seats (value)`)
	r.whilePaused(func() { r.set("a", 22); r.set("b", 21) })
	r.awaitRefusal("swap values, delete that row from the table")
	r.whilePaused(func() { r.execute(`DELETE FROM seats`) }) // each is in the way of the other
	r.wantRows("a 22, b 21")
}

func (r skipRig) skipDeletion() {
	r.execute(`INSERT INTO seats SELECT 'g', 0, 'bench', 'old' || n, '', to_jsonb(100 * n), md5(n::text)::uuid, 1 FROM generate_series(1, 2500) AS n;
		CREATE TABLE tickets (seat uuid REFERENCES seats DEFERRABLE INITIALLY DEFERRED); INSERT INTO tickets SELECT id FROM seats WHERE key = 'old1'`)
	r.copyAgain()
	r.skip(`refuses to delete the row of bench "old1" in group "g"`)
	r.wantRows("a 22, b 21, old1 100")
	r.copyAgain()
	r.awaitRefusal("tickets")
	r.whilePaused(func() { r.execute(`DELETE FROM tickets`) })
	r.wantRows("a 22, b 21")
}
