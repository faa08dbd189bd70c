package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/console/show"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// resultRowsShown limits the rows of a result on the page. The downloads have all.
const resultRowsShown = 500

type example struct{ Title, SQL string }

var examples = []example{
	{"Workflows by status", "SELECT name, status, count(*) AS runs\nFROM workflows\nGROUP BY name, status\nORDER BY runs DESC"},
	{"The last failures", "SELECT name, id, error, ended_at\nFROM workflows\nWHERE status = 'failed'\nORDER BY ended_at DESC\nLIMIT 20"},
	{"The largest entities", "SELECT kind, key, bytes\nFROM entities\nORDER BY bytes DESC\nLIMIT 20"},
}

// result is the data of the query screen.
type result struct {
	answer.Rows
	Problem  *problem       `json:"error,omitempty"`
	SQL      string         `json:"-"`
	Tables   []answer.Table `json:"-"` // empty if the program has no SQL
	Examples []example      `json:"-"`

	references []reference
}

func (v *visit) query(p *page, _ []string) error {
	var schema answer.Tables
	err := v.api.get(v1("query"), &schema)
	if optional(err) != nil {
		return err
	}
	sql := p.Query.Get("sql")
	r := &result{SQL: cmp.Or(sql, examples[0].SQL), Tables: schema.Tables, Examples: examples}
	if err == nil && sql != "" {
		r.Rows, err = v.runSQL(sql)
	}
	if err != nil && v.api.asJSON {
		return err
	}
	p.Data, r.Problem, r.references = r, problemOf(err), referencesOf(sql, schema.Tables)
	return nil
}

func (v *visit) runSQL(sql string) (rows answer.Rows, err error) {
	body, err := json.Marshal(map[string]string{"sql": sql})
	if err == nil {
		err = v.api.read(post(v1("query"), body), &rows)
	}
	return rows, err
}

// Shown returns the rows on the page.
func (r *result) Shown() [][]json.RawMessage { return first(resultRowsShown, r.Rows.Rows) }

// reference is a pair of columns that names a workflow or an entity in some tables.
type reference struct {
	kind, key string
	tables    *regexp.Regexp
}

var references = []reference{
	{"workflow", "id", regexp.MustCompile(`^(workflows|steps|promises|locks)$`)},
	{"name", "id", regexp.MustCompile(`^workflows$`)},
	{"kind", "key", regexp.MustCompile(`^(entities|activities|locks|dead_letters|timers|view/.*)$`)},
}

// tableWord matches the words of a query that may be names of tables.
var tableWord = regexp.MustCompile(`view/[\w.-]+|\w+`)

// referencesOf returns the references that hold in the result of a query. A result does not tell the table of a
// column, so a pair counts only if no table in the query has another meaning for one of its columns.
func referencesOf(sql string, tables []answer.Table) []reference {
	words := tableWord.FindAllString(strings.ToLower(sql), -1)
	return slices.DeleteFunc(slices.Clone(references), func(r reference) bool {
		return slices.ContainsFunc(tables, func(t answer.Table) bool {
			hasColumn := slices.Contains(t.Columns, r.kind) || slices.Contains(t.Columns, r.key)
			return hasColumn && !r.tables.MatchString(t.Name) && slices.Contains(words, t.Name)
		})
	})
}

// Link returns the page of the workflow or entity whose id or key is in a cell, or "".
func (r *result) Link(row []json.RawMessage, column int) string {
	for _, pair := range r.references {
		kind := slices.Index(r.Columns, pair.kind)
		if kind >= 0 && r.Columns[column] == pair.key && string(row[kind]) != "null" {
			return pageOf(pair.key == "id", show.Text(row[kind]), show.Text(row[column]))
		}
	}
	return ""
}

// download serves the result of a query as CSV.
func (v *visit) download() error {
	rows, err := v.runSQL(v.r.URL.Query().Get("sql"))
	if err != nil {
		return err
	}
	if rows.Truncated {
		return refuse(http.StatusBadRequest, "the result has more than %d rows: add WHERE or LIMIT", len(rows.Rows))
	}
	names := make([]json.RawMessage, len(rows.Columns))
	for i, name := range rows.Columns {
		names[i] = answer.AppendString(nil, name)
	}
	file := []byte("\ufeff") // or Excel takes it for Windows-1252
	for _, row := range append([][]json.RawMessage{names}, rows.Rows...) {
		cells := make([]string, len(row))
		for i, value := range row {
			cells[i] = cell(value)
		}
		line := cmp.Or(strings.Join(cells, ","), `""`) // readers skip a blank line
		file = append(append(file, line...), '\n')
	}
	v.w.Header().Set("Content-Disposition", `attachment; filename="query.csv"`)
	v.write(http.StatusOK, "text/csv; charset=utf-8", file)
	return nil
}

// formula matches the start of a formula in a text. A spreadsheet that expects another separator
// than the comma ignores the quotes, and begins a cell after each semicolon, tab or line end.
var formula = regexp.MustCompile(`(^|[;\t\r\n])([ "]*[-=+@－＝＋＠])`)

// cell returns a value in CSV. An apostrophe keeps spreadsheets from running a text as a formula.
// Package csv would not quote a semicolon.
func cell(value json.RawMessage) string {
	switch {
	case string(value) == "null":
		return ""
	case show.IsNumber(value):
		return string(value)
	}
	text := formula.ReplaceAllString(show.Text(value), "$1'$2")
	if strings.ContainsAny(text, ",;\t\r\n \"") {
		return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	return text
}
