package query

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"modernc.org/sqlite"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

// SQL returns the option that lets a server answer SQL queries. Pass it to server.Main, or call it
// with the Config for server.New.
func SQL() server.Option {
	return func(c *server.Config) { c.SQL = defaults.run }
}

// limits are the limits of a query.
type limits struct {
	time        time.Duration // with the wait for a slot
	rows        int           // further rows are cut
	answerBytes int           // likewise
	heapBytes   int64         // of SQLite, for all queries together
	joinBytes   int           // of the rows of tables that are read more than twice
}

var defaults = limits{time: 10 * time.Second, rows: 10_000, answerBytes: 16 << 20, heapBytes: 256 << 20, joinBytes: 128 << 20}

// queriesMax is the number of queries that run at once. Each uses up to one processor.
const queriesMax = 4

// slot runs one query at a time. The driver never frees a module, so each slot registers itself
// once, and points to its query.
type slot struct {
	driver sqlite.Driver
	query  *query
}

// slots has the free slots of the process.
var slots = sync.OnceValue(func() chan *slot {
	free := make(chan *slot, queriesMax)
	for range queriesMax {
		s := &slot{}
		_ = s.driver.RegisterModule(moduleName, module{s}) // fails only for a second one
		free <- s
	}
	return free
})

// Connect implements driver.Connector.
func (s *slot) Connect(context.Context) (driver.Conn, error) { return s.driver.Open(":memory:") }

// Driver implements driver.Connector.
func (s *slot) Driver() driver.Driver { return &s.driver }

// query is a query that runs.
type query struct {
	limits
	ctx       context.Context
	tables    []survey.Table
	text      string
	values    []any // of its parameters
	keptBytes int
	hasSought bool       // in a sorted table
	failure   *msg.Error // of a table; SQLite keeps only its text
}

// run implements survey.SQL. SQLite cannot be interrupted within a call of a function, so the query
// has a goroutine, which keeps its slot until it ends.
func (l limits) run(ctx context.Context, tables []survey.Table, text string, parameters map[string]json.RawMessage) (*answer.Rows, *msg.Error) {
	text, values, err := oneSelect(text, parameters)
	if err != nil {
		return nil, msg.Invalid("invalid SQL: %v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, l.time)
	defer cancel()
	q, ended := &query{limits: l, ctx: ctx, tables: tables, text: text, values: values}, make(chan error, 1)
	result := &answer.Rows{Rows: [][]json.RawMessage{}}
	select {
	case s := <-slots():
		go func() {
			s.query = q
			err := q.execute(s, result)
			s.query = nil
			slots() <- s
			ended <- err
		}()
	case <-ctx.Done():
	}
	select {
	case err := <-ended:
		if ctx.Err() == nil {
			return result, q.explain(err)
		}
	case <-ctx.Done():
	}
	return nil, msg.Errorf(msg.CodeDeadlineExceeded, "the query has not ended within %v: read less, with = on the first columns of a table", l.time)
}

// explain returns the outcome for an error of execute, or nil.
func (q *query) explain(err error) *msg.Error {
	var failed *sqlite.Error
	switch {
	case q.failure != nil || err == nil:
		return q.failure
	case !errors.As(err, &failed):
		return msg.Errorf(msg.CodeFailed, "run the query: %v", err)
	case failed.Code() == sqlite3.SQLITE_NOMEM || failed.Code() == sqlite3.SQLITE_IOERR_NOMEM:
		return msg.Errorf(msg.CodeUnprocessable, "the running queries need more than %d MiB of memory: sort or group fewer rows", q.heapBytes>>20)
	}
	return msg.Invalid("invalid SQL: %s", strings.TrimSuffix(strings.TrimPrefix(failed.Error(), "SQL logic error: "), " (1)"))
}

// execute runs the query in a new database.
func (q *query) execute(s *slot, result *answer.Rows) error {
	release, err := heap.limit(q.heapBytes)
	if err != nil {
		return err
	}
	defer release()
	db := sql.OpenDB(s)
	defer db.Close()
	conn, err := db.Conn(context.Background())
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := q.declare(conn); err != nil {
		return err
	}
	if result.Columns, err = columnsOf(conn, q.text); err != nil {
		return err
	}
	// SQLite forgets an interrupt that comes while no statement is open.
	open, err := conn.QueryContext(context.Background(), "SELECT 1")
	if err != nil {
		return err
	}
	defer open.Close()
	// The driver interrupts a statement only until its first row, so all rows are computed before
	// that. In a subquery, anything but a SELECT is a syntax error.
	rows, err := conn.QueryContext(q.ctx, fmt.Sprintf(
		"WITH holdfast_result AS MATERIALIZED (SELECT * FROM (%s\n) LIMIT %d) SELECT * FROM holdfast_result", q.text, q.rows+1), q.values...)
	if err != nil {
		return err
	}
	defer rows.Close()
	return q.collect(rows, result)
}

// declare creates the tables, and then forbids changes and files.
func (q *query) declare(conn *sql.Conn) error {
	statements := []byte("PRAGMA temp_store = MEMORY;")
	for _, t := range q.tables {
		statements = fmt.Appendf(statements, "CREATE VIRTUAL TABLE %q USING %s;", t.Name, moduleName)
	}
	_, err := conn.ExecContext(context.Background(), string(statements)+"PRAGMA query_only = ON")
	for id, value := range map[int]int{
		sqlite3.SQLITE_LIMIT_ATTACHED:            0,
		sqlite3.SQLITE_LIMIT_LENGTH:              2 * scan.StateBytesMax,
		sqlite3.SQLITE_LIMIT_LIKE_PATTERN_LENGTH: 2 * msg.KeyBytesMax,
	} {
		if err == nil {
			_, err = sqlite.Limit(conn, id, value)
		}
	}
	return err
}

// columnsOf compiles a query and returns the names of its columns. As a subquery, it would have
// other names and other errors.
func columnsOf(conn *sql.Conn, text string) (names []string, err error) {
	type describer interface {
		ColumnInfo(query string) ([]sqlite.ColumnInfo, error)
	}
	err = conn.Raw(func(raw any) error {
		columns, err := raw.(describer).ColumnInfo(text)
		for _, c := range columns {
			names = append(names, c.Name)
		}
		return err
	})
	return names, err
}

// collect adds the rows to the result, up to the limits.
func (q *query) collect(rows *sql.Rows, result *answer.Rows) error {
	values := make([]any, len(result.Columns))
	for n := range values {
		values[n] = new(any)
	}
	for size := 0; rows.Next(); {
		if err := rows.Scan(values...); err != nil {
			return err
		}
		row := make([]json.RawMessage, len(values))
		for n, value := range values {
			if text, _ := (*value.(*any)).(string); len(text) > q.answerBytes { // its JSON may be six times as large
				result.Truncated = true
				return nil
			}
			row[n] = jsonOf(*value.(*any))
			if size += len(row[n]) + 1; size > q.answerBytes || len(result.Rows) == q.rows {
				result.Truncated = true
				return nil
			}
		}
		result.Rows = append(result.Rows, row)
	}
	return rows.Err()
}

// jsonOf returns a value of SQLite as JSON. A blob becomes base64, and infinity a string.
func jsonOf(value any) json.RawMessage {
	if number, ok := value.(float64); ok && math.IsInf(number, 0) {
		value = fmt.Sprint(number)
	}
	text, _ := answer.Encode(value) // all other values have a JSON form: SQLite has no NaN
	return text
}
