package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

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
func dryRunOf(path string, parameters url.Values) httpRequest {
	values := url.Values{"dry_run": {"true"}}
	maps.Copy(values, parameters)
	return httpRequest{method: http.MethodPost, path: path + "?" + values.Encode(), repeatable: true}
}

// printDryRun prints the dry run of an action. Like the action, it fails if one row would.
func (c *commands) printDryRun(cmd *cobra.Command, path string, parameters url.Values) error {
	return c.printDryRunWith(cmd, path, parameters, nil)
}

// printDryRunWith is printDryRun for a restart with a new input.
func (c *commands) printDryRunWith(cmd *cobra.Command, path string, parameters url.Values, input []byte) error {
	request := dryRunOf(path, parameters)
	request.body = input
	result, err := printTable(c, cmd, request, func(w io.Writer, b *answer.Bulk) {
		printBulk(w, b)
		if strings.HasSuffix(path, "/restart") {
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
func (c *commands) dryRun(cmd *cobra.Command, path string, parameters url.Values, selection []byte) (counted answer.Bulk, err error) {
	request := dryRunOf(path, parameters)
	request.body = selection
	body, err := c.sendHTTP(cmd.Context(), request)
	if err == nil {
		err = json.Unmarshal(body, &counted)
	}
	return counted, err
}
