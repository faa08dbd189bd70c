package cli

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// restartFlags are the options of a restart, also of many runs.
var restartFlags = []string{"from", "force", "drop-signals", "restart-children", "completed-children"}

// stepFlag is the value of --from.
type stepFlag uint64

// Set implements pflag.Value.
func (s *stepFlag) Set(text string) error {
	number, err := strconv.ParseUint(text, 0, 63)
	if strings.EqualFold(text, "failed") {
		number = client.FailedStep
	} else if err != nil {
		return errors.New("want the number of a step, or failed")
	}
	*s = stepFlag(number)
	return nil
}

// String implements pflag.Value.
func (s *stepFlag) String() string {
	if uint64(*s) == client.FailedStep {
		return "failed"
	}
	return fmt.Sprint(uint64(*s))
}

// Type implements pflag.Value.
func (*stepFlag) Type() string { return "step" }

// answerFlag is the value of --completed-children.
type answerFlag string

// Set implements pflag.Value.
func (a *answerFlag) Set(text string) error {
	text = strings.ToLower(text)
	if text != client.KeepCompleted && text != client.RepeatCompleted {
		return errors.New("want keep or repeat")
	}
	*a = answerFlag(text)
	return nil
}

// String implements pflag.Value.
func (a *answerFlag) String() string { return string(*a) }

// Type implements pflag.Value.
func (*answerFlag) Type() string { return "answer" }

// addRestartFlags adds restartFlags, which set the fields of a request.
func addRestartFlags(cmd *cobra.Command, r *client.Request) {
	set := cmd.Flags()
	set.Var((*stepFlag)(&r.Step), "from", "first `step` that a restart runs again: its number, or failed")
	set.BoolVar(&r.Force, "force", false, "let a restart repeat steps that have succeeded or may have taken effect, and take a parent's keys\n"+
		"from the run's open children; with a step's number, also let it keep undone steps and repeat compensations")
	set.BoolVar(&r.DropSignals, "drop-signals", false, "on a restart, drop the signals that were not received before its first step")
	set.BoolVar(&r.RestartChildren, "restart-children", false, "on a restart, start failed, cancelled and terminated children again")
	set.Var((*answerFlag)(&r.CompletedChildren), "completed-children", "`answer` for the completed children about which a restart cannot decide: keep or repeat")
}

// addRestartParameters adds the restartFlags that are set to the parameters of a bulk action.
func addRestartParameters(cmd *cobra.Command, action string, values url.Values) error {
	for _, name := range restartFlags {
		flag := cmd.Flags().Lookup(name)
		if flag == nil || !flag.Changed {
			continue
		}
		if action != "restart" {
			return usagef("--%s is only for the action restart", name)
		}
		values.Set(strings.ReplaceAll(name, "-", "_"), flag.Value.String())
	}
	return nil
}

func (c *commands) workflowRestart() *cobra.Command {
	request := client.Request{Operation: client.Restart}
	cmd := &cobra.Command{
		Use:   "restart NAME ID [INPUT]",
		Short: "End a run and start another, from the beginning or from a step",
		Long: "End a run and start another, by default with the same input. The effects of the first run remain.\n\n" +
			"With --from, the new run keeps the results of the earlier steps, and gets all signals again.\n" +
			"It is refused if a compensation may have undone one of those steps. holdfast workflow steps\n" +
			"prints the numbers, and holdfast workflow runs the earlier runs.\n\n" +
			"--from failed begins at the step at which the run has failed. Any restart that would repeat a step\n" +
			"which has succeeded or may have taken effect needs --force. On a terminal, the command asks.\n\n" +
			"A completed child runs again if compensations have undone it. If that is not certain, the restart\n" +
			"is refused: list the children with --dry-run, and answer with --completed-children.",
		Example: "  holdfast workflow restart order 7 --from failed\n  holdfast workflow restart order 7 --from 3 --force --drop-signals --reason 'rejected by mistake'",
		Args:    positional(2, "NAME", "ID", "INPUT"),
		RunE: func(cmd *cobra.Command, arguments []string) (err error) {
			if cmd.Flags().Changed("from") && request.Step == 0 {
				return usagef("--from is 0: steps are numbered from 1")
			}

			request.Kind, request.Key = arguments[0], arguments[1]
			options := url.Values{}
			_ = addRestartParameters(cmd, "restart", options) // it refuses only other actions
			if request.Body, err = c.input(arguments[2:]); err != nil {
				return err
			}

			if isDryRun(cmd) {
				return c.printDryRun(cmd, operations.Restart.At(request.Kind, request.Key).WithQuery(options).WithBody(request.Body))
			}
			if err = c.confirmRestart(cmd, request.Kind, request.Key, options); err == nil {
				request.Run, _ = strconv.ParseUint(options.Get("run"), 10, 64) // 0 without a question
				request.Force = options.Get("force") == "true"
				_, err = c.invoke(cmd.Context(), request)
			}
			return c.printDone(err, map[string]any{"name": request.Kind, "id": request.Key, "restarted": true})
		},
	}

	addRestartFlags(cmd, &request)
	addDryRunFlags(cmd)
	return cmd
}

