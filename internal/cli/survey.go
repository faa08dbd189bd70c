package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// The filters of lists. Each flag has the name of its parameter in the HTTP interface.
var (
	runFilters   = []string{"name", "is", "find", "since", "until", "cause", "attribute", "edition", "schedule"}
	stuckFilters = []string{"kind", "key", "find", "since", "until", "cause"}

	filterHelp = map[string]string{
		"name": "only runs of this `workflow`",
		"is": "only runs in these comma-separated `conditions`: running, retrying, awaiting, sleeping, paused, parked,\n" +
			"completed, failed, cancelled, terminated, erased; or active, ended, scheduled",
		"kind":   "only those of this `kind` or workflow",
		"key":    "only those of this `key` or id",
		"prefix": "only keys that begin with this `text`",
		"type":   "only these comma-separated `types`: reminder, timer, message",
		"for": "only work that waits for these comma-separated `reasons`: start, time, permit, retrying, running, queued,\n" +
			"deferred, locked, event, paused, parked, answered",
		"find":  "only those with this `text` in their key, input or error",
		"since": "only those from this `time` on: a date or time, or a duration before now such as 1h",
		"until": "only those up to this `time`",
		"cause": "only those with this `cause`, which holdfast overview prints",
		"order": "`newest` or oldest first",

		"schedule":  "only runs of the schedule with this `id`; it needs --name",
		"edition":   "only runs that have the edition of this `number`",
		"attribute": "only runs with this attribute: `NAME=VALUE`, or NAME for any value",
	}
)

func addFilters(cmd *cobra.Command, names []string) {
	for _, name := range names {
		if name == "since" || name == "until" {
			cmd.Flags().Var(new(timeText), name, filterHelp[name])
		} else {
			cmd.Flags().String(name, "", filterHelp[name])
		}
	}
}

// filtersOf returns the flags that are set as parameters. It includes empty ones, which the server
// refuses: an unset variable of a shell must not select everything.
func filtersOf(cmd *cobra.Command, names []string) url.Values {
	values := url.Values{}
	for _, name := range names {
		if flag := cmd.Flags().Lookup(name); flag.Changed {
			values.Set(name, flag.Value.String())
		}
	}
	return values
}

// surveyCommands returns the commands that read across partitions.
func (c *commands) surveyCommands() []*cobra.Command {
	return []*cobra.Command{
		summaryCommand(c, operations.Kinds, "kinds", "List the kinds and workflows with their sizes and handlers", printKinds),
		c.listCommand(timerList, &cobra.Command{Use: "timers", Short: "List reminders, timers and delayed messages, the earliest first"}),
		c.schedules(),
		c.bulk(),
		c.sql(),
	}
}

func (c *commands) workflows() *cobra.Command {
	return c.listCommand(runList, &cobra.Command{
		Use: "workflows", Short: "List the runs of all workflows, the newest first",
		Example: "  holdfast workflows --is retrying,parked\n  holdfast workflows --name order --is failed --since 1h --find refused",
	})
}

func (c *commands) listCommand(l operatorList, cmd *cobra.Command) *cobra.Command {
	p := &pages{}
	cmd.Args = positional(0)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return c.printPages(cmd, l, p) }
	p.register(cmd)
	addFilters(cmd, l.filters)
	return cmd
}

var runList = operatorList{
	request: operations.FindRuns.At(), header: "WORKFLOW\tID\tCONDITION\tSTARTED\tWAITS FOR\tERROR", empty: "no run matches",
	filters: append([]string{"order"}, runFilters...),
	rows: func(page []byte) ([]string, string, error) {
		return decodeRows(page, func(p *answer.RunPage) ([]answer.Run, string) { return p.Workflows, p.Next }, summaryRow)
	},
}

func summaryRow(r *answer.Run) string {
	var waits []string
	for _, w := range r.WaitsFor {
		waits = append(waits, waitText(&w))
	}
	failure := ""
	if r.Attempts > 0 {
		failure = fmt.Sprintf("attempt %d: ", r.Attempts)
	}
	if r.Error != nil {
		failure += cell(r.Error.Message)
	}
	id := printable(r.ID)
	if r.Handler != "" {
		id += " (" + printable(r.Handler) + ")"
	}
	return strings.Join([]string{r.Name, id, r.Condition, clock(r.StartedAt), reason(strings.Join(waits, ", ")), failure}, "\t")
}

