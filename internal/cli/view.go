package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// rebuildPoll is the time between two requests for the progress of a rebuild.
const rebuildPoll = time.Second

func (c *commands) view() *cobra.Command {
	cmd := &cobra.Command{
		Use: "view", Short: "Find entities and runs by what they contain; list, show, declare or rebuild views", Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := summaryCommand(c, operations.ListViews, "views", "List the views", printViews)
	list.Use = "list"
	cmd.AddCommand(list, c.findInView(), c.countInView(), c.rebuildView(), c.setView(), c.deleteView(), &cobra.Command{
		Use: "show NAME", Short: "Print a view with the progress of its rebuild, and its failures", Args: positional(1, "NAME"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			_, err := printTable(c, cmd, operations.DescribeView.At(arguments[0]), printView)
			return err
		},
	})
	return cmd
}

func printViews(to io.Writer, all *views.List) {
	fmt.Fprintln(to, "VIEW\tOF\tORDER\tFAILED\tSTATE")
	for n := range all.Views {
		v := &all.Views[n]
		var kinds []string
		order := view.OrderType("-")
		for _, x := range v.Indexes {
			kinds, order = append(kinds, x.Kind), x.Order
		}
		fmt.Fprintf(to, "%s\t%s\t%s\t%d\t%s\n", v.Name, cmp.Or(strings.Join(kinds, ","), "-"), order, v.Failed, viewStateText(v))
	}
}

func viewStateText(v *views.View) string {
	parts := []string{v.State}
	if v.State == views.StateMixed {
		parts = append(parts, "the partitions have different versions of it")
	}
	for _, b := range v.Builds {
		parts = append(parts, fmt.Sprintf("%s: %d done, %d of %d partitions left", b.Kind, b.Done, b.Running, v.Partitions))
	}
	if len(v.Differs) > 0 {
		parts = append(parts, "the code makes other rows: raise the version of the index")
	}
	return strings.Join(parts, "; ")
}

func printView(to io.Writer, v *views.View) {
	printPairs(to, "view", v.Name, "state", viewStateText(v))
	for _, x := range v.Indexes {
		source := x.Kind
		if x.Field != "" {
			source += ", entries of " + x.Field
		}
		if x.Prefix != "" {
			source += ", keys from " + printable(x.Prefix)
		}
		printPairs(to, "index", fmt.Sprintf("%s; ordered by %s; version %s", source, x.Order, x.Version), "declared", compact(x.Declaration))
	}

	if len(v.Indexes) > 0 {
		printPairs(to, "doc", reason(v.Indexes[0].Doc))
	}
	if v.Repaired != "" {
		printPairs(to, "repaired", "the server has begun a rebuild, because code "+printable(v.Repaired)+" made other rows without a new version of the index")
	}
	for _, ref := range v.Differs {
		printPairs(to, "differs", ref.Kind+"/"+printable(ref.Key))
	}

	printPairs(to, "feeds", strings.Join(v.Feeds, ", "), "failed", v.Failed)
	if v.Failed > 0 {
		fmt.Fprintln(to, "\nKIND\tKEY\tENTRY\tREASON")
	}
	for _, f := range v.Failures {
		fmt.Fprintf(to, "%s\t%s\t%s\t%s\n", f.Kind, printable(f.Key), cmp.Or(printable(f.Entry), "-"), reason(f.Reason))
	}
}

func (c *commands) rebuildView() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rebuild NAME", Short: "Compute the rows of a view again", Args: positional(1, "NAME"),
		Long: "Recompute the rows of a view in the background. Until that has finished, queries\n" +
			"are unavailable unless they ask for stale rows. Raising an index's version rebuilds it automatically.",
		Example: "  holdfast view rebuild rooms-of --wait",
	}
	wait := cmd.Flags().Bool("wait", false, "return when the rebuild has ended, and report its progress")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		return c.beginBuild(cmd, arguments[0], operations.RebuildView.At(arguments[0]), *wait)
	}
	return cmd
}

// beginBuild makes a request that may begin the builds of a view, and prints the view.
func (c *commands) beginBuild(cmd *cobra.Command, name string, begin operations.Request, wait bool) error {
	if !wait {
		_, err := printTable(c, cmd, begin, printView)
		return err
	}
	if _, err := c.exchange(cmd.Context(), begin); err != nil {
		return err
	}
	return c.awaitView(cmd, name)
}

