package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/schedule"
)

var scheduleList = operatorList{
	request: operations.ListSchedules.At(), header: "WORKFLOW\tID\tRULE\tNEXT\tLAST RUN\tZONE\tFROM\tNOTES", empty: "there are no schedules", filters: []string{"name"},
	rows: func(page []byte) ([]string, string, error) {
		return decodeRows(page, func(p *answer.Schedules) ([]answer.Schedule, string) { return p.Schedules, p.Next }, scheduleRow)
	},
}

func (c *commands) schedules() *cobra.Command {
	cmd := c.operatorCommand(scheduleList, &cobra.Command{
		Use: "schedules", Short: "List, store and control the schedules of workflows",
		Long: "List, store and control the schedules of workflows. A schedule is in the code, or is stored by put.\n" +
			"Without a command, list both, each with its next time in its zone.",
		Example: "  holdfast schedules --name bill\n  holdfast schedules show bill acme",
	}, "list, show, put, delete, backfill, run, pause, resume or drop")

	for _, list := range append(cmd.Commands(), cmd) {
		limit := list.Flags().Lookup("limit")
		limit.DefValue = strconv.Itoa(translate.ListLimitMax) // earlier releases have listed all
		_ = limit.Value.Set(limit.DefValue)                   // it is a number
		list.Flags().Lookup("name").Usage = "only schedules of this `workflow`"
	}

	cmd.AddCommand(c.showSchedule(), c.putSchedule(), c.deleteSchedule(), c.backfill())
	cmd.AddCommand(c.runSchedule(),
		c.scheduleAction(operations.PauseSchedule, "pause", "Let a schedule start no runs"),
		c.scheduleAction(operations.ResumeSchedule, "resume", "End the pause of a schedule"),
		c.scheduleAction(operations.DropTimes, "drop", "Drop the times of a schedule that wait, such as those of a backfill"))
	return cmd
}

// scheduleAction returns the command of an operation that has no input.
func (c *commands) scheduleAction(row *operations.Row, action, short string) *cobra.Command {
	return &cobra.Command{
		Use: action + " NAME ID", Short: short, Example: "  holdfast schedules " + action + " report nightly",
		Args: positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			return c.changeSchedule(cmd, row.At(arguments...))
		},
	}
}

func (c *commands) runSchedule() *cobra.Command {
	cmd := &cobra.Command{
		Use: "run NAME ID", Short: "Start a run of a schedule now",
		Example: "  holdfast schedules run report nightly\n  holdfast schedules run sync acme --if-idle",
		Args:    positional(2, "NAME", "ID"),
	}
	ifIdle := cmd.Flags().Bool("if-idle", false, "fail if a run of the schedule is open or waits to start; needs an overlap policy other than allow")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		row := operations.RunSchedule
		if *ifIdle {
			row = operations.RunScheduleIfIdle
		}
		return c.changeSchedule(cmd, row.At(arguments...))
	}
	return cmd
}

// changeSchedule sends a request whose answer is a schedule, and prints that as a row of the list.
func (c *commands) changeSchedule(cmd *cobra.Command, request operations.Request) error {
	_, err := printTable(c, cmd, request, func(to io.Writer, s *answer.Schedule) {
		fmt.Fprintf(to, "%s\n%s\n", scheduleList.header, scheduleRow(s))
	})
	return err
}

func scheduleRow(s *answer.Schedule) string {
	var notes []string
	for _, fact := range scheduleFacts(s) {
		notes = append(notes, fact[0]+" "+fact[1])
	}
	next := nextOf(s)
	if len(s.Times) > 0 {
		next = s.Times[0].Format(time.RFC3339)
	}
	return strings.Join([]string{printable(s.Workflow), printable(s.ID), cell(s.Rule), next, printable(s.LastRun), cmp.Or(s.Zone, "UTC"), sourceOf(s), reason(strings.Join(notes, ", "))}, "\t")
}

// nextOf describes a schedule without a next time.
func nextOf(s *answer.Schedule) string {
	if s.Paused {
		return "paused"
	}
	return "never"
}

func sourceOf(s *answer.Schedule) string {
	if s.Stored {
		return "stored"
	}
	return "code"
}

// monthlyOf describes a monthly rule, and is empty for any other.
func monthlyOf(s *answer.Schedule) string {
	switch {
	case s.Monthly == 0:
		return ""
	case s.Monthly > 28:
		return fmt.Sprintf("on day %d or the last day at %s", s.Monthly, s.Time)
	}
	return fmt.Sprintf("on day %d at %s", s.Monthly, s.Time)
}

