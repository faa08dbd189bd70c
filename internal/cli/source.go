package cli

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

func (c *commands) source() *cobra.Command {
	s := steering[connect.Source]{commands: c, rows: operations.Sources, word: "source", details: printSource, positions: printMoves,
		header: "SOURCE\tFROM\tTO\tLAG\tTAKEN\tDEAD LETTERS\tSTATE", row: func(s *connect.Source) string {
			return fmt.Sprintf("%s\t%s\t%s\t%s\t%d\t%d\t%s", s.Name, printable(s.From), printable(s.To), known(s.Lag), s.Taken, s.DeadLetters, stateText(s.Paused, s.Problem))
		}}

	set := &cobra.Command{
		Long: "Create a source, or replace its rule and keep its position. Flags that are left out get their defaults.\n" +
			"The server must have the broker or the webhook: see holdfast serve --help.",
		Example: "  holdfast source set sales --from main/sales --to topic/sales\n  holdfast source set adds --from main/adds --to entity/counter/add\n" +
			"  holdfast source set orders --from hook/shop --to workflow/order --key data.id\n" +
			"  holdfast source set carts --from main/orders --to service/Cart/add --limit-key header.tenant\n" +
			"  holdfast source set seats --from events/shop/room --type Joined --key data.user --to entity/user/joined",
	}
	rule, flags := new(connect.SourceRule), set.Flags()
	flags.StringVar(&rule.From, "from", "", "`BROKER/TOPIC`, hook/NAME, or events/APP/PERSISTENCE-ID for an event log of Cloudstate")
	flags.StringVar(&rule.Type, "type", "", "take only the events of a log with this `type`, or with one of several, separated by commas (default: all)")
	flags.StringVar(&rule.To, "to", "", "`topic/NAME`, entity/KIND/UPDATE, machine/KIND/MESSAGE, workflow/NAME, signal/WORKFLOW/SIGNAL or service/SERVICE[/KEY]/HANDLER")
	flags.StringVar(&rule.Key, "key", "", "key or id of the target: hex, subject or `data.FIELD` (default: the key of the record)")
	flags.StringVar(&rule.LimitKey, "limit-key", "", "tenant of each invocation, for the limit of its service: key, header.NAME or `data.FIELD`")
	flags.StringVar(&rule.Start, "start", "", "a new source starts at the `oldest` or the newest record (default: where a deleted one of that name has stopped, or oldest)")
	flags.StringVar(&rule.Tombstones, "tombstones", "", "`action` for null values: delete, skip or deliver (default: they are dead letters)")
	flags.BoolVar(&rule.Raw, "raw", false, "give a topic only the value of each record, as KAR does")
	flags.BoolVar(&rule.Whole, "whole", false, "let the sinks of a topic write the key and all headers of each record")
	flags.StringVar(&rule.OnConflict, "on-conflict", "", "`policy` for a workflow's ID that has a run: attach, or renew, which starts a new run after an ended one (default: attach, but an outbox's row is a dead letter)")

	seek := &cobra.Command{
		Long: "Move the position of a source. Records before it that are not read are skipped, and those after it take\n" +
			"effect again. The source continues immediately: pause it first to check the new position.",
		Example: "  holdfast source seek sales --to 2030-01-31T09:00:00Z\n  holdfast source seek sales --to 1200 --partition 3",
	}
	seek.Flags().String("to", "", "`position`: oldest, newest, nearest (to the stored one), an offset, or a time")
	seek.Flags().Uint32("partition", 0, "move only the partition with this `number` (default: all)")

	return s.command("List the sources; set, pause or move one, or handle its dead letters",
		"A source brings the records of a broker's topic, a webhook or an event log to a topic, entities, workflows or a service.\n"+
			"Without a command, list the sources. LAG counts the records that have not taken effect.",
		"also drop its position, which a later source of that name would get, and its open records and dead letters", s.setting(set, rule), s.seeking(seek), c.sourceLetters(),
		c.removeLetters(operations.RedeliverLetter, operations.RedeliverLetters, "redeliver", "redelivered", "Send dead letters again, by the current rule; one that fails again gets a new id"),
		c.removeLetters(operations.DiscardLetter, operations.DiscardLetters, "discard", "discarded", "Delete dead letters of a source"))
}

// known returns a number that only a broker knows.
func known(n *uint64) string {
	if n == nil {
		return "?"
	}
	return strconv.FormatUint(*n, 10)
}

func printSource(to io.Writer, s *connect.Source) {
	printPairs(to, "source", s.Name, "from", printable(s.From), "to", printable(s.To), "type", printable(s.Type), "key", printable(s.Key), "tombstones", s.Tombstones, "raw", s.Raw,
		"state", stateText(s.Paused, s.Problem), "lag", known(s.Lag), "open", s.Open, "taken", s.Taken, "dead letters", s.DeadLetters)
	if s.LimitKey != "" {
		printPairs(to, "limit key", printable(s.LimitKey))
	}
	if s.OnConflict != "" {
		printPairs(to, "on conflict", s.OnConflict)
	}
	if s.Whole {
		printPairs(to, "whole", s.Whole)
	}
	if s.Skipped > 0 {
		printPairs(to, "skipped", s.Skipped)
	}
	if s.PassedOn > 0 {
		printPairs(to, "passed on", s.PassedOn)
	}

	if len(s.Partitions) > 0 {
		fmt.Fprintln(to, "\nPARTITION\tNEXT\tEND")
	}
	for _, p := range s.Partitions {
		fmt.Fprintf(to, "%d\t%d\t%s\n", p.Partition, p.Next, known(p.End))
	}
}

