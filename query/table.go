package query

import (
	"fmt"
	"hash/maphash"
	"iter"
	"regexp"
	"slices"
	"strings"

	"modernc.org/sqlite/vtab"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const moduleName = "holdfast"

// streamsMax is the number of times that one use of a table reads the partitions. After that it is
// the inner loop of a join or a long IN: its rows are read once more, and kept with an index.
const streamsMax = 2

// lookupsMax replaces streamsMax if each read is for one key. There is no limit if a view has chosen the keys.
const lookupsMax = 64

// hasAlternatives reports whether a query may compare a column with several values. SQLite would read
// the table once for each, and a row that changes meanwhile could match twice, or never.
func hasAlternatives(text, column string) bool {
	return strings.Contains(text, column) && regexp.MustCompile(fmt.Sprintf(`(?s)\b%s\b(\W+in\b|.*\bor\b.*\b%[1]s\b)`, column)).MatchString(text)
}

// module makes the virtual tables of the query of a slot.
type module struct{ slot *slot }

// VolatileArgs implements vtab.VolatileArgsOpter. Otherwise the driver cuts texts at a zero byte.
func (module) VolatileArgs() bool { return true }

// Create implements vtab.Module.
func (m module) Create(ctx vtab.Context, arguments []string) (vtab.Table, error) {
	return m.Connect(ctx, arguments)
}

// Connect implements vtab.Module. The third argument is the name of the table.
func (m module) Connect(ctx vtab.Context, arguments []string) (vtab.Table, error) {
	q := m.slot.query
	n := slices.IndexFunc(q.tables, func(t survey.Table) bool { return t.Name == arguments[2] })
	if n < 0 {
		return nil, fmt.Errorf("no such table: %s", arguments[2])
	}
	t := &table{Table: q.tables[n], query: q}
	// The driver does not show the collation of a comparison, so only the default one may occur.
	text := strings.ToLower(q.text)
	exact := !strings.Contains(text, "collate")
	t.Sorted = t.Sorted && exact
	t.orders = exact && !hasAlternatives(text, t.Names()[0])
	var columns []string
	for column := range strings.FieldsSeq(t.Columns) {
		name, integer := strings.CutSuffix(column, "#")
		kind := "TEXT"
		if integer {
			kind = "INTEGER"
		}
		t.selects = append(t.selects, exact && !integer && (len(columns) < t.Identity && !t.Sorted || !hasAlternatives(text, name)))
		columns = append(columns, fmt.Sprintf("%q %s", name, kind))
	}
	return t, ctx.Declare("CREATE TABLE t(" + strings.Join(columns, ",") + ")")
}

// table is a virtual table.
type table struct {
	survey.Table
	query   *query
	selects []bool // by column: plans may select rows by its value
	orders  bool   // plans may yield rows in the order of Chronicle
	plans   []*plan
}

// plan is one use of a table in a query. It may yield too many rows: SQLite checks each.
type plan struct {
	*table
	equal []int    // columns whose values are the arguments
	used  []string // names of columns

	bounds []survey.Condition // their values are the arguments after those of equal
	order  survey.Order

	conditions []survey.Condition // instead of equal, if it seeks in a sorted table; without their values
	reverse    bool

	streams int
	kept    [][]any
	index   map[string][][]any // of kept, by the columns in equal
}

// BestIndex implements vtab.Table.
func (t *table) BestIndex(info *vtab.IndexInfo) error {
	p := &plan{table: t}
	for n, name := range t.Names() {
		if info.ColUsed&(1<<n) != 0 {
			p.used = append(p.used, name)
		}
	}
	if !t.Sorted || !p.useIndex(info) {
		p.useEqual(info)
	}
	if !t.Sorted {
		p.useBounds(info)
		p.useOrder(info)
	}
	info.IdxNum, info.EstimatedCost, t.plans = int64(len(t.plans)), float64(info.EstimatedRows), append(t.plans, p)
	return nil
}

// useEqual makes the values that columns must have arguments of the plan.
func (p *plan) useEqual(info *vtab.IndexInfo) {
	if info.EstimatedRows = 1_000_000; p.Sorted { // all its rows would be read, so SQLite must prefer a plan that seeks
		info.EstimatedRows *= 1000
	}
	for n := range info.Constraints {
		if c := &info.Constraints[n]; c.Usable && c.Op == vtab.OpEQ && c.Column >= 0 && p.selects[c.Column] {
			c.ArgIndex, p.equal = len(p.equal), append(p.equal, c.Column)
			info.EstimatedRows = info.EstimatedRows/100 + 1
		}
	}
}

// Open implements vtab.Table.
func (t *table) Open() (vtab.Cursor, error) { return &cursor{table: t, stop: func() {}}, nil }

// Disconnect implements vtab.Table.
func (t *table) Disconnect() error { return nil }

// Destroy implements vtab.Table.
func (t *table) Destroy() error { return nil }

// rows returns the rows that may have the values.
func (p *plan) rows(values []any) iter.Seq[[]any] {
	if slices.Contains(values, nil) {
		return slices.Values([][]any(nil))
	}
	if p.conditions != nil {
		return p.seek(values)
	}
	s := p.selection(values)
	if p.streams++; p.streams <= streamsMax || p.order != survey.AnyOrder || (p.streams <= lookupsMax || p.query.hasSought) && s.Kind != "" && s.Key != "" {
		return p.stream(s)
	}
	if p.index == nil {
		p.keep()
	}
	if key, ok := indexKey(values[:len(p.equal)]); ok {
		return slices.Values(p.index[key])
	}
	return slices.Values(p.kept)
}

// stream reads rows from the partitions. An error becomes the failure of the query.
func (p *plan) stream(s survey.Selection) iter.Seq[[]any] {
	return func(yield func([]any) bool) {
		if err := p.Rows(p.query.ctx, s, func(row ...any) bool { return yield(row) }); err != nil {
			p.query.failure = err
		}
	}
}

// keep reads all rows into memory.
func (p *plan) keep() {
	const valueBytes = 32 // an interface and its value, without a text
	q, values := p.query, make([]any, len(p.equal))
	p.index = map[string][][]any{}
	for row := range p.stream(p.selection(nil)) {
		for _, value := range row {
			text, _ := value.(string)
			q.keptBytes += valueBytes + len(text)
		}
		if q.keptBytes > q.joinBytes {
			q.failure = msg.Errorf(msg.CodeUnprocessable,
				"joining %s needs more than %d MiB of memory: select its rows first, in WITH … AS MATERIALIZED", p.Name, q.joinBytes>>20)
			return
		}
		for n, column := range p.equal {
			values[n] = valueOf(row[column])
		}
		if key, ok := indexKey(values); ok {
			p.index[key] = append(p.index[key], row)
			q.keptBytes += len(key)
		}
		p.kept = append(p.kept, row)
	}
}

// indexKey returns the key of some values in an index, and reports whether all are texts. SQLite
// has its own rules for comparing others with a text.
func indexKey(values []any) (key string, ok bool) {
	for _, value := range values {
		text, ok := value.(string)
		if !ok {
			return "", false
		}
		key += text + "\x00"
	}
	return key, true
}

// cursor is a position in a table.
type cursor struct {
	table *table
	next  func() ([]any, bool)
	stop  func()
	row   []any // nil after the last
}

// Filter implements vtab.Cursor.
func (c *cursor) Filter(plan int, _ string, arguments []vtab.Value) error {
	values := make([]any, len(arguments))
	for n := range arguments {
		values[n] = arguments[n]
		if text, ok := values[n].(string); ok {
			values[n] = strings.Clone(text) // see VolatileArgs; blobs are read only within this call
		}
	}
	c.stop()
	c.next, c.stop = iter.Pull(c.table.plans[plan].rows(values))
	return c.Next()
}

// Next implements vtab.Cursor.
func (c *cursor) Next() error {
	if c.row, _ = c.next(); c.table.query.failure != nil {
		return c.table.query.failure
	}
	return nil
}

// Eof implements vtab.Cursor.
func (c *cursor) Eof() bool { return c.row == nil }

// Column implements vtab.Cursor.
func (c *cursor) Column(n int) (vtab.Value, error) { return valueOf(c.row[n]), nil }

// valueOf returns a value of a table for SQLite. A time gets the form of SQLite's datetime, so that
// the two can be compared.
func valueOf(value any) any {
	if t, ok := value.(msg.Time); ok {
		return t.Std().Format(survey.TimeLayout)
	}
	return value
}

// Rowid implements vtab.Cursor. For OR and RIGHT JOIN, SQLite recognises a row by it in another
// pass, so it is a hash of the columns that identify the row.
func (c *cursor) Rowid() (int64, error) {
	return int64(maphash.String(seed, fmt.Sprintf("%#v", c.row[:c.table.Identity]))), nil
}

var seed = maphash.MakeSeed()

// Close implements vtab.Cursor.
func (c *cursor) Close() error {
	c.stop()
	return nil
}
