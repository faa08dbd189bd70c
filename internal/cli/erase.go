package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) erase() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "erase KIND-OR-WORKFLOW KEY",
		Short: "Erase an entity or all runs of an id, with recorded answers and dead letters",
		Long: "Erase an entity or all runs of an id, with waiting work, recorded responses, dead letters and view rows.\n" +
			"An open run is terminated first. After a failure, run the command again. holdfast compact then purges the files.\nFor a key of a feed, the kind is feed-NAME. For an object of a service, it is service-object, with the key SERVICE/KEY.",
		Example: "  holdfast erase subscription c1 --yes\n  holdfast erase bill c1-2030-01 --children --yes\n  holdfast erase feed-inbox ada --yes",
		Args:    positional(2, "KIND-OR-WORKFLOW", "KEY"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if err := checkErasureConfirmed(cmd); err != nil {
				return err
			}
			children, _ := cmd.Flags().GetBool("children")
			reply, err := c.invoke(cmd.Context(), client.Request{Operation: client.Erase, Kind: arguments[0], Key: arguments[1], Children: children})
			if err != nil {
				return err
			}
			return c.printErasure(reply)
		},
	}
	addEraseFlags(cmd)
	return cmd
}

// addEraseFlags adds --children, and --yes unless the command has it.
func addEraseFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("children", false, "also erase the workflows that a run has started, at any depth")
	if cmd.Flags().Lookup("yes") == nil {
		cmd.Flags().Bool("yes", false, "confirm an erasure, which cannot be undone")
	}
}

func checkErasureConfirmed(cmd *cobra.Command) error {
	yes, _ := cmd.Flags().GetBool("yes")
	dry, _ := cmd.Flags().GetBool("dry-run") // false without the flag
	if !yes && !dry {
		return usagef("an erasure cannot be undone: add --yes")
	}
	return nil
}

// addEraseParameters checks the flags of addEraseFlags for a bulk action, and adds their parameter.
func addEraseParameters(cmd *cobra.Command, action string, values url.Values) error {
	children, _ := cmd.Flags().GetBool("children") // false without the flag
	switch {
	case action != "erase" && children:
		return usagef("--children is a flag of erase, not of %s", action)
	case action != "erase":
		return nil
	case children:
		values.Set("children", "true")
	}
	return checkErasureConfirmed(cmd)
}

func (c *commands) printErasure(reply client.Reply) error {
	if c.json {
		return c.printBody(reply)
	}
	var e answer.Erasure
	if err := json.Unmarshal(reply.Body, &e); err != nil {
		return fmt.Errorf("read the server's answer: %w", err)
	}
	printSpared(c.process.Stderr, e.Spared)
	printLeft(c.process.Stderr, e.Left, 0)
	if e.OlderAnswers {
		fmt.Fprintln(c.process.Stderr, "an earlier release has recorded answers without their entity: they stay until the server's --retention is over")
	}

	// With other applications, each id without a run has an entry for its unknown children, even a mistyped one.
	hasLeft := slices.ContainsFunc(e.Left, func(l answer.Left) bool { return l.Type != answer.LeftRemote || l.Key != "*" })
	switch {
	case !e.Found && hasLeft:
		return c.print(fmt.Appendf(nil, "nothing was erased of %s/%s, and something is left", e.Kind, printable(e.Key)))
	case !e.Found:
		return c.print(fmt.Appendf(nil, "nothing is stored about %s/%s", e.Kind, printable(e.Key)))
	case e.Children > 0:
		return c.print(fmt.Appendf(nil, "erased %s/%s with its children: %d", e.Kind, printable(e.Key), e.Children))
	}
	return c.print(fmt.Appendf(nil, "erased %s/%s", e.Kind, printable(e.Key)))
}

func printSpared(w io.Writer, ids []string) {
	for _, id := range ids {
		fmt.Fprintf(w, "spared %s: it may belong to someone else; if not, erase it by its id\n", printable(id))
	}
}

// leftShownMax bounds the lines about runs that may be of other customers.
const leftShownMax = 10

// leftInDoubt has the types of those runs.
var leftInDoubt = []string{answer.LeftNotBegun, answer.LeftNeverBegan, answer.LeftNotDerived, answer.LeftLaterRun}

// printLeft prints what an erasure has left, with the number of the runs that it could not judge.
func printLeft(w io.Writer, all []answer.Left, unjudged int) {
	if len(all) > 0 && unjudged > 0 {
		fmt.Fprintf(w, "%d not judged\n", unjudged)
	}

	vague := 0
	for _, l := range all {
		if !l.HasValue && slices.Contains(leftInDoubt, l.Type) {
			vague++
			if vague > leftShownMax {
				continue
			}
		}
		fmt.Fprintf(w, "left %s/%s: %s\n", l.Kind, printable(l.Key), printable(l.Remedy))
	}
	if vague > leftShownMax {
		fmt.Fprintln(w, "more runs have no attribute, and do not have the value in their ids or inputs: --json lists them")
	}
}
