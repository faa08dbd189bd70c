//go:build integration

package table

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
	testdb "github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

type rig struct {
	*testing.T
	open viewsink.Database
	conn *pgx.Conn
}

var texts = viewsink.Source{Order: view.TypeString, Partitions: 2}

func (r rig) table(name, sink string, incarnation int64) viewsink.Table {
	t := r.open(name, viewsink.Claim{Sink: sink, View: "v", Incarnation: incarnation})
	r.Cleanup(t.Close)
	return t
}

// want checks that an error has a text, or is nil for "".
func (r rig) want(text string, err error) {
	r.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		r.Fatalf("got error %v, want %q", err, text)
	}
}

func (r rig) execute(sql string) {
	r.Helper()
	_, err := r.conn.Exec(r.Context(), sql)
	r.want("", err)
}

func (r rig) wantRows(want, columns, table string) {
	r.Helper()
	var got string
	r.want("", r.conn.QueryRow(r.Context(), `SELECT coalesce(string_agg(concat_ws(' ', `+columns+`), ', ' ORDER BY grp, ord), '') FROM `+table).Scan(&got))
	if got != want {
		r.Fatalf("got the rows %q, want %q", got, want)
	}
}

// rowOf returns a row, which is deleted if its value is empty.
func rowOf(group string, order view.Order, value string) viewsink.Row {
	r := viewsink.Row{Key: group + string(order), Place: view.Place{Group: group, Order: order, Ref: msg.Ref{Kind: `\kar-actor`, Key: group}}}
	if value != "" {
		r.Value = []byte(value)
	}
	return r
}

// write writes a whole set of the first partition.
func (r rig) write(to viewsink.Table, sealed, open msg.Index, rows ...viewsink.Row) error {
	_, err := to.Write(r.Context(), &viewsink.Batch{Feed: view.Feed{Sealed: sealed, Open: open}, Rows: rows, Last: viewsink.End})
	return err
}

func TestTableInPostgreSQL(t *testing.T) {
	fulltest.Slow(t, "starts PostgreSQL")
	url := testdb.ForTest(t).URL()
	open, err := Open(url, nil)
	conn, failure := pgx.Connect(t.Context(), url)
	if err = errors.Join(err, failure); err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	t.Run("takes only the next set of its last writer", func(t *testing.T) { rig{t, open, conn}.testOrder() })
	t.Run("takes each text, number and time", func(t *testing.T) { rig{t, open, conn}.testValues() })
	t.Run("is refused with other rows or columns", func(t *testing.T) { rig{t, open, conn}.testUnfit() })
	t.Run("names a refused row, and has those before it", func(t *testing.T) { rig{t, open, conn}.testRefusals() })
	t.Run("is refused in LATIN1", func(t *testing.T) { rig{t, open, conn}.testEncoding(url) })
}

func (r rig) testOrder() {
	ctx, old, next, o := r.Context(), r.table("seats", "s", 1), r.table("seats", "s", 2), view.Text("o")
	r.want("", old.Begin(ctx, texts))
	r.want("", r.write(old, 0, 5, rowOf("a", o, "1"), rowOf("b", o, "1"), rowOf("c", o, "1")))
	r.want("", old.Begin(ctx, texts))
	r.want("", r.write(old, 5, 7, rowOf("a", o, "2"), rowOf("b", o, "")))
	r.want("", r.write(old, 5, 7, rowOf("a", o, "0")))
	r.want("written later", r.write(old, 0, 5, rowOf("b", o, "0")))
	r.want("set back", r.write(old, 8, 9, rowOf("b", o, "0")))
	r.want("invalid input", r.write(old, 7, 8, rowOf("b", o, "no JSON"), rowOf("c", o, "")))
	r.wantRows("a 2, c 1", "grp, value", "seats")
	r.want("", r.write(old, 7, 8, rowOf("b", o, "3")))

	r.want("", next.Begin(ctx, texts))
	r.want("", r.write(next, 0, 3, rowOf("a", o, "4")))
	r.wantRows("a 4, b 3, c 1", "grp, value", "seats")
	for _, err := range []error{old.Begin(ctx, texts), r.write(old, 8, 9, rowOf("a", o, "0")), old.CompleteExcept(ctx, nil)} {
		r.want("written later", err)
	}
	r.want("", next.CompleteExcept(ctx, nil))
	r.wantRows("a 4", "grp, value", "seats")

	r.execute(`CREATE TABLE twin (LIKE seats INCLUDING ALL); DROP TABLE seats; ALTER TABLE twin RENAME TO seats`)
	r.want("position is lost", r.write(next, 3, 4))
	r.execute(`DROP TABLE holdfast_sinks`)
	r.want("position is lost", r.write(next, 3, 4))
}

