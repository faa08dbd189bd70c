package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) sql() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "sql QUERY",
		Short: "Run a read-only SQL query over the state of a server",
		Long: "Run a read-only SQL query over the state of a server, in the dialect of SQLite. QUERY is\n" +
			"one SELECT, @FILE, or - for standard input. --tables lists the tables and their columns.",
		Example: "  holdfast sql 'SELECT name, status, count(*) FROM workflows GROUP BY 1, 2'\n" +
			"  holdfast sql \"SELECT key, state->>'balance' FROM entities WHERE kind = 'wallet'\"",
		Args: positional(0, "QUERY"),
	}
	tables := cmd.Flags().Bool("tables", false, "list the tables and their columns")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if *tables == (len(arguments) > 0) {
			return usagef("want either QUERY or --tables; usage: %s", cmd.UseLine())
		}
		if !*tables {
			return c.runSQL(cmd, arguments[0])
		}
		_, err := printTable(c, cmd, httpRequest{method: http.MethodGet, path: "/v1/query", repeatable: true}, printSQLTables)
		return err
	}
	return cmd
}

func (c *commands) runSQL(cmd *cobra.Command, argument string) error {
	text, err := c.text(argument)
	if err != nil {
		return err
	}
	body, _ := json.Marshal(map[string]string{"sql": string(text)}) // strings always encode
	rows, err := printTable(c, cmd, httpRequest{method: http.MethodPost, path: "/v1/query", body: body, repeatable: true}, printSQLRows)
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