// scheduleFacts returns the names and values of the policies and troubles that a schedule has.
func scheduleFacts(s *answer.Schedule) (facts [][2]string) {
	for _, fact := range [][2]string{
		{"monthly", monthlyOf(s)}, {"overlap", s.Overlap}, {"catch-up", s.CatchUp}, {"jitter", s.Jitter}, {"running", s.Running},
		{"waiting", fmt.Sprint(s.Waiting)}, {"skipped", fmt.Sprint(s.Skipped)}, {"last error", s.LastError}, {"problem", s.Problem}, {"note", s.Note},
	} {
		if fact[1] != "" && fact[1] != "0" {
			facts = append(facts, fact)
		}
	}
	return facts
}

// printSchedule sends a request whose answer is a schedule, and prints that.
func (c *commands) printSchedule(cmd *cobra.Command, r client.Request) error {
	reply, err := c.invoke(cmd.Context(), r)
	if err != nil {
		return err
	}
	var s answer.Schedule
	if err := json.Unmarshal(reply.Body, &s); err != nil {
		return fmt.Errorf("read the server's answer: %w", err)
	}
	if c.json {
		return c.print(reply.Body)
	}

	var times []string
	for _, t := range s.Times {
		times = append(times, t.Format("Mon "+time.RFC3339))
	}

	table := tabwriter.NewWriter(c.process.Stdout, 0, 0, 2, ' ', 0)
	for _, fact := range append([][2]string{
		{"schedule", printable(s.Workflow + "/" + s.ID)}, {"from", sourceOf(&s)}, {"rule", s.Rule}, {"zone", cmp.Or(s.Zone, "UTC")},
		{"input", cell(compact(s.Input))}, {"next", cmp.Or(strings.Join(times, "\n"), nextOf(&s))}, {"last run", s.LastRun},
	}, scheduleFacts(&s)...) {
		if fact[1] != "" {
			fmt.Fprintf(table, "%s\t%s\n", fact[0], paragraph(fact[1]))
		}
	}
	return table.Flush()
}

func (c *commands) showSchedule() *cobra.Command {
	return &cobra.Command{
		Use: "show NAME ID", Short: "Print a schedule with its next times", Example: "  holdfast schedules show bill acme", Args: positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			return c.printSchedule(cmd, client.Request{Operation: client.DescribeSchedule, Kind: arguments[0], Key: arguments[1]})
		},
	}
}

func (c *commands) putSchedule() *cobra.Command {
	var plan answer.Plan
	cmd := &cobra.Command{
		Use: "put NAME ID [JSON]", Short: "Store a schedule, and print its next times",
		Long: "Store a schedule of the workflow NAME with the input JSON, and print its next times. It needs one of\n" +
			"--cron, --monthly, --every, --at and --after. It replaces the rule, policies and input of a stored schedule\n" +
			"with this ID; its times change only if the rule does. NAME may also be a handler: service/SERVICE[/KEY]/HANDLER.",
		Example: `  holdfast schedules put bill acme '{"customer":"acme"}' --cron '0 9 * * FRI#2' --zone Europe/Berlin` +
			"\n  holdfast schedules put report acme --monthly 30 --time 09:00 --zone Europe/Berlin" +
			"\n  holdfast schedules put sync all --every 10m --overlap skip --jitter 1m" +
			"\n  holdfast schedules put service/Report/acme/run nightly --cron @daily",
		Args: positional(2, "NAME", "ID", "JSON"),
	}

	set := cmd.Flags()
	set.StringVar(&plan.Cron, "cron", "", "repeat by this `expression`: five fields, or a name such as @daily")
	day := set.Int("monthly", 0, "repeat on this `day` of each month, from 1 to 31, or on the last day of a shorter month")
	set.StringVar(&plan.Time, "time", "", "time of day of --monthly, as `HH:MM` (default 00:00)")
	set.StringVar(&plan.Zone, "zone", "", "IANA time `zone` of --cron or --monthly (default UTC)")
	set.Var((*timeText)(&plan.At), "at", "run once at this `time`, such as 2030-01-31T09:00 (UTC)")
	set.StringVar(&plan.Overlap, "overlap", "", "`policy` for when the previous run has not finished: allow, skip, wait or cancel (default allow)")
	set.Duration("every", 0, "repeat with this period")
	set.Duration("after", 0, "run once after this time")
	set.Duration("catch-up", 0, "start a run for every missed time up to this age, not just the latest")
	set.Duration("jitter", 0, "delay each run by a random time below this")
	complete(cmd, "overlap", schedule.Overlaps()...)

	cmd.RunE = func(cmd *cobra.Command, arguments []string) (err error) {
		for name, text := range map[string]*string{"every": &plan.Every, "after": &plan.After, "catch-up": &plan.CatchUp, "jitter": &plan.Jitter} {
			if set.Changed(name) {
				*text = set.Lookup(name).Value.String()
			}
		}
		if set.Changed("monthly") {
			plan.Monthly = day
		}

		switch {
		case set.Changed("time") && plan.Time == "":
			return usagef("--time is empty: want a time of day such as 09:00")
		case plan.Cron+plan.Every+plan.At+plan.After == "" && plan.Monthly == nil:
			return usagef("the schedule has no rule: want one of --cron, --monthly, --every, --at and --after")
		case set.Changed("zone") && plan.Zone == "": // an unset variable of a shell must not mean UTC
			return usagef("--zone is empty: want an IANA name such as Europe/Berlin")
		}

		text, err := c.input(arguments[2:])
		if err != nil {
			return err
		}
		input, _ := translate.Input("", text) // input has checked it
		plan.Input = input.Body
		body, err := answer.Encode(&plan)
		if err != nil {
			return fmt.Errorf("encode the schedule: %w", err)
		}
		return c.printSchedule(cmd, client.Request{Operation: client.PutSchedule, Kind: arguments[0], Key: arguments[1], Body: body})
	}
	return cmd
}

