package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) changeStep(row *operations.Row, action, short string) *cobra.Command {
	return &cobra.Command{
		Use: action + " NAME ID [STEP]", Short: short, Example: "  holdfast workflow " + action + " order 7\n  holdfast workflow " + action + " order 7 3",
		Long: short + ".\nWithout STEP, retry takes all activities that wait for their next attempt, and fail takes the only\n" +
			"one that has failed before. A sent activity needs its STEP.",
		Args: positional(2, "NAME", "ID", "STEP"),
		RunE: func(cmd *cobra.Command, arguments []string) (err error) {
			name, id, steps := arguments[0], arguments[1], arguments[2:]
			var query url.Values
			if len(steps) == 0 {
				if steps, query, err = c.chooseSteps(cmd, action, name, id); err != nil {
					return err
				}
			}
			for _, step := range steps {
				_, refused := c.exchange(cmd.Context(), row.At(name, id, step).WithQuery(query))
				err = cmp.Or(err, c.printDone(refused, map[string]any{"name": name, "id": id, "step": json.Number(step), action: true}))
			}
			return err
		},
	}
}

// chooseSteps returns the steps for retry or fail without STEP, and the query that names their run.
func (c *commands) chooseSteps(cmd *cobra.Command, action, name, id string) (steps []string, query url.Values, _ error) {
	var unserved *client.PendingStep // the first one that waits for a worker
	for r := (client.Request{Operation: client.Describe, Kind: name, Key: id}); query == nil || r.After != ""; {
		_, run, err := c.invokeRun(cmd, r)
		if err != nil {
			return nil, nil, err
		}
		for n := range run.PendingSteps {
			s := &run.PendingSteps[n]
			if s.Kind == "activity" && (s.State == "retrying" || action == "fail" && s.LastError != nil) {
				steps = append(steps, fmt.Sprint(s.Step))
			}
			if s.State == "no_worker" {
				unserved = cmp.Or(unserved, s)
			}
		}
		if query == nil {
			query = url.Values{"run": {fmt.Sprint(run.Run)}}
		}
		r.After = run.PendingNext
	}
	switch {
	case len(steps) == 0 && action == "retry" && unserved != nil:
		return nil, nil, fmt.Errorf("step %d of %s/%s waits for a worker: look at pool %s", unserved.Step, name, printable(id), printable(unserved.Reason))
	case len(steps) == 0:
		return nil, nil, fmt.Errorf("no activity of %s/%s waits for its next attempt: name a STEP, or restart a failed run with --from failed", name, printable(id))
	case len(steps) > 1 && action == "fail":
		return nil, nil, usagef("%d activities are failing: name one STEP of %s", len(steps), reason(strings.Join(steps, ", ")))
	}
	return steps, query, nil
}

func (c *commands) workflowSteps() *cobra.Command {
	cmd := &cobra.Command{
		Use: "steps NAME ID", Short: "Print the last steps of a run, with their times and attempts, and its signals", Example: "  holdfast workflow steps order 7",
		Args: positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			r := operations.Steps.At(arguments...).WithQuery(filtersOf(cmd, []string{"before", "limit", "run"}))
			_, err := printTable(c, cmd, r, printSteps)
			return err
		},
	}
	cmd.Flags().Uint64("run", 0, runUsage)
	cmd.Flags().Uint64("before", 0, "only steps before this `step`")
	cmd.Flags().Int("limit", 100, "`number` of steps, at most 1000")
	return cmd
}

// stepRow is a line of workflow steps. Rows with the same place keep the order in which they were added.
type stepRow struct {
	place uint64 // the step, or the number of steps before it
	text  string
}