func waitText(w *answer.Wait) string {
	if w.Request {
		return "request " + w.Name
	}
	text := strings.TrimSpace(w.Kind + " " + w.Name)
	switch {
	case w.Queued != nil:
		return text + " (" + queuedText((*client.Queued)(w.Queued)) + ")"
	case w.Pool != "":
		return text + " (waits for a worker of pool " + w.Pool + ")"
	}
	return text
}

var timerList = operatorList{
	request: operations.ListTimers.At(), header: "DUE\tTYPE\tKIND\tKEY\tNAME\tHANDLER\tREPEATS", empty: "there are no timers", filters: []string{"type", "kind", "key"},
	rows: func(page []byte) ([]string, string, error) {
		return decodeRows(page, func(p *answer.TimerPage) ([]answer.Timer, string) { return p.Timers, p.Next }, func(t *answer.Timer) string {
			return strings.Join([]string{clock(t.Due), t.Type, t.Kind, printable(t.Key), printable(t.Name), t.Handler, t.Every + t.Cron}, "\t")
		})
	},
}

// entityList returns the list of the keys of a kind, with a prefix or with details.
func entityList(kind string, details bool) operatorList {
	l := operatorList{request: operations.ListEntities.At(kind), empty: "no key matches", filters: []string{"prefix", "details"}}
	if details {
		l.header = "KEY\tVERSION\tBYTES\tWAITING\tSTATE"
	}
	l.rows = func(page []byte) ([]string, string, error) {
		if details {
			return decodeRows(page, func(p *answer.KeyPage) ([]answer.EntitySummary, string) { return p.Details, p.Next }, entityRow)
		}
		return decodeRows(page, func(p *answer.KeyPage) ([]string, string) { return p.Entities, p.Next }, func(key *string) string { return printable(*key) })
	}
	return l
}

func entityRow(e *answer.EntitySummary) string {
	var fields []string
	for _, f := range e.Fields {
		fields = append(fields, f.Name+"="+string(f.Value))
	}
	return fmt.Sprintf("%s\t%d\t%d\t%d\t%s", printable(e.Key), e.Version, e.Bytes, e.Waiting, reason(strings.Join(fields, " ")))
}

// printTable sends a request, and prints its answer as JSON or as a table.
func printTable[A any](c *commands, cmd *cobra.Command, r operations.Request, print func(io.Writer, *A)) (*A, error) {
	body, err := c.exchange(cmd.Context(), r)
	if err != nil {
		return nil, err
	}
	a := new(A)
	if err := json.Unmarshal(body, a); err != nil {
		return nil, fmt.Errorf("read the server's answer: %w", err)
	}
	if c.json {
		return a, c.print([]byte(compact(body)))
	}
	table := tabwriter.NewWriter(c.process.Stdout, 0, 0, 2, ' ', 0)
	print(table, a)
	return a, table.Flush()
}

// summaryCommand returns a command that prints the answer of an operation without arguments.
func summaryCommand[A any](c *commands, row *operations.Row, name, short string, print func(io.Writer, *A)) *cobra.Command {
	return &cobra.Command{Use: name, Short: short, Args: positional(0), RunE: func(cmd *cobra.Command, _ []string) error {
		_, err := printTable(c, cmd, row.At(), print)
		return err
	}}
}

func (c *commands) overview() *cobra.Command {
	cmd := &cobra.Command{
		Use: "overview", Short: "Print the counts of runs, and the failures by cause", Args: positional(0),
		Long: "Print the counts of runs, and the failures by cause. If log groups of a cluster are unavailable,\n" +
			"it names them first and counts only the others, and the exit code is 1.",
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		o, err := printTable(c, cmd, operations.Request{Row: operations.Overview, Partial: true}, printOverview)
		if err == nil && !c.json && o.Files.HasTrouble() {
			err = c.print([]byte(filesNote(o.Files)))
		}
		if err == nil && !c.json && len(o.UnfitNodes) > 0 {
			err = c.print([]byte(fitnessNote(o.UnfitNodes)))
		}
		if err == nil && !c.json && o.LostCommits != nil {
			err = c.print([]byte(lossNote(o.LostCommits)))
		}
		if err == nil && len(o.Unavailable) > 0 {
			return errors.New("the overview leaves out unavailable log groups: see holdfast cluster status")
		}
		if err == nil && len(o.Unanswered) > 0 {
			return errors.New("the overview leaves out parts that did not answer: ask again later")
		}
		if err == nil && o.Census != nil && o.Census.Incomplete {
			return errors.New("the overview covers only a part, because the first count has not ended: ask again later")
		}
		return err
	}
	return cmd
}

