package cli

import (
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

const setEditionAction = "set-edition"

func (c *commands) workflowSetEdition() *cobra.Command {
	cmd := &cobra.Command{
		Use:   setEditionAction + " NAME ID EDITION",
		Short: "Continue an open run in another edition",
		Long: "Continue an open run in another edition. Nothing runs again. If the run's journal does not\n" +
			"replay in that edition, the run stays as it is, and the exit code is 1.",
		Example: "  holdfast workflow set-edition order 7 2\n  holdfast bulk workflows set-edition 2 --name order --is parked",
		Args:    positional(3, "NAME", "ID", "EDITION"),
	}
	cmd.Flags().Bool("dry-run", false, "change nothing: only replay the journal")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		edition, err := parseEdition(arguments[2])
		if err != nil {
			return err
		}

		r := operations.SetEdition.At(arguments[:2]...).WithQuery(url.Values{"to": arguments[2:]})
		if isDryRun(cmd) {
			return c.printDryRun(cmd, r)
		}
		_, err = c.exchange(cmd.Context(), r)
		return c.printDone(err, map[string]any{"name": arguments[0], "id": arguments[1], "edition": edition})
	}
	return cmd
}

func parseEdition(text string) (uint64, error) {
	number, err := strconv.ParseUint(text, 10, 31)
	if err != nil || number == 0 {
		return 0, usagef("EDITION is %q: want a number from 1 to %d", text, int(msg.LastEdition))
	}
	return number, nil
}

// runActionArguments checks the arguments of a bulk action on runs. Only set-edition has a second one.
func runActionArguments(cmd *cobra.Command, arguments []string) error {
	if len(arguments) == 0 || arguments[0] != setEditionAction {
		return positional(1, "ACTION")(cmd, arguments)
	}
	if err := positional(2, "ACTION", "EDITION")(cmd, arguments); err != nil {
		return err
	}
	_, err := parseEdition(arguments[1])
	return err
}
