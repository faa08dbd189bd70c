package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// addDryRunFlags adds the flags of isDryRun and mayAsk.
func addDryRunFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("dry-run", false, "change nothing: count the matches, and the successful activities that would run again")
	cmd.Flags().Bool("yes", false, "skip the confirmation prompt")
}

func isDryRun(cmd *cobra.Command) bool {
	dry, _ := cmd.Flags().GetBool("dry-run") // false without the flag
	return dry
}

// dryRunOf returns the dry run of an action.
func dryRunOf(action operations.Request) operations.Request {
	values := url.Values{"dry_run": {"true"}}
	maps.Copy(values, action.Query)
	return action.WithQuery(values)
}

// printDryRun prints the dry run of an action. Like the action, it fails if one row would.
func (c *commands) printDryRun(cmd *cobra.Command, action operations.Request) error {
	result, err := printTable(c, cmd, dryRunOf(action), func(w io.Writer, b *answer.Bulk) {
		printBulk(w, b)
		if strings.HasSuffix(action.Row.Path, "/restart") {
			fmt.Fprintln(w, b.Repeats)
			printCompletedChildren(w, b)
		}
	})
	if err == nil && result.Failed > 0 {
		return fmt.Errorf("the action would fail for %d of %d", result.Failed, result.Matched)
	}
	return err
}

// dryRun returns the counts of an action.
func (c *commands) dryRun(cmd *cobra.Command, action operations.Request) (counted answer.Bulk, err error) {
	body, err := c.exchange(cmd.Context(), dryRunOf(action))
	if err == nil {
		err = json.Unmarshal(body, &counted)
	}
	return counted, err
}