// awaitView prints a view when its builds have ended, and their progress to standard error.
func (c *commands) awaitView(cmd *cobra.Command, name string) error {
	ctx, cancel := c.bounded(cmd.Context())
	defer cancel()
	for pause := rebuildPoll / 16; ; pause = min(2*pause, rebuildPoll) { // until the end of the builds, or of ctx
		var v views.View
		body, err := c.exchange(ctx, operations.DescribeView.At(name))
		if err != nil {
			return err
		}
		if err := json.Unmarshal(body, &v); err != nil || len(v.Builds) == 0 {
			_, err = printTable(c, cmd, operations.DescribeView.At(name), printView)
			return err
		}
		if pause == rebuildPoll && !c.json {
			fmt.Fprintln(c.process.Stderr, viewStateText(&v))
		}
		if !retry.Sleep(ctx, pause) {
			return fmt.Errorf("wait for the rebuild of view %s, which continues: %w", name, ctx.Err())
		}
	}
}

func (c *commands) findInView() *cobra.Command {
	cmd := &cobra.Command{
		Use: "find NAME GROUP", Short: "Print the rows of a group, in order", Args: positional(2, "NAME", "GROUP"),
		Long: "Print the rows of a group, in order. A bound is a number, a string, or a time in RFC 3339 or a date,\n" +
			"as the view is ordered. With --json, each line is a page as in the HTTP interface.",
		Example: "  holdfast view find rooms-of ada\n  holdfast view find orders-of acme --from 2030-01-01 --reverse --limit 20\n" +
			"  holdfast view find rooms-of ada --count",
	}
	p := new(pages)
	p.register(cmd)
	addSpanFlags(cmd)
	count := cmd.Flags().Bool("count", false, "print the number of rows; with --limit, at most that")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if *count {
			return c.printTotal(cmd, arguments)
		}
		search, err := searchOf(cmd, arguments)
		if err != nil {
			return err
		}
		return withViewAdvice(c.printPages(cmd, rowList(search), p))
	}
	return cmd
}

func (c *commands) countInView() *cobra.Command {
	cmd := &cobra.Command{
		Use: "count NAME GROUP", Short: "Print the number of rows in a group, and the sum of their orders", Args: positional(2, "NAME", "GROUP"),
		Example: "  holdfast view count past-due acme\n  holdfast view count past-due acme --from 10000 --sum",
		RunE:    c.printTotal,
	}
	addSpanFlags(cmd)
	cmd.Flags().Int("limit", 0, "only this `number` of rows, from the first (default: all)")
	cmd.Flags().Bool("sum", false, "also print the sum of the orders, which must be numbers")
	return cmd
}

func addSpanFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.String("from", "", "only rows with this `order` or a higher one")
	flags.String("before", "", "only rows below this `order`")
	flags.Bool("reverse", false, "the highest order first; the bounds mean the same")
	flags.Bool("stale", false, "during a rebuild, use the existing rows")
}

// searchOf returns the request for the group and the flags of a command.
func searchOf(cmd *cobra.Command, arguments []string) (operations.Request, error) {
	if err := view.CheckGroup(arguments[1]); err != nil {
		return operations.Request{}, usagef("%v", err)
	}
	return operations.Find.At(arguments...).WithQuery(changedFlags(cmd, "from", "before", "reverse", "stale", "sum", "limit", "after")), nil
}

// changedFlags returns those of some flags that the user has set, as parameters.
func changedFlags(cmd *cobra.Command, names ...string) url.Values {
	query := url.Values{}
	for _, name := range names {
		if cmd.Flags().Changed(name) {
			query.Set(name, cmd.Flags().Lookup(name).Value.String())
		}
	}
	return query
}

func (c *commands) printTotal(cmd *cobra.Command, arguments []string) error {
	search, err := searchOf(cmd, arguments)
	if err != nil {
		return err
	}
	search.Query.Set("count", "true")
	_, err = printTable(c, cmd, search, func(to io.Writer, total *views.Total) {
		if total.Sum == nil {
			fmt.Fprintln(to, total.Count)
			return
		}
		printPairs(to, "count", total.Count, "sum", string(total.Sum))
	})
	return withViewAdvice(err)
}

// withViewAdvice replaces the hint to start a server if that has answered about a view.
func withViewAdvice(err error) error {
	if failed, ok := errors.AsType[*client.Error](err); ok && msg.IsViewRebuilding(coded(failed)) {
		return &advisedError{err, "--stale prints the rows that there are"}
	}
	return err
}

func rowList(search operations.Request) operatorList {
	row := func(r *views.Row) string {
		return fmt.Sprintf("%s\t%s\t%s\t%s\t%s", cell(string(r.Order)), r.Kind, printable(r.Key), cmp.Or(printable(r.Entry), "-"), cut(compact(r.Value), reasonMax, false))
	}
	return operatorList{
		request: search, header: "ORDER\tKIND\tKEY\tENTRY\tVALUE", empty: "there are no such rows",
		rows: func(page []byte) ([]string, string, error) {
			return decodeRows(page, func(p *views.Rows) ([]views.Row, string) { return p.Rows, p.Next }, row)
		},
	}
}