// printShortage prints a shortage of memory, and the runs that have caused one or soon may.
func printShortage(w io.Writer, o *answer.Overview) {
	advice := "delete data"
	if len(o.HeavyRuns) > 0 {
		advice = "let the heavy runs finish, cancel them"
	}
	if o.MemoryShort {
		fmt.Fprintf(w, "short of memory\tnew work is refused: %s, or raise --memory or --memory-bytes, whichever the log names\n", advice)
	}
	for _, run := range o.HeavyRuns {
		fmt.Fprintf(w, "heavy run\t%s/%s keeps %d MiB in memory, as the inputs of %d open activities: start a few at a time, in a loop with holdfast.When\n",
			run.Name, printable(run.ID), run.InputBytes>>20, run.Activities)
	}
}

func printCrashPause(w io.Writer, pause *answer.CrashPause) {
	if pause == nil {
		return
	}
	fmt.Fprintf(w, "crash pause\tactivities that wait until %s: %d; terminate the run that causes the crashes, and restart the server to end the pause\n",
		clock(pause.Until), pause.Attempts)
	for _, s := range pause.Suspects {
		fmt.Fprintf(w, "suspect\tactivity %s of %s/%s\n", printable(s.Activity), msg.ShownKind(s.Kind), printable(s.Key))
	}
	if pause.SuspectsOmitted > 0 {
		fmt.Fprintf(w, "more suspects\t%d, which the server's log names\n", pause.SuspectsOmitted)
	}
}

func printOverview(w io.Writer, o *answer.Overview) {
	printHeld(w, o.Held)
	for _, g := range o.Unavailable {
		fmt.Fprintf(w, "left out\tlog group %d, %s", g.Group, g.State)
		if !g.Since.IsZero() {
			fmt.Fprintf(w, " since %s", clock(g.Since))
		}
		fmt.Fprintln(w)
	}
	for _, u := range o.Unanswered {
		fmt.Fprintf(w, "left out\t%s, %s\n", cell(u.Part), printable(u.Problem))
	}
	for _, warning := range o.Warnings {
		fmt.Fprintf(w, "warning\t%s\n", printable(warning))
	}
	printCensus(w, o)
	fmt.Fprintf(w, "app\t%s %s\nholdfast\t%s\nstarted\t%s\ndisk bytes\t%d\nentities\t%d\nwaiting inputs\t%d\n",
		o.App, o.CodeVersion, o.Version, clock(o.StartedAt), o.DiskBytes, o.Entities, o.Waiting)
	if o.WaitingInternal > 0 {
		fmt.Fprintf(w, "of those, internal\t%d, at feeds, topics or other parts of the server; holdfast waiting does not list them\n", o.WaitingInternal)
	}
	if o.MemoryLimitBytes > 0 {
		fmt.Fprintf(w, "memory bytes\t%d of %d\n", o.MemoryBytes, o.MemoryLimitBytes)
	}
	printStore(w, o)
	printShortage(w, o)
	printCrashPause(w, o.CrashPause)
	for _, held := range o.Overload {
		fmt.Fprintf(w, "held back\t%s\n", held)
	}
	if o.Writes > 0 {
		fmt.Fprintf(w, "writes\t%d, %d µs each\n", o.Writes, o.WriteMicroseconds/o.Writes)
	}
	if !o.SavedAt.IsZero() {
		fmt.Fprintf(w, "last checkpoint\t%s\n", clock(o.SavedAt))
	}
	if x := o.OldestWaiting; x != nil {
		fmt.Fprintf(w, "oldest\t%s at %s/%s since %s\n", cmp.Or(x.Handler, "input"), msg.ShownKind(x.Kind), printable(x.Key), clock(x.Since))
	}
	if o.Unfit > 0 {
		fmt.Fprintf(w, "incompatible\t%d runs cannot continue with this code: see the causes below\n", o.Unfit)
	}
	if o.Checking {
		fmt.Fprintln(w, "checking\topen runs are being compared with the code")
	}
	if len(o.Workflows) > 0 {
		fmt.Fprintln(w, "\nWORKFLOW\tCONDITION\tRUNS\tOLDEST")
	}
	for _, count := range o.Workflows {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\n", count.Name, count.Condition, count.Count, clock(count.Oldest))
	}
	printInvocations(w, o.Invocations)
	printWaits(w, o)
	printConnections(w, o.Connections)
	printSchedulesPaused(w, o.SchedulesPaused)
	printEndpointsOff(w, o.EndpointsOff)
	printEndpointsRestored(w, o.EndpointsRestored)
	printEndpointsIn(w, answer.EndpointFailing, o.EndpointsFailing)
	printEndpointsIn(w, answer.EndpointPaused, o.EndpointsPaused)
	printEntriesMissed(w, o.EntriesMissed)
	printCauses(w, o)
}

