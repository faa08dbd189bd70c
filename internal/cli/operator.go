package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// cellMax is the maximum width, in characters, of names and inputs in a table.
	cellMax = 100
	// reasonMax is the maximum width of a reason, which is the last column. A reason ends
	// with its remedy, so it needs room for the whole sentence.
	reasonMax = 1000
)

// operatorList is a list of the HTTP interface for operators.
type operatorList struct {
	request operations.Request // without the filters and the page
	header  string             // of the table
	empty   string             // message for an empty list
	filters []string           // flags that become parameters
	rows    func(page []byte) (rows []string, next string, err error)
	footer  func(*commands, *cobra.Command) // follows a table without filters; may be nil
}

var parkedList = operatorList{
	request: operations.ListParked.At(), header: "KIND\tKEY\tWAITING\tSINCE\tREASON", empty: "no entity is parked",
	filters: append([]string{"order"}, stuckFilters...),
	rows: func(page []byte) ([]string, string, error) {
		return decodeRows(page, func(p *answer.ParkedPage) ([]answer.ParkedEntity, string) { return p.Parked, p.Next }, parkedRow)
	},
}

var deadLetterList = operatorList{
	request: operations.ListDeadLetters.At(), header: "ID\tKIND\tKEY\tHANDLER\tINPUT\tTIME\tREASON", empty: "there are no dead letters",
	footer:  (*commands).pointToSources,
	filters: append([]string{"order"}, stuckFilters...),
	rows: func(page []byte) ([]string, string, error) {
		return decodeRows(page, func(p *answer.DeadLetterPage) ([]answer.DeadLetter, string) { return p.DeadLetters, p.Next }, deadLetterRow)
	},
}

// decodeRows decodes a page and returns a row for each of its entries. members returns the
// entries of the page and the cursor of the next one.
func decodeRows[Page, Entry any](text []byte, members func(*Page) ([]Entry, string), row func(*Entry) string) (rows []string, next string, err error) {
	var page Page
	var end struct{ Next *string }
	if err := errors.Join(json.Unmarshal(text, &page), json.Unmarshal(text, &end)); err != nil {
		return nil, "", fmt.Errorf("read the server's list: %w", err)
	}
	entries, next := members(&page)
	if entries == nil || end.Next == nil { // an empty list is [], and the last page has an empty cursor
		return nil, "", fmt.Errorf("read the server's list: %.100s lacks its entries or next", text)
	}
	for i := range entries {
		rows = append(rows, row(&entries[i]))
	}
	return rows, next, nil
}

func parkedRow(p *answer.ParkedEntity) string {
	return fmt.Sprintf("%s\t%s\t%d\t%s\t%s", kindCell(p.Kind), printable(p.Key), p.Waiting, clock(p.Since), reason(p.Reason))
}

func deadLetterRow(d *answer.DeadLetter) string {
	key := d.Key
	if to := d.Remote; to != nil { // No command for a dead letter needs its stored key.
		key = to.Kind + "/" + to.Key
	}
	return strings.Join([]string{
		printable(d.ID), kindCell(d.Kind), printable(key), printable(d.Handler), cell(compact(d.Input)), clock(d.Time), reason(d.Reason),
	}, "\t")
}

// clock returns a time in UTC, or "" for the zero time.
func clock(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

func compact(value json.RawMessage) string {
	var line bytes.Buffer
	if json.Compact(&line, value) != nil {
		return string(value)
	}
	return line.String()
}

// cell returns the first line of a text, shortened to cellMax.
func cell(text string) string {
	line, _, more := strings.Cut(strings.TrimSpace(text), "\n")
	return cut(strings.TrimRightFunc(line, unicode.IsSpace), cellMax, more)
}

// reason returns the text of a reason on one line, shortened to reasonMax.
func reason(text string) string {
	return cut(strings.Join(strings.Fields(text), " "), reasonMax, false)
}

// paragraph returns a text for the second column of a table, with all its lines.
func paragraph(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for i, line := range lines {
		lines[i] = cut(line, len(line), false)
	}
	return strings.Join(lines, "\n\t")
}

// cut shortens a line to a number of characters, and replaces control characters, which a
// terminal would interpret. It marks a shortened line with an ellipsis, and any line if more
// is true.
func cut(line string, most int, more bool) string {
	letters := []rune(line)
	if len(letters) > most {
		letters, more = letters[:most], true
	}
	for i, letter := range letters {
		if unicode.IsControl(letter) {
			letters[i] = ' '
		}
	}
	if more {
		return string(letters) + "…"
	}
	return string(letters)
}

func (c *commands) parked() *cobra.Command {
	cmd := c.operatorCommand(parkedList, &cobra.Command{
		Use:   "parked",
		Short: "List, resume or skip parked entities",
		Long: "List, resume or skip parked entities. An entity is parked when its program cannot\n" +
			"read its state or process an input. It then processes no inputs: calls are refused,\n" +
			"and messages wait. Without a command, list the parked entities.\n\n" +
			"To repair an entity, read the reason, deploy fixed code, and resume.\n" +
			"A restart of the server also resumes.",
		Example: "  holdfast parked\n  holdfast parked resume account alice\n  holdfast parked skip account alice",
	}, "list, resume or skip")
	cmd.AddCommand(
		c.operatorAction("resume KIND KEY", "Retry the input at which an entity is parked", parkedAction(operations.ResumeParked, "resumed")),
		c.operatorAction("skip KIND KEY", "Move the input at which an entity is parked to the dead letters, and continue with the next", parkedAction(operations.SkipInput, "skipped")))
	return cmd
}

func (c *commands) deadLetters() *cobra.Command {
	cmd := c.operatorCommand(deadLetterList, &cobra.Command{
		Use:   "dead-letters",
		Short: "List, redeliver or discard dead letters",
		Long: "List, redeliver or discard dead letters: messages whose handler has failed too often,\n" +
			"or that an operator has skipped. The server does not retry them, and keeps them until\n" +
			"you redeliver or discard them. Without a command, list the dead letters.\n\n" +
			"To repair a message, read the reason, deploy a fixed handler, and\n" +
			"redeliver. Sources keep their own dead letters: see holdfast source letters.",
		Example: "  holdfast dead-letters\n  holdfast dead-letters redeliver 0019002a681a75680000000000000002",
	}, "list, redeliver or discard")
	cmd.AddCommand(
		c.operatorAction("redeliver ID", "Send a dead letter to its entity again", deadLetterAction(operations.Redeliver, "redelivered")),
		c.operatorAction("discard ID", "Delete a dead letter", deadLetterAction(operations.Discard, "discarded")))
	return cmd
}

// pages selects the pages of a list to print.
type pages struct {
	after string
	limit int
	all   bool
}

func (p *pages) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.after, "after", "", "print the page after this `cursor`, from the previous page")
	cmd.Flags().IntVar(&p.limit, "limit", translate.ListLimitDefault, fmt.Sprintf("maximum `number` of entries in a page, from 1 to %d", translate.ListLimitMax))
	cmd.Flags().BoolVar(&p.all, "all", false, "print all pages")
}

