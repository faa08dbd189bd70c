package cli

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// activateHelp is the help of the flag --activate.
const activateHelp = "do not hold the data: its timers, runs and activities go on at the first start"

func (c *commands) activate() *cobra.Command {
	return &cobra.Command{
		Use:   "activate",
		Short: "Let a server with restored data take changes, and continue its work",
		Long: "End the hold of restored data. Timers, schedules, runs, activities and subscriptions go on, and repeat\n" +
			"what the original has done since the backup. So stop the original first. This cannot be undone.\n\n" +
			"One command activates all replicas, or all nodes of a cluster. If it fails, run it again.",
		Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			body, err := c.exchange(cmd.Context(), operations.Activate.At())
			if err != nil {
				return err
			}
			var done answer.Activation
			if json.Unmarshal(body, &done) != nil {
				return fmt.Errorf("the server's answer is not the result of an activation: %.100q", body)
			}

			switch {
			case c.json:
				return c.printValue(done)
			case done.Activated:
				return c.print([]byte("activated: sinks and the endpoints of feeds stay halted, and holdfast overview lists them"))
			}
			return c.print(fmt.Appendf(nil, "the data is active already: it has recorded its last restore at %s", clock(done.RestoredAt)))
		},
	}
}

func printHeld(w io.Writer, held *answer.Held) {
	if held != nil {
		fmt.Fprintf(w, "held\tthe data was restored at %s, and nothing runs: to take over, stop the original and run holdfast activate\n", clock(held.RestoredAt))
	}
}