func printSchedulesPaused(w io.Writer, counts map[string]int) {
	if len(counts) > 0 {
		fmt.Fprintln(w, "\nWORKFLOW\tPAUSED SCHEDULES")
	}
	for _, target := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(w, "%s\t%d\n", cell(target), counts[target])
	}
}

// printCauses prints the troubles of an overview, its expected failures, and the runs with unreceived signals.
func printCauses(w io.Writer, o *answer.Overview) {
	failures := printRemotes(w, printNoCode(w, o.Troubles))
	if len(failures) > 0 {
		fmt.Fprintln(w, "\nCAUSE\tTYPE\tCOUNT\tKIND\tHANDLER\tSINCE\tEXAMPLE")
	}
	for _, t := range failures {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\t%s: %s\n", t.Cause, t.Type, t.Count, msg.ShownKind(t.Kind), t.Handler, clock(t.First), exampleOf(&t), cell(t.Error.Message))
		printTexts(w, &t)
	}
	if len(o.Expected) > 0 {
		fmt.Fprintln(w, "\nCAUSE\tEXPECTED\tCOUNT\tWORKFLOW\tSINCE")
	}
	for _, t := range o.Expected {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\n", t.Cause, cell(t.Error.Code), t.Count, t.Kind, clock(t.First))
	}
	if o.Omitted > 0 {
		fmt.Fprintf(w, "and %d failures with other causes\n", o.Omitted)
	}
	if len(o.UnreceivedSignals) > 0 {
		fmt.Fprintln(w, "\nCAUSE\tENDED WITH\tCOUNT\tWORKFLOW\tSINCE")
	}
	for _, u := range o.UnreceivedSignals {
		fmt.Fprintf(w, "%s\tunreceived signals\t%d\t%s\t%s\n", u.Cause, u.Count, u.Workflow, clock(u.First))
	}
}

// textsShown limits the texts below a cause. --json has more.
const textsShown = 5

func printTexts(w io.Writer, t *answer.Trouble) {
	rest := t.Count
	for _, text := range t.Texts[:min(len(t.Texts), textsShown)] {
		fmt.Fprintf(w, "\t\t\t\t\t\t  %d like %s\n", text.Count, cell(text.Message))
		rest -= text.Count
	}
	if len(t.Texts) > textsShown {
		fmt.Fprintf(w, "\t\t\t\t\t\t  %d with other texts\n", rest)
	}
}

// printNoCode prints the troubles about data without code, whose advice must not be cut, and returns the others.
func printNoCode(w io.Writer, all []answer.Trouble) (others []answer.Trouble) {
	header := "\nNO CODE\tCOUNT\tREMEDY\n"
	for _, t := range all {
		if t.Type != answer.TroubleNoCode {
			others = append(others, t)
			continue
		}
		count := fmt.Sprint(t.Count)
		if t.Sampled {
			count += " or more"
		}
		fmt.Fprintf(w, "%s%s\t%s\t%s\n", header, t.Kind, count, paragraph(t.Error.Message))
		header = ""
	}
	return others
}

// printRemotes prints the applications that do not answer or have requests in doubt, with their whole errors, and returns
// the other troubles.
func printRemotes(w io.Writer, all []answer.Trouble) (others []answer.Trouble) {
	all = printDoubts(w, all)
	header := "\nAPPLICATION\tRETRIED REQUESTS\tOPEN CHILDREN\tLAST ERROR\n"
	for _, t := range all {
		if t.Type != answer.TroubleRemote {
			others = append(others, t)
			continue
		}
		fmt.Fprintf(w, "%s%s\t%d\t%d\t%s\n", header, printable(t.Application), t.Count, t.Waiting, reason(t.Error.Message))
		header = ""

		// The first text is that of the row.
		for n := 1; n < min(len(t.Texts), textsShown); n++ {
			fmt.Fprintf(w, "\t\t\t  %d like %s\n", t.Texts[n].Count, reason(t.Texts[n].Message))
		}
	}
	return others
}

