package cli

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// outcomeText returns the text of an outcome.
func outcomeText(o *answer.Outcome) string {
	if o.Error != nil && o.StoppedBy > 0 {
		return errorText(o.Error.Code, o.Error.Message)
	}
	if o.Error != nil {
		text := errorText(o.Error.Code, o.Error.Message)
		if strings.HasPrefix(text+": ", "failed: ") { // the code of a plain error
			return text
		}
		return "failed: " + text
	}
	return compact(o.Result)
}

func (c *commands) workflowHistory() *cobra.Command {
	request := client.Request{Operation: client.History}
	cmd := &cobra.Command{
		Use:   "history NAME ID",
		Short: "Print the deliveries and steps of a run",
		Long: "Print the deliveries (<) and steps (>) of a run, turn by turn. Steps have their\n" +
			"numbers.",
		Example: "  holdfast workflow history order 7",
		Args:    positional(2, "NAME", "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			request.Kind, request.Key = arguments[0], arguments[1]
			reply, run, err := c.invokeRun(cmd, request)
			if err != nil {
				return err
			}
			if c.json {
				return c.printBody(reply)
			}
			if err := c.printRun(&run); err != nil {
				return err
			}
			printLineage(c.process.Stdout, &run.Lineage)
			return writeHistory(c.process.Stdout, run.Name, run.Entries)
		},
	}
	cmd.Flags().Uint64Var(&request.Run, "run", 0, runUsage)
	return cmd
}

// writeHistory writes the time of each turn, followed by a line for each delivery and
// each step. It leaves out turns without either, such as the one after a run's last local step.
func writeHistory(to io.Writer, workflow string, entries []answer.Entry) error {
	w := bufio.NewWriter(to)
	outcomes := outcomesByStep(entries)
	for i := range entries {
		e := &entries[i]
		if len(e.Deliveries)+len(e.Steps) == 0 {
			continue
		}
		fmt.Fprintf(w, "\n%s\n", e.Time.UTC().Format("2006-01-02T15:04:05.000Z"))
		for _, d := range e.Deliveries {
			payload, text := d.Payload, compact(d.Payload)
			for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
				text += " " + name + "=" + printable(d.Headers[name])
			}
			if o := outcomes[d.Step]; o != nil && d.Kind == "outcome" {
				payload, text = o.Result, outcomeText(o)
			}
			commands := commandLines(workflow, payload)
			if commands != nil {
				text = ""
			}
			fmt.Fprintf(w, "  < %s%s\n", line(d.Kind, stepName(d.Step), d.Name, text), originText(d.By))
			for _, command := range commands {
				fmt.Fprintf(w, "      %s\n", command)
			}
		}
		for _, s := range e.Steps {
			fmt.Fprintf(w, "  > %s\n", stepLine(&s, e.Time))
		}
	}
	return w.Flush()
}

// outcomesByStep returns the outcomes of steps by their numbers.
func outcomesByStep(entries []answer.Entry) map[uint64]*answer.Outcome {
	outcomes := map[uint64]*answer.Outcome{}
	for i := range entries {
		for _, s := range entries[i].Steps {
			outcomes[s.Number] = s.Outcome
		}
	}
	return outcomes
}

// stepLine returns the line of a step. It includes an outcome from the same turn; later
// ones are in the lines of their deliveries.
func stepLine(s *answer.Step, turn time.Time) string {
	words := line(stepName(s.Number), s.Kind, compensationText(s.Compensation), s.Name, labelText(s.Label), s.Promise, compact(s.Input))
	switch {
	case s.Outcome == nil || s.Kind == "cancel":
		return words
	case s.Kind == "local" || s.Outcome.Time.Equal(turn):
		return words + " = " + cell(outcomeText(s.Outcome)) + tookText(s.Kind, turn, s.Outcome)
	}
	return words
}

// tookText returns the duration of a local step that has taken a millisecond or more, or "".
func tookText(kind string, started time.Time, o *answer.Outcome) string {
	took := o.Time.Sub(started)
	if kind != "local" || took < time.Millisecond {
		return ""
	}
	return fmt.Sprintf(" (took %v)", took.Round(time.Millisecond))
}

// labelText returns a label in quotes, or "". It is data of the application, so its control characters are escaped.
func labelText(label string) string {
	if label == "" {
		return ""
	}
	return strconv.Quote(label)
}

func stepName(number uint64) string {
	if number == 0 {
		return ""
	}
	return fmt.Sprintf("#%d", number)
}

// line joins the words that are not empty.
func line(words ...string) string {
	var some []string
	for _, word := range words {
		if word != "" {
			some = append(some, cell(word))
		}
	}
	return strings.Join(some, " ")
}