func (r rig) testValues() {
	const quoted = `it's "a"; $1 \ {,}`
	huge, _ := view.Float(1e300)
	long := strings.Repeat("x", view.GroupBytesMax)
	r.execute(`SET TIME ZONE 'UTC'`)
	for _, c := range []struct {
		table, columns, want string
		rows                 []viewsink.Row
	}{
		{"order", "grp, ord, key, value", "a\x1a \x1a a\x1a [\"\\u001a\", \"\ufffd\", \"😀\", \"\\\\u0000\", \"1e999999\"], " + quoted + " NULL " + quoted + " null",
			[]viewsink.Row{rowOf("a\x00", view.Text("\x00"), `["\u0000","\ud800","\ud83d\ude00","\\u0000",1e999999]`), rowOf(quoted, view.Text("NULL"), "null")}},
		{"long", "length(grp), length(ord), kind", "1024 1024 kar-actor", []viewsink.Row{rowOf(long, view.Text(long), "1")}},
		{"numbers", "left(ord::text, 22)", "-9223372036854775807, 1000000000000000000000",
			[]viewsink.Row{rowOf("g", view.Int(-1<<63+1), "1"), rowOf("g", huge, "1")}},
		{"times", "ord", "-infinity, 1970-01-01 00:00:01.5+00, infinity", []viewsink.Row{rowOf("g", view.Time(time.Time{}.Add(-1)), "1"),
			rowOf("g", view.Time(time.Unix(1, 5e8)), "1"), rowOf("g", view.Time(time.Unix(1<<40, 0)), "1")}},
	} {
		to := r.table(c.table, c.table, 1)
		r.want("", to.Begin(r.Context(), viewsink.Source{Order: c.rows[0].Order.Type(), Partitions: 1}))
		r.want("", r.write(to, 0, 1, c.rows...))
		r.wantRows(c.want, c.columns, `"`+c.table+`"`)
	}
}

func (r rig) testUnfit() {
	first := r.table("taken", "first", 1)
	r.want("", first.Begin(r.Context(), texts))
	r.want("", r.write(first, 0, 1, rowOf("a", view.Text("o"), "1")))
	r.want("column ord is text, want numeric", r.write(first, 1, 2, rowOf("a", view.Int(1), "1")))
	r.execute(`CREATE TABLE users (name text); CREATE TABLE keyless (LIKE taken); CREATE TABLE filled (LIKE taken INCLUDING ALL); INSERT INTO filled TABLE taken`)
	for name, want := range map[string]string{"users": "column grp is missing", "keyless": "not the primary key", "filled": "has not written",
		"taken": "the rows of sink first", "missing.seats": "no schema missing"} {
		r.want(want, r.table(name, "second", 2).Check(r.Context(), texts))
		r.want(want, r.table(name, "second", 2).Begin(r.Context(), texts))
	}
	r.wantRows("a 1", "grp, value", "taken")
}

func (r rig) testRefusals() {
	o, long := view.Text("o"), ""
	for n := range 200 { // PostgreSQL cannot compress it
		long += fmt.Sprintf("%x", msg.FingerprintOf(fmt.Sprint(n)))
	}
	for name, change := range map[string]string{
		"casted":  `ALTER TABLE casted ADD n int GENERATED ALWAYS AS ((value->>'N')::int) STORED`,
		"checked": `ALTER TABLE checked ADD CHECK (length(value->>'Text') < 9)`,
		"indexed": `CREATE INDEX ON indexed ((value->>'Text'))`,
	} {
		to := r.table(name, name, 1)
		r.want("", to.Begin(r.Context(), texts))
		r.execute(change)
		err := r.write(to, 0, 1, rowOf("a", o, "{}"), rowOf("b", o, "{}"), rowOf("c", o, "{}"), rowOf("d", o, `{"N":3000000000,"Text":"`+long+`"}`), rowOf("e", o, "{}"))
		if refusal, ok := errors.AsType[*broker.RefusedError](err); !ok || refusal.Index != 3 {
			r.Fatalf("%s: got %#v, want a refusal of the fourth row", name, err)
		}
		r.wantRows("a, b, c", "grp", name)
	}
}

func (r rig) testEncoding(address string) {
	r.execute(`CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0`)
	u, err := url.Parse(address)
	r.want("", err)
	u.Path = "/latin"
	r.open, err = Open(u.String(), nil)
	r.want("", err)
	r.want("the encoding LATIN1", r.table("t", "s", 1).Check(r.Context(), texts))
}
