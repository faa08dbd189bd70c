package cli

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file asks a person at a terminal before a restart that repeats steps. Elsewhere the server refuses it without --force.

// confirmRepeats asks whether to force a restart that needs it, and then sets the parameter "force". It sets the
// parameter "until" of a bulk action, so that the action spares the runs that the question has not counted.
func (c *commands) confirmRepeats(cmd *cobra.Command, path string, parameters url.Values) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes || c.json || !c.attended {
		return nil
	}

	asked, err := c.dryRestart(cmd, path, parameters)
	if err != nil {
		return err
	}
	if !asked.AsOf.IsZero() {
		parameters.Set("until", asked.AsOf.Format(time.RFC3339Nano))
	}

	if asked.Failed > 0 && parameters.Get("force") != "true" {
		forcing := maps.Clone(parameters)
		forcing.Set("force", "true")
		forced, err := c.dryRestart(cmd, path, forcing)
		if err != nil {
			return err
		}
		if forced.Failed < asked.Failed {
			return c.offerForce(&asked, &forced, parameters)
		}
	}

	if asked.Repeats == (answer.Repeats{}) || asked.Failed == asked.Matched || c.agrees("%s. Continue?", asked.Repeats) {
		return nil
	}
	return errors.New("nothing was restarted: answer y, pass --yes, or keep the successful steps with --from failed")
}

// dryRestart returns the dry run of a restart. It counts the refusal of a single run like one in a bulk action.
func (c *commands) dryRestart(cmd *cobra.Command, path string, parameters url.Values) (answer.Bulk, error) {
	counted, err := c.dryRun(cmd, path, parameters)
	if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Code == msg.CodeConflict {
		failure := answer.BulkFailure{Error: answer.Error{Message: refusal.Message}}
		return answer.Bulk{Matched: 1, Failed: 1, Failures: []answer.BulkFailure{failure}}, nil
	}
	return counted, err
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
