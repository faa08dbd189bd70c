package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) sql() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sql QUERY",
		Short: "Run a read-only SQL query over the state of a server",
		Long: "Run a read-only SQL query over the state of a server, in the dialect of SQLite. QUERY is\n" +
			"one SELECT, @FILE, or - for standard input. --tables lists the tables and their columns.\n" +
			"Give the value of each parameter :NAME with --text or --number. Question marks have the names 1, 2, ….",
		Example: "  holdfast sql 'SELECT name, status, count(*) FROM workflows GROUP BY 1, 2'\n" +
			"  holdfast sql \"SELECT key, state->>'balance' FROM entities WHERE kind = 'wallet'\"\n" +
			"  holdfast sql 'SELECT key, value FROM \"view/rooms-of\" WHERE grp = :user AND ord >= :since' --text user=ada --number since=100",
		Args: positional(0, "QUERY"),
	}
	tables := cmd.Flags().Bool("tables", false, "list the tables and their columns")
	texts := cmd.Flags().StringArray("text", nil, "a parameter with a text, as `NAME=VALUE`; may be repeated")
	numbers := cmd.Flags().StringArray("number", nil, "a parameter with a number, as `NAME=VALUE`; may be repeated")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if *tables == (len(arguments) > 0) {
			return usagef("want either QUERY or --tables; usage: %s", cmd.UseLine())
		}
		if !*tables {
			return c.runSQL(cmd, arguments[0], *texts, *numbers)
		}
		_, err := printTable(c, cmd, operations.SQLTables.At(), printSQLTables)
		return err
	}
	return cmd
}

// sqlParameters returns the values of the flags --text and --number by their names.
func sqlParameters(texts, numbers []string) (map[string]any, error) {
	values := map[string]any{}
	for n, pair := range slices.Concat(texts, numbers) {
		name, text, ok := strings.Cut(pair, "=")
		switch {
		case !ok || !utf8.ValidString(pair):
			return nil, usagef("the parameter %.60q is invalid: want NAME=VALUE, in UTF-8", pair)
		case values[name] != nil:
			return nil, usagef("the parameter %.60q has two values: give one", name)
		case n < len(texts):
			values[name] = text
		default:
			values[name] = json.Number(text)
			if _, err := json.Marshal(values[name]); err != nil || text == "" {
				return nil, usagef("--number %.60q has no number: write one like -1.5, or use --text", pair)
			}
		}
	}
	return values, nil
}

func (c *commands) runSQL(cmd *cobra.Command, argument string, texts, numbers []string) error {
	values, err := sqlParameters(texts, numbers)
	if err != nil {
		return err
	}
	text, err := c.text(argument)
	if err != nil {
		return err
	}
	body, _ := json.Marshal(map[string]any{"sql": string(text), "parameters": values}) // sqlParameters has checked them
	rows, err := printTable(c, cmd, operations.SQL.At().WithBody(body), printSQLRows)
	if err == nil && rows.Truncated {
		fmt.Fprintf(c.process.Stderr, "only the first %d rows are shown: select fewer, or use LIMIT and OFFSET\n", len(rows.Rows))
	}
	return err
}

func printSQLTables(w io.Writer, list *answer.Tables) {
	for _, t := range list.Tables {
		fmt.Fprintf(w, "%s\t%s\n\t%s\n", t.Name, t.Doc, strings.Join(t.Columns, ", "))
	}
}

func printSQLRows(w io.Writer, rows *answer.Rows) {
	cells := make([]string, len(rows.Columns))
	for n, name := range rows.Columns {
		cells[n] = reason(name)
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
	for _, row := range rows.Rows {
		cells = cells[:0]
		for _, value := range row {
			text := "NULL"
			if json.Unmarshal(value, &text) != nil { // a number
				text = string(value)
			}
			cells = append(cells, cut(text, len(text), false))
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
}
