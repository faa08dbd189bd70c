package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// history is a description of a run. Only the answer to a History request has a journal.
type history = answer.History[client.PendingStep]

func (c *commands) workflow() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "workflow",
		Short: "Start workflows, and inspect and control their runs",
		Long: "Start workflows, and inspect and control their runs. The name and ID identify a run: a\n" +
			"second start with the same ID does not start another.",
		Example: "  holdfast workflow start transfer order-7 '{\"from\":\"alice\",\"to\":\"bob\",\"amount\":5}' --wait\n" +
			"  holdfast workflow list transfer --status running\n" +
			"  holdfast workflow history transfer order-7",
		Args: cobra.ArbitraryArgs, // RunE has the better error message
	}
	cmd.AddCommand(
		c.workflowStart(), c.workflowList(), c.workflowDescribe(), c.workflowHistory(), c.workflowSignal(), c.workflowAsk(), c.workflowQuery(), c.workflowCheck(), c.workflowAccept(),
		c.control(client.Cancel, "cancelled", "Ask a run to stop", "The run can clean up first. Use terminate to end it at once."),
		c.control(client.Terminate, "terminated", "End a run at once", "The run cannot clean up. Use cancel to ask it to stop."),
		c.control(client.Pause, "paused", "Pause a run until it is resumed", "Messages to the run wait. Activities that it has started continue, with their retries."),
		c.workflowResume(), c.workflowSetEdition(),
		c.workflowRestart(), c.workflowRuns(), c.workflowSteps(), c.watch(client.NextOfRun, "a run with its last steps", "NAME", "ID"),
		c.changeStep(operations.RetryStep, "retry", "Begin the next attempt of a pending activity now"),
		c.changeStep(operations.FailStep, "fail", "End a pending activity with its last error; a sent one becomes a dead letter"))
	cmd.RunE = needsCommand("start, list, describe, history, signal, request, query, cancel, terminate, pause, resume, restart, runs, steps, watch, retry, fail, set-edition, check or accept")
	return cmd
}

// needsCommand returns a function that fails because a command is missing or unknown. names
// lists the commands.
func needsCommand(names string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, arguments []string) error {
		if len(arguments) > 0 {
			return usagef("%q is not a command of %s: %s", arguments[0], cmd.CommandPath(), names)
		}
		return usagef("the command is missing: %s", names)
	}
}

// startFlags are the flags of workflow start.
type startFlags struct {
	requestFlags
	wait       bool
	onConflict string
	delay      time.Duration
	at         string
}

func (f *startFlags) register(cmd *cobra.Command) {
	f.requestFlags.register(cmd)
	set := cmd.Flags()
	set.BoolVar(&f.wait, "wait", false, "wait until the run has ended, and print its result")
	set.StringVar(&f.onConflict, "on-conflict", "", "`policy` for an ID that has a run: attach (if the input is the same), reject, replace, renew (join an open run, or else start a new one), "+
		"reject_if_open (start a new run after any ended one) or renew_if_failed (start a new run after a failed one, or else attach) (default attach)")
	set.DurationVar(&f.delay, "delay", 0, "start no earlier than after this time")
	set.Var((*timeText)(&f.at), "at", "start no earlier than at this `time`, such as 2030-01-31T09:00 (UTC)")
	complete(cmd, "on-conflict", msg.ConflictPolicyNames()...)
}