// printDoubts prints the requests in doubt, and returns the other troubles.
func printDoubts(w io.Writer, all []answer.Trouble) (others []answer.Trouble) {
	for _, t := range all {
		if t.Type != answer.TroubleInDoubt {
			others = append(others, t)
			continue
		}
		fmt.Fprintf(w, "\nrequests in doubt: %d; see holdfast waiting --kind %s\n  %s\n", t.Count, cell(t.Kind), reason(t.Error.Message))
		for n := 1; n < min(len(t.Texts), textsShown); n++ {
			fmt.Fprintf(w, "  %d like %s\n", t.Texts[n].Count, reason(t.Texts[n].Message))
		}
	}
	return others
}

// printWaits prints the queues in which tickets wait, the cause of a long wait at a lock, unreceived requests, and the pools that are stalled or lack a worker.
func printWaits(w io.Writer, o *answer.Overview) {
	if len(o.Queues) > 0 {
		fmt.Fprintln(w)
		printQueues(w, o.Queues...)
	}
	for _, q := range o.Queues {
		if q.Cause.IsStuck() {
			fmt.Fprintf(w, "queue %s has a stuck holder: a ticket %s\n", q.Name, printable(q.Cause.String()))
		} else if len(q.Cause) > 0 {
			fmt.Fprintf(w, "in queue %s, a ticket %s\n", q.Name, printable(q.Cause.String()))
		}
	}
	if x := o.OldestWaiting; x != nil && len(x.Cause) > 0 {
		fmt.Fprintf(w, "the oldest input %s\n", printable(x.Cause.String()))
	}
	for _, r := range o.UnreceivedRequests {
		fmt.Fprintf(w, "requests that runs of %s have not received: %d; the oldest is %s to %s, since %s; see holdfast waiting --for deferred\n",
			cell(r.Workflow), r.Count, cell(r.Request), cell(r.ID), clock(r.Since))
	}
	for _, p := range o.StalledPools {
		h := p.Holders[0]
		fmt.Fprintf(w, "pool %s has ended no attempt of %s for a minute, and %d wait: its oldest holder is step %d of %s; see holdfast pools\n",
			cell(p.Name), cell(strings.Join(p.Stalled, ", ")), p.Waiting, h.Step, cell(h.Kind+"/"+h.Key))
	}
	if len(o.UnservedPools) > 0 {
		fmt.Fprintln(w, "\nPOOL\tWAITING\tNO WORKER FOR")
	}
	for _, p := range o.UnservedPools {
		fmt.Fprintf(w, "%s\t%d\t%s\n", p.Name, p.Waiting, cell(strings.Join(p.Activities, ", ")))
	}
}

func printKinds(w io.Writer, list *answer.Kinds) {
	fmt.Fprintln(w, "NAME\tFORM\tKEYS\tBYTES\tHANDLERS")
	for _, k := range list.Kinds {
		var handlers []string
		for _, h := range k.Handlers {
			handlers = append(handlers, h.Name)
		}
		if k.Application != "" {
			handlers = []string{"(children that run in application " + printable(k.Application) + ")"}
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%s\n", k.Name, k.Form, k.Keys, k.Bytes, strings.Join(handlers, " "))
	}
}

func (c *commands) bulk() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bulk",
		Short: "Act on all runs, dead letters, parked entities or waiting work that match",
		Long: "Act on all runs, dead letters, parked entities or waiting work that match. To list them first, run\n" +
			"the command without \"bulk\" and the action. At least one filter is required; --until 0s selects all.\n" +
			"--dry-run changes nothing. On a terminal, a restart that reruns successful steps asks first.\n" +
			"The exit code is 1 if the action has failed for one of them.",
		Example: "  holdfast bulk workflows restart --name order --is failed --from failed --dry-run\n  holdfast bulk workflows retry --is retrying\n" +
			"  holdfast bulk dead-letters redeliver --kind wallet",
		Args: positional(1, "workflows, dead-letters, parked or waiting", "ACTION"),
		RunE: func(_ *cobra.Command, arguments []string) error {
			return usagef("%q is not a list: workflows, dead-letters, parked or waiting", arguments[0])
		},
	}
	cmd.AddCommand(
		c.bulkList("workflows", runFilters, "pause", "resume", "cancel", "terminate", "restart", "retry", "accept", setEditionAction, "erase"),
		c.bulkList("dead-letters", stuckFilters, "redeliver", "discard"),
		c.bulkList("parked", stuckFilters, "resume"),
		c.bulkList("waiting", waitingFilters, "end"))
	return cmd
}