func (c *commands) deleteSchedule() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME ID", Short: "Delete a stored schedule; runs that have started continue", Example: "  holdfast schedules delete bill acme",
		Args: positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			_, err := c.invoke(cmd.Context(), client.Request{Operation: client.DeleteSchedule, Kind: arguments[0], Key: arguments[1]})
			return c.printDone(err, map[string]any{"workflow": arguments[0], "id": arguments[1], "deleted": true})
		},
	}
}

func (c *commands) backfill() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backfill NAME ID --from TIME", Short: "Start the past times of a schedule",
		Long: "Start runs for a schedule's past times, oldest first. Unless its runs may overlap, each waits for the one before.\n" +
			"A time whose run is still retained does not run again. Pausing the schedule holds the remaining times, and drop discards them.\n" +
			"On a terminal, the command asks before it starts more than 100 runs.",
		Example: "  holdfast schedules backfill bill acme --from 2026-01-01T00:00:00Z --until 2026-03-31T23:59:59Z\n  holdfast schedules backfill report nightly --from 7d",
		Args:    positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if !cmd.Flags().Changed("from") {
				return usagef("--from is missing: want a date or time, or a duration before now such as 7d")
			}
			backfill := operations.Backfill.At(arguments...).WithQuery(filtersOf(cmd, []string{"from", "until"}))
			if err := c.confirmBackfill(cmd, backfill); err != nil {
				return err
			}
			_, err := printTable(c, cmd, backfill, func(to io.Writer, done *answer.Backfilled) {
				fmt.Fprintf(to, "times in the period: %d\n", done.Times)
			})
			return err
		},
	}

	cmd.Flags().Var(new(timeText), "from", "first `time` of the period: a date or time, or a duration before now such as 7d")
	cmd.Flags().Var(new(timeText), "until", "last `time` of the period (default now)")
	cmd.Flags().Bool("yes", false, "skip the confirmation prompt")
	return cmd
}

// unaskedTimesMax is the size of the largest backfill that starts without a question: three months by the day.
const unaskedTimesMax = 100

// confirmBackfill asks a person at a terminal before a large backfill. It then fixes the end of the period, which would
// otherwise move on while the question is open.
func (c *commands) confirmBackfill(cmd *cobra.Command, backfill operations.Request) error {
	if !c.mayAsk(cmd) {
		return nil
	}

	body, err := c.exchange(cmd.Context(), dryRunOf(backfill))
	var counted answer.Backfilled
	if err == nil {
		err = json.Unmarshal(body, &counted)
	}
	if err != nil || counted.Times <= unaskedTimesMax {
		return err
	}

	backfill.Query.Set("until", counted.Until.Format(time.RFC3339Nano))
	if !c.agrees("The backfill starts %d runs. Continue?", counted.Times) {
		return errors.New("the backfill has not started: answer y, or pass --yes")
	}
	return nil
}