// complete registers the values of a flag for completion by the shell.
func complete(cmd *cobra.Command, flag string, values ...string) {
	// The registration fails only for an unknown flag, or a second time.
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

func (c *commands) workflowStart() *cobra.Command {
	var flags startFlags
	cmd := &cobra.Command{
		Use:   "start NAME ID [JSON]",
		Short: "Start a workflow and print the id of the run",
		Long: "Start a workflow and print the id of the run. With --wait, print the status and result\n" +
			"when the run has ended; the exit code is then 0 only if it has completed.\n\n" +
			"A second start with the same ID and input does not start another run. For an empty ID\n" +
			"(''), the command generates one.",
		Example: "  holdfast workflow start transfer order-7 '{\"from\":\"alice\",\"to\":\"bob\",\"amount\":5}'\n" +
			"  holdfast workflow start transfer '' @input.json --wait",
		Args: positional(2, "NAME", "ID", "JSON"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			r, err := c.workflowRequest(&flags.requestFlags, client.Start, arguments[:2], "", arguments[2:])
			if err != nil {
				return err
			}
			if flags.delay < 0 {
				return usagef("--delay is %v, it must not be negative", flags.delay)
			}
			if cmd.Flags().Changed("at") {
				if cmd.Flags().Changed("delay") {
					return usagef("--at and --delay exclude each other")
				}
				if r.NotBefore, err = spelling.Time(flags.at, time.Now(), spelling.Future); err != nil {
					return usagef("--at is %q: %v", flags.at, err)
				}
			}
			if _, wrong := translate.ConflictPolicy(flags.onConflict); wrong != nil {
				return usagef("--on-conflict: %s", wrong.Message)
			}
			r.Delay, r.OnConflict, r.Wait = flags.delay, flags.onConflict, flags.wait
			return c.start(cmd, r)
		},
	}
	flags.register(cmd)
	return cmd
}

func (c *commands) start(cmd *cobra.Command, r client.Request) error {
	reply, run, err := c.invokeRun(cmd, r)
	switch {
	case err != nil:
		return err
	case c.json:
		err = c.printBody(reply)
	case r.Wait:
		err = c.print([]byte(strings.TrimSpace(run.Status + " " + string(run.Result))))
	default:
		err = c.print([]byte(printable(run.ID)))
	}
	if err == nil && r.Wait {
		err = runError(&run.Workflow)
	}
	return err
}

// runError returns the error of a run that has ended without completing.
func runError(r *answer.Workflow) error {
	switch {
	case r.Status == "completed":
		return nil
	case r.Error != nil:
		// Without advice: the usual hint for a code concerns the request, which has succeeded.
		return &advisedError{error: &client.Error{Code: r.Error.Code, Message: r.Error.Message}}
	}
	return fmt.Errorf("the run is %s, not completed", r.Status)
}

// workflowRequest returns the request for the arguments NAME ID, a handler and its input.
func (c *commands) workflowRequest(f *requestFlags, operation client.Operation, run []string, handler string, input []string) (client.Request, error) {
	r, err := c.request(f, append([]string{run[0], run[1], handler}, input...))
	r.Operation = operation
	return r, err
}

// invokeRun sends a request whose answer describes a run.
func (c *commands) invokeRun(cmd *cobra.Command, r client.Request) (reply client.Reply, run history, err error) {
	if reply, err = c.invoke(cmd.Context(), r); err != nil {
		return reply, run, err
	}
	if err = json.Unmarshal(reply.Body, &run); err != nil {
		err = fmt.Errorf("read the server's answer: %w", err)
	}
	return reply, run, err
}

// describedSteps is the default limit of workflow describe. A server names the notable steps only if it gets a limit.
const describedSteps = 100

func (c *commands) workflowDescribe() *cobra.Command {
	var wait bool
	var limit int
	var after string
	cmd := &cobra.Command{
		Use:   "describe NAME ID",
		Short: "Print the status, result and pending steps of a run",
		Long: "Print the status, result and pending steps of a run. A step is pending while it has no\n" +
			"outcome; its state shows the reason.",
		Example: "  holdfast workflow describe transfer order-7 --wait",
		Args:    positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if limit < 0 {
				return usagef("--limit is %d, it must not be negative", limit)
			}
			if limit == 0 {
				limit = describedSteps
			}
			r := client.Request{Operation: client.Describe, Kind: arguments[0], Key: arguments[1], Wait: wait, Limit: limit, After: after}
			reply, run, err := c.invokeRun(cmd, r)
			if err != nil {
				return err
			}
			if c.json {
				return c.printBody(reply)
			}
			return c.printRun(&run)
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the run has ended")
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum `number` of steps, up to 1000 (default 100)")
	cmd.Flags().StringVar(&after, "after", "", "print the steps after this `step`, by its number")
	return cmd
}

// printRun prints the description of a run.
func (c *commands) printRun(r *history) error {
	table := tabwriter.NewWriter(c.process.Stdout, 0, 0, 2, ' ', 0)
	row := func(name, value string) { fmt.Fprintf(table, "%s\t%s\n", name, value) }
	row("workflow", printable(r.Name)+" "+printable(r.ID))
	row("status", statusText(&r.Workflow))
	if r.RunCount > 1 {
		row("runs", fmt.Sprint(r.RunCount))
	}
	if !r.StartedAt.IsZero() {
		row("started", clock(r.StartedAt))
	}
	if !r.EndedAt.IsZero() {
		row("ended", clock(r.EndedAt))
	}
	if r.CodeVersion != "" {
		row("code", cell(r.CodeVersion))
	}
	if r.Edition != 0 {
		row("edition", fmt.Sprint(r.Edition))
	}
	if r.Progress != nil {
		row("progress", compact(r.Progress))
	}
	for _, name := range slices.Sorted(maps.Keys(r.Attributes)) {
		row("attribute", printable(name)+" "+compact(r.Attributes[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(r.UnreceivedSignals)) {
		row("unreceived", fmt.Sprintf("%d of signal %s", r.UnreceivedSignals[name], printable(name)))
	}
	if r.Parked != nil {
		row("parked", paragraph(r.Parked.Reason))
	}
	if len(r.Cause) > 0 {
		row("cause", printable(r.Cause.String()))
	}
	printNotable(row, r.Notable)
	if len(r.PendingSteps) == 0 {
		for _, promise := range r.Promises {
			row("promise", fmt.Sprintf("%s of step %d", promise.ID, promise.Step))
		}
	}
	if r.Error != nil {
		row("error", paragraph(errorText(r.Error.Code, r.Error.Message)))
	}
	if r.Result != nil {
		row("result", compact(r.Result))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	return c.printPending(r)
}

// statusText returns the status of a run, and whether it is paused, cancelling or parked.
func statusText(r *answer.Workflow) string {
	words := []string{r.Status}
	if r.Paused {
		words = append(words, "paused")
	}
	if r.Cancelling {
		words = append(words, "cancelling")
	}
	if r.Parked != nil {
		words = append(words, "parked")
	}
	if r.Queued != nil {
		words = append(words, queuedText((*client.Queued)(r.Queued)))
	}
	if !r.StartsAt.IsZero() {
		words = append(words, "starts at "+r.StartsAt.Format(time.RFC3339))
	}
	if r.TailCall != nil {
		words = append(words, "continued by "+r.TailCall.Kind+"/"+r.TailCall.Key)
	}
	return strings.Join(words, ", ")
}

func (c *commands) workflowList() *cobra.Command {
	r := client.Request{Operation: client.ListRuns}
	var all bool
	cmd := &cobra.Command{
		Use:   "list [NAME]",
		Short: "List the runs of a workflow",
		Long: "List the runs of a workflow, in an unspecified order. With --json, each line is a page\n" +
			"as in the HTTP interface. Without NAME, or with a filter of holdfast workflows, it prints that list.",
		Example: "  holdfast workflow list transfer --status failed --all",
		Args:    positional(0, "NAME"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if r.Limit < 0 {
				return usagef("--limit is %d, it must not be negative", r.Limit)
			}
			if len(arguments) == 1 && len(filtersOf(cmd, runList.filters)) == 0 && translate.IsListStatus(r.Status) {
				r.Kind = arguments[0]
				return c.runs(cmd, r, all)
			}
			if err := cmp.Or(nameAsFilter(cmd, arguments), statusAsFilter(cmd)); err != nil {
				return err
			}
			return c.printPages(cmd, runList, &pages{after: r.After, limit: cmp.Or(r.Limit, translate.ListLimitDefault), all: all})
		},
	}
	cmd.Flags().StringVar(&r.Status, "status", "", "print only runs with this `status`: scheduled, running, parked, completed, failed, cancelled or terminated")
	cmd.Flags().StringVar(&r.After, "after", "", "print the page after this `cursor`, from the previous page")
	cmd.Flags().IntVar(&r.Limit, "limit", 0, "maximum `number` of runs in a page, up to 1000 (default 100)")
	cmd.Flags().BoolVar(&all, "all", false, "print all pages")
	addFilters(cmd, runList.filters)
	complete(cmd, "status", "scheduled", "running", "parked", "completed", "failed", "cancelled", "terminated")
	return cmd
}

// runs prints pages of runs.
func (c *commands) runs(cmd *cobra.Command, r client.Request, all bool) error {
	table := tabwriter.NewWriter(c.process.Stdout, 0, 0, 2, ' ', 0)
	for first := true; ; first = false {
		reply, err := c.invoke(cmd.Context(), r)
		if err != nil {
			return err
		}
		var page answer.WorkflowPage
		if err := json.Unmarshal(reply.Body, &page); err != nil {
			return fmt.Errorf("read the server's list: %w", err)
		}
		if c.json {
			err = c.printBody(reply)
		} else {
			err = c.printRuns(table, page.Workflows, first)
		}
		switch {
		case err != nil || page.Next == "":
			return err
		case !all:
			return c.reportNext(page.Next)
		}
		r.After = page.Next
	}
}

// printRuns prints a page of runs. The first page has a header, unless it is empty.
func (c *commands) printRuns(table *tabwriter.Writer, runs []answer.Workflow, first bool) error {
	if first && len(runs) == 0 {
		fmt.Fprintln(c.process.Stderr, "no runs found")
		return nil
	}
	if first {
		fmt.Fprintln(table, "ID\tSTATUS\tSTARTED\tENDED")
	}
	for i := range runs {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", printable(runs[i].ID), statusText(&runs[i]), clock(runs[i].StartedAt), clock(runs[i].EndedAt))
	}
	return table.Flush()
}

func (c *commands) workflowSignal() *cobra.Command {
	var ifStarted bool
	var flags requestFlags
	cmd := &cobra.Command{
		Use:     "signal NAME ID SIGNAL [JSON]",
		Short:   "Send a signal to a run",
		Long:    "Send a signal to a run. A signal that arrives before the start of the run waits for it.",
		Example: "  holdfast workflow signal order 7 approve true",
		Args:    positional(3, "NAME", "ID", "SIGNAL", "JSON"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			r, err := c.workflowRequest(&flags, client.Signal, arguments[:2], arguments[2], arguments[3:])
			if err != nil {
				return err
			}
			r.IfStarted = ifStarted
			_, err = c.invoke(cmd.Context(), r)
			return c.printDone(err, map[string]any{"name": r.Kind, "id": r.Key, "signal": r.Handler, "sent": true})
		},
	}
	cmd.Flags().BoolVar(&ifStarted, "if-started", false, "fail, and store nothing, if the ID has no run")
	flags.register(cmd)
	return cmd
}

// printDone prints an object after the success of a command that has no result. It prints
// nothing without --json.
func (c *commands) printDone(err error, done map[string]any) error {
	if err != nil || !c.json {
		return err
	}
	return c.printValue(done)
}

func (c *commands) workflowQuery() *cobra.Command {
	var flags requestFlags
	cmd := &cobra.Command{
		Use:     "query NAME ID QUERY [JSON]",
		Short:   "Query a run and print the result",
		Long:    "Query a run and print the result. A query changes nothing. Finished runs can be queried, too.",
		Example: "  holdfast workflow query order 7 progress",
		Args:    positional(3, "NAME", "ID", "QUERY", "JSON"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			r, err := c.workflowRequest(&flags, client.Query, arguments[:2], arguments[2], arguments[3:])
			if err != nil {
				return err
			}
			reply, err := c.invoke(cmd.Context(), r)
			if err != nil {
				return err
			}
			return c.printBody(reply)
		},
	}
	cmd.Flags().StringArrayVar(&flags.headers, "header", nil, "metadata for the query, as `NAME=VALUE`; may be repeated")
	return cmd
}

// control returns a command that controls a run. done is the member of its JSON output.
func (c *commands) control(operation client.Operation, done, short, long string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     string(operation) + " NAME ID",
		Short:   short,
		Example: "  holdfast workflow " + string(operation) + " order 7",
		Args:    positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			_, err := c.invoke(cmd.Context(), client.Request{Operation: operation, Kind: arguments[0], Key: arguments[1]})
			if err == nil && operation == client.Terminate {
				c.warnOfTerminatedCopy(cmd, arguments[0])
			}
			return c.printDone(err, map[string]any{"name": arguments[0], "id": arguments[1], done: true})
		},
	}
	if long != "" {
		cmd.Long = short + ".\n" + long
	}
	return cmd
}

func (c *commands) promise() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "promise",
		Short: "Resolve or reject promises of workflows",
		Long: "Resolve or reject promises of workflows. The ID is the one that the workflow has\n" +
			"published. A promise can be completed once.",
		Example: "  holdfast promise resolve ChMSCHRyYW5zZmVyGgdvcmRlci03EOckGAM true\n" +
			"  holdfast promise reject ChMSCHRyYW5zZmVyGgdvcmRlci03EOckGAM '{\"code\":\"denied\",\"message\":\"not this time\"}'",
		Args: cobra.ArbitraryArgs, // RunE has the better error message
	}
	cmd.AddCommand(
		c.promiseAction(client.Resolve, "resolve ID [JSON]", "resolved", "Resolve a promise with a value"),
		c.promiseAction(client.Reject, "reject ID [JSON]", "rejected", `Reject a promise with an error, {"code","class","message","detail"}`))
	cmd.RunE = needsCommand("resolve or reject")
	return cmd
}

func (c *commands) promiseAction(operation client.Operation, use, done, short string) *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  positional(1, "ID", "JSON"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			body, err := c.input(arguments[1:])
			if err != nil {
				return err
			}
			_, err = c.invoke(cmd.Context(), client.Request{Operation: operation, Promise: arguments[0], Body: body, IdempotencyKey: key})
			return c.printDone(err, map[string]any{"promise": arguments[0], done: true})
		},
	}
	cmd.Flags().StringVar(&key, "idempotency-key", "", "process requests with this `key` and the same input once")
	return cmd
}
