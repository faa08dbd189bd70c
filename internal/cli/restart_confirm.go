package cli

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file asks a person at a terminal before a restart that repeats steps. Elsewhere the server refuses it without --force.

// mayAsk reports whether a command asks a person before it acts.
func (c *commands) mayAsk(cmd *cobra.Command) bool {
	yes, _ := cmd.Flags().GetBool("yes")
	return !yes && !c.json && c.attended
}

// confirmRestart is confirmRepeats for one run. It sets the parameter "run", so that the server spares a run that
// replaces this one while the question is open.
func (c *commands) confirmRestart(cmd *cobra.Command, name, id string, parameters url.Values) error {
	if !c.mayAsk(cmd) {
		return nil
	}

	var present answer.Workflow
	body, err := c.exchange(cmd.Context(), operations.Steps.At(name, id).WithQuery(url.Values{"limit": {"1"}}))
	if err == nil {
		err = json.Unmarshal(body, &present)
	}
	if err != nil {
		return err
	}
	parameters.Set("run", fmt.Sprint(present.Run))

	restart := operations.Restart.At(name, id).WithQuery(parameters)
	asked, err := c.dryRestart(cmd, restart)
	if err != nil {
		return err
	}
	return c.confirmRepeats(cmd, restart, &asked)
}

// confirmRestarts is confirmRepeats for a bulk action. It returns the body that limits the action to the runs that
// the question has counted.
func (c *commands) confirmRestarts(cmd *cobra.Command, restart operations.Request) ([]byte, error) {
	if !c.mayAsk(cmd) {
		return nil, nil
	}

	selecting := maps.Clone(restart.Query)
	selecting.Set("select", "true")
	asked, err := c.dryRestart(cmd, restart.WithQuery(selecting))
	if err != nil {
		return nil, err
	}
	if asked.Selection == nil {
		return nil, errors.New("nothing was restarted: the server has not named the runs that match")
	}
	restart.Query.Set("until", asked.AsOf.Format(time.RFC3339Nano))

	body, _ := json.Marshal(map[string]string{"selection": asked.Selection.Token}) // texts have a JSON form
	return body, c.confirmRepeats(cmd, restart.WithBody(body), &asked)
}

// confirmRepeats asks whether to force a restart whose dry run needs it, and then sets the parameter "force".
func (c *commands) confirmRepeats(cmd *cobra.Command, restart operations.Request, asked *answer.Bulk) error {
	parameters := restart.Query
	if asked.Failed > 0 && parameters.Get("force") != "true" {
		forcing := maps.Clone(parameters)
		forcing.Set("force", "true")
		forced, err := c.dryRestart(cmd, restart.WithQuery(forcing))
		if err != nil {
			return err
		}
		if forced.Failed < asked.Failed {
			return c.offerForce(asked, &forced, parameters)
		}
	}

	if asked.Repeats == (answer.Repeats{}) || asked.Failed == asked.Matched || c.agrees("%s%s. Continue?", stepsLine(asked), asked.Repeats) {
		return nil
	}
	return errors.New("nothing was restarted: answer y, pass --yes, or keep the successful steps with --from failed")
}

// dryRestart returns the dry run of a restart. It counts the refusal of a single run like one in a bulk action.
func (c *commands) dryRestart(cmd *cobra.Command, restart operations.Request) (answer.Bulk, error) {
	counted, err := c.dryRun(cmd, restart)
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Code == msg.CodeConflict {
		failure := answer.BulkFailure{Error: answer.Error{Message: refusal.Message}}
		return answer.Bulk{Matched: 1, Failed: 1, Failures: []answer.BulkFailure{failure}}, nil
	}
	return counted, err
}

// stepsLine returns a line with the steps that a dry run names, or "".
func stepsLine(dry *answer.Bulk) string {
	var names []string
	for _, step := range dry.Steps {
		names = append(names, printable(step.String()))
	}
	if names == nil {
		return ""
	}
	return "These would run again: " + strings.Join(names, ", ") + ".\n"
}

// offerForce shows why restarts are refused, and asks whether to force them. After a no, only the others go ahead.
func (c *commands) offerForce(asked, forced *answer.Bulk, parameters url.Values) error {
	for _, f := range asked.Failures {
		if f.Key != "" {
			fmt.Fprintf(c.process.Stdout, "%s/%s: ", printable(f.Kind), printable(f.Key))
		}
		fmt.Fprintln(c.process.Stdout, printable(f.Error.Message))
	}

	question := "Force the restart?"
	if asked.Matched > 1 {
		question = fmt.Sprintf("Force %d of the %d restarts?", asked.Failed-forced.Failed, asked.Matched)
	}
	if others := asked.Matched - asked.Failed; others > 0 {
		question += fmt.Sprintf(" %d need no force, and are done in any case.", others)
	}

	switch {
	case c.agrees("With --force, %s. %s", forced.Repeats, question):
		parameters.Set("force", "true")
	case asked.Failed == asked.Matched:
		return errors.New("nothing was restarted: answer y, or pass --force")
	}
	return nil
}

// agrees asks a question at the terminal. No answer means no.
func (c *commands) agrees(format string, arguments ...any) bool {
	fmt.Fprintf(c.process.Stdout, format+" [y/N] ", arguments...)
	typed, _ := bufio.NewReader(c.process.Stdin).ReadString('\n')
	typed = strings.ToLower(strings.TrimSpace(typed))
	return typed == "y" || typed == "yes"
}