// printCompletedChildren prints the decisions in the dry run of a restart.
func printCompletedChildren(to io.Writer, b *answer.Bulk) {
	if len(b.Children) > 0 {
		fmt.Fprintln(to, "\nCHILD\tDECISION\tREASON")
	}
	for _, child := range b.Children {
		fmt.Fprintf(to, "%s\t%s\t%s\n", printable(child.Label()), child.Decision, child.Reason)
	}
	if b.MoreChildren > 0 {
		fmt.Fprintf(to, "and %d more\n", b.MoreChildren)
	}
}

// runUsage describes the flag that chooses an earlier run.
const runUsage = "an earlier `run`, by its number in the column RUN of workflow runs"

func (c *commands) workflowRuns() *cobra.Command {
	return &cobra.Command{
		Use: "runs NAME ID", Short: "List the runs of an ID, with who has restarted or stopped them", Example: "  holdfast workflow runs order 7",
		Long: "List the runs of an ID, oldest first. Up to ten earlier ones are kept, each for its retention.\n" +
			"The commands steps and history print one with --run.",
		Args: positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			request := operations.KeptRuns.At(arguments[0], arguments[1])
			_, err := printTable(c, cmd, request, printKeptRuns)
			return err
		},
	}
}

func printKeptRuns(to io.Writer, kept *answer.KeptRuns) {
	fmt.Fprintln(to, "COUNT\tRUN\tSTATUS\tSTARTED\tNOTES")
	for n := range kept.Runs {
		run := &kept.Runs[n]
		notes := lineageLines(&run.Lineage)
		if run.Error != nil {
			notes = append(notes, errorText(run.Error.Code, run.Error.Message))
		}
		fmt.Fprintf(to, "%d\t%d\t%s\t%s\t%s\n", run.RunCount, run.Run, statusText(&run.Workflow), clock(run.StartedAt), reason(strings.Join(notes, "; ")))
	}
}

// lineageLines tells how a run came about and who has stopped it.
func lineageLines(l *answer.Lineage) (lines []string) {
	if r := l.Restarted; r != nil {
		words := []string{"restarted"}
		if r.Replaced {
			words[0] = "started as a replacement"
		}
		if r.From > 0 {
			words = append(words, fmt.Sprint("from step ", r.From))
		}
		for n, set := range []bool{r.Force, r.DropSignals, r.RestartChildren} {
			if set {
				words = append(words, "--"+restartFlags[n+1])
			}
		}
		if r.CompletedChildren != "" {
			words = append(words, "--completed-children", r.CompletedChildren)
		}
		lines = append(lines, strings.Join(words, " ")+originText(r.By))
	}

	if l.CancelledBy != nil {
		lines = append(lines, "cancelled"+originText(l.CancelledBy))
	}
	if l.TerminatedBy != nil {
		lines = append(lines, "terminated"+originText(l.TerminatedBy))
	}
	return lines
}

// printLineage prints lineageLines after an empty line.
func printLineage(to io.Writer, l *answer.Lineage) {
	if lines := lineageLines(l); len(lines) > 0 {
		fmt.Fprintf(to, "\n%s\n", strings.Join(lines, "\n"))
	}
}

// originText returns " by NAME (REASON)", without the parts that are not known.
func originText(o *answer.Origin) (text string) {
	if o == nil {
		return ""
	}
	if name := line(targetText(o.Sender), o.Caller); name != "" {
		text = " by " + name
	}
	if o.Reason != "" {
		text += " (" + reason(o.Reason) + ")"
	}
	return text
}

// compensationText returns the mark of a compensation's step, or "".
func compensationText(c *answer.Compensation) string {
	if c == nil {
		return ""
	}
	return "[" + c.Kind + "]"
}
