package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/httpapi/answer"
)

func (c *commands) workflowRestart() *cobra.Command {
	request := client.Request{Operation: client.Restart}
	cmd := &cobra.Command{
		Use:   "restart NAME ID [INPUT]",
		Short: "End a run and start another, from the beginning or from a step",
		Long: "End a run and start another, by default with the same input. The effects of the first run remain.\n\n" +
			"With --from, the new run keeps the results of the earlier steps, also of those that a\n" +
			"compensation has undone. holdfast workflow steps prints the numbers.",
		Example: "  holdfast workflow restart order 7\n  holdfast workflow restart order 7 --from 3",
		Args:    positional(2, "NAME", "ID", "INPUT"),
		RunE: func(cmd *cobra.Command, arguments []string) (err error) {
			if cmd.Flags().Changed("from") && request.Step == 0 {
				return usagef("--from is 0: steps are numbered from 1")
			}
			request.Kind, request.Key = arguments[0], arguments[1]
			if request.Body, err = c.input(arguments[2:]); err == nil {
				_, err = c.invoke(cmd.Context(), request)
			}
			return c.printDone(err, map[string]any{"name": request.Kind, "id": request.Key, "restarted": true})
		},
	}
	cmd.Flags().Uint64Var(&request.Step, "from", 0, "first `step` to do again")
	return cmd
}

// pathOf returns a path of the HTTP interface.
func pathOf(segments ...string) string {
	path := "/v1"
	for _, segment := range segments {
		path += "/" + url.PathEscape(segment)
	}
	return path
}

func (c *commands) changeStep(action, short string) *cobra.Command {
	return &cobra.Command{
		Use: action + " NAME ID STEP", Short: short, Example: "  holdfast workflow " + action + " order 7 3",
		Args: positional(3, "NAME", "ID", "STEP"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			name, id, step := arguments[0], arguments[1], arguments[2]
			_, err := c.sendHTTP(cmd.Context(), httpRequest{method: http.MethodPost, path: pathOf("workflows", name, id, "steps", step, action)})
			return c.printDone(err, map[string]any{"name": name, "id": id, "step": json.Number(step), action: true})
		},
	}
}

func (c *commands) workflowSteps() *cobra.Command {
	cmd := &cobra.Command{
		Use: "steps NAME ID", Short: "Print the last steps of a run, with their times and attempts", Example: "  holdfast workflow steps order 7",
		Args: positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			path := pathOf("workflows", arguments[0], arguments[1], "steps") + "?" + filtersOf(cmd, []string{"before", "limit"}).Encode()
			_, err := printTable(c, cmd, httpRequest{method: http.MethodGet, path: path, repeatable: true}, printSteps)
			return err
		},
	}
	cmd.Flags().Uint64("before", 0, "only steps before this `step`")
	cmd.Flags().Int("limit", 100, "`number` of steps, at most 1000")
	return cmd
}

func printSteps(to io.Writer, page *answer.StepPage[client.PendingStep]) {
	fmt.Fprintln(to, "STEP\tKIND\tNAME\tSTARTED\tRETRIES\tOUTCOME")
	for _, s := range page.Steps {
		name, state := line(targetText(s.Target), s.Name), ""
		if s.Outcome != nil {
			state = outcomeText(s.Outcome)
		} else if s.Pending != nil {
			state = line("pending", stateOf(s.Pending))
		}
		fmt.Fprintf(to, "%d\t%s\t%s\t%s\t%d\t%s\n", s.Number, s.Kind, cell(name), clock(s.StartedAt), s.Retries, cell(state))
	}
	fmt.Fprintf(to, "\ntrace %s\n", page.TraceID)
	if page.Before > 0 {
		fmt.Fprintf(to, "\nfor earlier steps: --before %d\n", page.Before)
	}
	if page.FailedStep > 0 {
		fmt.Fprintf(to, "\nstep %d has failed; to do it again, restart with --from %d\n", page.FailedStep, min(page.FailedStep, page.RestartMax))
		if page.FailedStep < page.Total {
			fmt.Fprintln(to, "if a later step has undone an earlier one, restart from that earlier step")
		}
	}
}

func (c *commands) schedules() *cobra.Command {
	cmd := summaryCommand(c, "schedules", "List the schedules of workflows; run, pause or resume one", printSchedules)
	for action, short := range map[string]string{"run": "Start a run of a schedule now", "pause": "Let a schedule start no runs", "resume": "End the pause of a schedule"} {
		cmd.AddCommand(&cobra.Command{
			Use: action + " NAME ID", Short: short, Example: "  holdfast schedules " + action + " report nightly",
			Args: positional(2, "NAME", "ID"),
			RunE: func(cmd *cobra.Command, arguments []string) error {
				request := httpRequest{method: http.MethodPost, path: pathOf("schedules", arguments[0], arguments[1], action), repeatable: action != "run"}
				_, err := printTable(c, cmd, request, func(to io.Writer, s *answer.Schedule) {
					printSchedules(to, &answer.Schedules{Schedules: []answer.Schedule{*s}})
				})
				return err
			},
		})
	}
	return cmd
}

func printSchedules(to io.Writer, list *answer.Schedules) {
	fmt.Fprintln(to, "WORKFLOW\tID\tRULE\tNEXT\tLAST RUN")
	for _, s := range list.Schedules {
		next := "never"
		if s.Paused {
			next = "paused"
		} else if !s.Next.IsZero() {
			next = clock(s.Next)
		}
		fmt.Fprintf(to, "%s\t%s\t%s\t%s\t%s\n", s.Workflow, printable(s.ID), s.Rule, next, printable(s.LastRun))
	}
}