func printMoves(to io.Writer, before, after *connect.Source) {
	fmt.Fprintln(to, "PARTITION\tBEFORE\tNOW\tEND")
	for n, p := range after.Partitions {
		var was *uint64
		if n < len(before.Partitions) {
			was = &before.Partitions[n].Next
		}
		fmt.Fprintf(to, "%d\t%s\t%d\t%s\n", p.Partition, known(was), p.Next, known(p.End))
	}
}

func lettersAfter(source string, id uint64) operations.Request {
	return operations.ListSourceLetters.At(source).WithQuery(url.Values{"after": {strconv.FormatUint(id, 10)}})
}

func letterID(text string) (uint64, error) {
	id, err := strconv.ParseUint(text, 10, 64)
	if err != nil || id == 0 {
		return 0, usagef("ID is %q: want a number from holdfast source letters", text)
	}
	return id, nil
}

func (c *commands) sourceLetters() *cobra.Command {
	cmd := &cobra.Command{
		Use: "letters NAME [ID]", Short: "List the dead letters of a source, or print one", Args: positional(1, "NAME", "ID"),
		Long: "List all dead letters of a source: the records that have had no effect. With an ID, print that one in full.\n" +
			"Keys, headers and values are in base64 with --json, which prints a line for each page.",
		Example: "  holdfast source letters sales\n  holdfast source letters sales 7 --value > record.bin",
	}
	value := cmd.Flags().Bool("value", false, "write only the value of the dead letter; into a file or a pipe, byte for byte")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		switch {
		case *value && (len(arguments) == 1 || c.json):
			return usagef("--value needs an ID, and excludes --json")
		case len(arguments) == 2:
			return c.printLetter(cmd, arguments[0], arguments[1], *value)
		}

		for after := uint64(0); ; { // each page ends at a higher id
			page, err := printTable(c, cmd, lettersAfter(arguments[0], after), func(to io.Writer, page *connect.Letters) { c.printLetters(to, page.Letters, after == 0) })
			if err != nil || !page.More || len(page.Letters) == 0 {
				return err
			}
			after = page.Letters[len(page.Letters)-1].ID
		}
	}
	return cmd
}

func (c *commands) printLetters(to io.Writer, letters []connect.Letter, first bool) {
	if first && len(letters) == 0 {
		fmt.Fprintln(c.process.Stderr, "the source has no dead letters")
	} else if first {
		fmt.Fprintln(to, "ID\tTIME\tPARTITION\tOFFSET\tKEY\tVALUE\tREASON")
	}
	for i := range letters {
		l := &letters[i]
		fmt.Fprintf(to, "%d\t%s\t%d\t%d\t%s\t%s\t%s\n", l.ID, clock(l.Time), l.Partition, l.Offset, cell(cmp.Or(l.TargetKey, connect.Text(l.Key))), cell(l.Text()), reason(l.Reason))
	}
}

func (c *commands) printLetter(cmd *cobra.Command, source, idText string, onlyValue bool) error {
	id, err := letterID(idText)
	if err != nil {
		return err
	}

	page, err := fetch[connect.Letters](c, cmd, lettersAfter(source, id-1))
	if err != nil {
		return err
	}
	if len(page.Letters) == 0 || page.Letters[0].ID != id {
		return &client.Error{Code: msg.CodeNotFound, Message: connect.NoLetter(source, id).Message}
	}

	l := &page.Letters[0]
	switch {
	case c.json:
		return c.printValue(l)
	case onlyValue && terminal.Is(c.process.Stdout):
		return c.print([]byte(l.Text()))
	case onlyValue:
		_, err = terminal.Raw(c.process.Stdout).Write(l.Value)
		return err
	}

	table := tabwriter.NewWriter(c.process.Stdout, 0, 0, 2, ' ', 0)
	printPairs(table, "id", l.ID, "time", clock(l.Time), "reason", reason(l.Reason), "record", printable(l.RecordID),
		"partition", l.Partition, "offset", l.Offset, "key", cmp.Or(printable(l.TargetKey), connect.Text(l.Key)))
	for _, h := range l.Headers {
		printPairs(table, "header", printable(h.Name)+": "+connect.Text(h.Value))
	}
	printPairs(table, "value", l.Text())
	return table.Flush()
}

func (c *commands) removeLetters(ofOne, ofAll *operations.Row, verb, done, short string) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " NAME [ID]", Short: short, Args: positional(1, "NAME", "ID"),
		Example: fmt.Sprintf("  holdfast source %s sales 7\n  holdfast source %[1]s sales --all", verb)}
	all := cmd.Flags().Bool("all", false, "all dead letters of the source, in place of an ID")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if *all == (len(arguments) == 2) {
			return usagef("want either an ID or --all")
		}
		r := ofAll.At(arguments[0])
		if !*all {
			if _, err := letterID(arguments[1]); err != nil {
				return err
			}
			r = ofOne.At(arguments...)
		}
		_, err := printTable(c, cmd, r, func(to io.Writer, n *connect.Count) { fmt.Fprintln(to, n.Count, done) })
		return err
	}
	return cmd
}

// pointToSources names the sources with dead letters, which the list of dead letters does not have.
func (c *commands) pointToSources(cmd *cobra.Command) {
	list, err := fetch[connect.List](c, cmd, operations.Sources.List.At())
	if err != nil {
		return // the hint is optional
	}
	for _, s := range list.Sources {
		if s.DeadLetters > 0 {
			fmt.Fprintf(c.process.Stderr, "source %s has dead letters of its own (%d): holdfast source letters %[1]s\n", s.Name, s.DeadLetters)
		}
	}
}