func (c *commands) bulkList(list string, filters []string, actions ...string) *cobra.Command {
	names := strings.Join(actions, ", ")
	cmd := &cobra.Command{Use: list + " ACTION", Short: "Act on the rows of holdfast " + list + ": " + names, Args: positional(1, "ACTION")}
	addFilters(cmd, filters)
	addDryRunFlags(cmd)
	if slices.Contains(actions, "restart") {
		addRestartFlags(cmd, new(client.Request))
		addEraseFlags(cmd)
		addDeploymentFlag(cmd)
		cmd.Use += " [EDITION]"
		cmd.Args = runActionArguments
	}
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		values := filtersOf(cmd, filters)
		switch {
		case !slices.Contains(actions, arguments[0]):
			return usagef("%q is not an action: %s", arguments[0], names)
		case len(values) == 0:
			return usagef("there is no filter: --until 0s selects all")
		case !values.Has("until"):
			values.Set("until", "0s")
		}
		if err := cmp.Or(addRestartParameters(cmd, arguments[0], values), addEraseParameters(cmd, arguments[0], values),
			addDeploymentParameter(cmd, arguments[0], values)); err != nil {
			return err
		}
		if arguments[0] == setEditionAction {
			values.Set("to", arguments[1])
		}
		return c.actOnAll(cmd, list, arguments[0], values)
	}
	return cmd
}

// actOnAll applies an action to the rows of a list that match filters.
func (c *commands) actOnAll(cmd *cobra.Command, list, action string, filters url.Values) error {
	r := operations.Bulk(list, action).At().WithQuery(filters)
	if action == "terminate" {
		c.warnOfTerminatedCopy(cmd, filters.Get("name"))
	}
	if isDryRun(cmd) {
		return c.printDryRun(cmd, r)
	}
	if action == "restart" {
		var err error
		if r.Body, err = c.confirmRestarts(cmd, r); err != nil {
			return err
		}
	}
	if r.Effect() == operations.Identified {
		if err := c.pinUntil(cmd, r.Query); err != nil {
			return err
		}
	}

	result, err := printTable(c, cmd, r, printBulk)
	if failed, ok := errors.AsType[*client.Error](err); ok && failed.Unknown && !isRefusedByHold(failed) {
		fmt.Fprintln(c.process.Stderr, "the action may be done in part: --dry-run counts the rows that still match")
	}
	if err == nil && result.Failed > 0 {
		return fmt.Errorf("%s has failed for %d of %d", action, result.Failed, result.Matched)
	}
	return err
}

// pinUntil replaces the filter "until" by its time on the server's clock. A relative one would let the repeat of an
// action take the runs that have started since its first attempt.
func (c *commands) pinUntil(cmd *cobra.Command, filters url.Values) error {
	// The other filters would cost a scan. A limited token may only list by name.
	cheap := url.Values{"until": filters["until"], "limit": {"1"}}
	if filters.Has("name") {
		cheap["name"] = filters["name"]
	}
	page, err := fetch[answer.RunPage](c, cmd, operations.FindRuns.At().WithQuery(cheap))
	if err != nil {
		return err
	}
	filters.Set("until", page.AsOf.Format(time.RFC3339Nano))
	return nil
}

func printBulk(w io.Writer, b *answer.Bulk) {
	if b.DryRun {
		fmt.Fprintf(w, "dry run: %d matched, nothing was changed\n", b.Matched)
	} else {
		fmt.Fprintf(w, "%d matched, %d done, %d failed\n", b.Matched, b.Done, b.Failed)
	}
	if b.NotBegun > 0 && len(b.Left) == 0 {
		fmt.Fprintf(w, "%d not judged: a run has no attributes before it begins; select it with --find or by its id\n", b.NotBegun)
	}
	printSpared(w, b.Spared)
	printLeft(w, b.Left, b.NotBegun)
	if b.Changed > 0 {
		fmt.Fprintf(w, "%d left alone: they have changed since the question\n", b.Changed)
	}
	for _, row := range b.ChangedRows {
		fmt.Fprintf(w, "  %s/%s\n", row.Kind, printable(row.Key))
	}
	if b.Skipped > 0 {
		fmt.Fprintf(w, "%d skipped: no activity waits for its next attempt\n", b.Skipped)
	}
	for _, f := range b.Failures {
		fmt.Fprintf(w, "%s/%s\t%s\t%s\n", f.Kind, printable(f.Key), f.ID, reason(f.Error.Message))
	}
}