// stepRows returns the steps, the waits for signals and the events of a page, in the order of the console.
func stepRows(page *answer.StepPage[client.PendingStep]) (rows []stepRow) {
	for n := range page.Steps {
		s := &page.Steps[n]
		name, state := line(targetText(s.Target), s.Name, labelText(s.Label)), ""
		if s.Application != "" {
			name += " in application " + s.Application
		}
		if s.Outcome != nil {
			state = payloadText(page.Name, s.Outcome.Result, outcomeText(s.Outcome)) + originText(s.Outcome.By) + tookText(s.Kind, s.StartedAt, s.Outcome)
			if s.Outcome.Unprocessed {
				state = "not yet processed: " + state
			}
		} else if s.Pending != nil {
			state = reason(line("pending", stateOf(s.Pending)))
		}
		kind := line(s.Kind, compensationText(s.Compensation))
		rows = append(rows, stepRow{s.Number, fmt.Sprintf("%d\t%s\t%s\t%s\t%d\t%s", s.Number, kind, cell(name), clock(s.StartedAt), s.Retries, state)})
	}
	for _, w := range page.SignalWaits {
		state := "awaited"
		if !w.Until.IsZero() {
			state = "none came"
		}
		rows = append(rows, stepRow{w.After, fmt.Sprintf("\t%s\t%s\t%s\t\t%s", page.Requests.KindOf(w.Name), cell(w.Name), clock(w.Since), state)})
	}
	for n := range page.Events {
		e := &page.Events[n]
		state := strings.TrimSpace(payloadText(page.Name, e.Payload, compact(e.Payload)) + originText(e.By))
		kind := e.Kind
		if kind == "signal" {
			kind = page.Requests.KindOf(e.Name)
		}
		rows = append(rows, stepRow{e.After, fmt.Sprintf("\t%s\t%s\t%s\t\t%s", kind, line(e.Name, stepName(e.Step)), clock(e.Time), state)})
	}
	slices.SortStableFunc(rows, func(a, b stepRow) int { return cmp.Compare(a.place, b.place) })
	return rows
}

func printSteps(to io.Writer, page *answer.StepPage[client.PendingStep]) {
	fmt.Fprintln(to, "STEP\tKIND\tNAME\tSTARTED\tRETRIES\tOUTCOME")
	for _, row := range stepRows(page) {
		fmt.Fprintln(to, row.text)
	}
	if page.Queued != nil {
		fmt.Fprintf(to, "\nthe run %s\n", queuedText((*client.Queued)(page.Queued)))
	}
	printNotable(func(name, value string) { fmt.Fprintf(to, "\n%s: %s\n", name, value) }, page.Notable)
	printLogs(to, page)
	printLineage(to, &page.Lineage)
	fmt.Fprintf(to, "\ntrace %s\n", page.TraceID)
	for _, name := range slices.Sorted(maps.Keys(page.Headers)) {
		fmt.Fprintf(to, "header %s=%s\n", name, printable(page.Headers[name]))
	}
	if page.Before > 0 {
		fmt.Fprintf(to, "\nfor earlier steps: --before %d\n", page.Before)
	}
	printRepair(to, page)
}

// printRepair says how to restart a failed run. Only a dry run knows whether the server allows that, because the page
// shows neither unknown results, nor activities with AtMostOnce, nor the state of children.
func printRepair(to io.Writer, page *answer.StepPage[client.PendingStep]) {
	if page.Earlier {
		return // a restart applies to the latest run
	}

	if page.FailedStep > 0 && page.RestartMax > 0 {
		from := "failed" // A number would also repeat the successful steps.
		if page.RestartFailed == 0 {
			from = fmt.Sprint(restartStep(page))
		}
		fmt.Fprintf(to, "\nstep %d has failed; to see whether it can run again, restart with --from %s --dry-run\n", page.FailedStep, from)
	}
	if page.RestartFailed > 0 {
		fmt.Fprintf(to, "--from failed begins at step %d; if it is refused, the dry run says why and what to do\n", page.RestartFailed)
	}
}

// printLogs prints the lines of the steps that have failed or are failing, and the place of the run's own panic.
func printLogs(to io.Writer, page *answer.StepPage[client.PendingStep]) {
	for n := range page.Steps {
		if s := &page.Steps[n]; s.Log != "" && (s.Outcome == nil || s.Outcome.Error != nil) {
			fmt.Fprintf(to, "\nlog of the last failed attempt of step %d:\n", s.Number)
			for text := range strings.Lines(s.Log) {
				fmt.Fprint(to, "  ", text)
			}
		}
	}
	if page.Log != "" {
		fmt.Fprint(to, "\n", page.Log)
	}
}

// restartStep returns the last step from which a restart does the failed step again without force,
// for servers that do not name it.
func restartStep(page *answer.StepPage[client.PendingStep]) uint64 {
	for n := range page.Steps {
		if s := &page.Steps[n]; s.Number == page.FailedStep && s.Number <= page.RestartMax && s.RestartHazard == "" {
			return s.Number
		}
	}
	return min(page.FailedStep, page.RestartSafe)
}