// operatorCommand adds the command "list" to a command, which itself also prints the
// list. names are those of its commands, for errors.
func (c *commands) operatorCommand(l operatorList, cmd *cobra.Command, names string) *cobra.Command {
	p := &pages{}
	cmd.Args = cobra.ArbitraryArgs // RunE has the better error message
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if len(arguments) > 0 {
			return usagef("%q is not a command of %s: %s", arguments[0], cmd.CommandPath(), names)
		}
		return c.printPages(cmd, l, p)
	}
	list := &cobra.Command{
		Use:   "list",
		Short: "Print the list, as without a command",
		Args:  positional(0),
		RunE:  func(cmd *cobra.Command, _ []string) error { return c.printPages(cmd, l, p) },
	}
	p.register(cmd)
	p.register(list)
	addFilters(cmd, l.filters)
	addFilters(list, l.filters)
	cmd.AddCommand(list)
	return cmd
}

// printPages prints tables under one header, or a JSON object for each page.
func (c *commands) printPages(cmd *cobra.Command, l operatorList, p *pages) error {
	if p.limit < 1 || p.limit > translate.ListLimitMax {
		return usagef("--limit is %d, want a number from 1 to %d", p.limit, translate.ListLimitMax)
	}
	for first := true; ; first = false {
		next, err := c.printPage(cmd, l, p, first)
		if err != nil {
			return err
		}
		if p.after = next; next == "" || !p.all {
			break
		}
	}
	if l.footer != nil && !c.json && len(filtersOf(cmd, l.filters)) == 0 {
		l.footer(c, cmd)
	}
	if p.after == "" {
		return nil
	}
	return c.reportNext(p.after)
}

// printPage prints one page and returns the cursor of the next page, if there is one.
func (c *commands) printPage(cmd *cobra.Command, l operatorList, p *pages, first bool) (next string, err error) {
	query := filtersOf(cmd, l.filters)
	maps.Copy(query, l.request.Query)
	query.Set("limit", strconv.Itoa(p.limit))
	if p.after != "" {
		query.Set("after", p.after)
	}
	page, err := c.exchange(cmd.Context(), l.request.WithQuery(query))
	if err != nil {
		return "", err
	}
	rows, next, err := l.rows(page)
	switch {
	case err != nil:
		return "", err
	case c.json:
		var members map[string]json.RawMessage // printed in the order of their names
		_ = json.Unmarshal(page, &members)     // rows has decoded it
		return next, c.printValue(members)
	case first && len(rows) == 0 && next == "":
		fmt.Fprintln(c.process.Stderr, l.empty)
		return "", nil
	case first && l.header != "":
		rows = append([]string{l.header}, rows...)
	}
	table := tabwriter.NewWriter(c.process.Stdout, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(table, row)
	}
	return next, table.Flush()
}

// action is an operation on one entry of a list.
type action struct {
	row    *operations.Row
	done   string // the member that is true in the JSON of a success
	advice string // for an entry that does not exist
}

func parkedAction(row *operations.Row, done string) action {
	return action{row, done, "holdfast parked lists the parked entities"}
}

func deadLetterAction(row *operations.Row, done string) action {
	return action{row, done, "holdfast dead-letters lists the dead letters with their IDs"}
}

// operatorAction returns a command that performs an action. Its arguments are the segments of the path.
func (c *commands) operatorAction(use, short string, do action) *cobra.Command {
	names := strings.Fields(use)[1:]
	return &cobra.Command{
		Use:   use,
		Short: short,
		Args:  positional(len(names), names...),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			done := map[string]any{do.done: true}
			for n, name := range names {
				done[strings.ToLower(name)] = arguments[n]
			}
			_, err := c.exchange(cmd.Context(), do.row.At(arguments...))
			return c.printDone(adviseOnTarget(err, do.advice), done)
		},
	}
}
