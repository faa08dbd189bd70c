package cli

import (
	"fmt"
	"net/url"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
)

// workflowCheck returns the command "workflow check". It runs the command of the same
// name in the application's program, because only that program can execute the journals.
func (c *commands) workflowCheck() *cobra.Command {
	var app, dir, renamedFrom string
	var partial, openOnly bool
	cmd := &cobra.Command{
		Use:   "check --app PROGRAM",
		Short: "Report the stored data that a new version of a program would break or lose",
		Long: "Report the stored data that a new version of a program would break or lose. The program\n" +
			"reads all states and waiting inputs, and replays all open runs and the ended runs of the\n" +
			"last hour. It gets them from a server, or from a data directory that no server uses. The\n" +
			"exit code is 0 if it finds no problem. With --json it lists each affected id.",
		Example: "  holdfast workflow check --app ./shop-new --server 127.0.0.1:7070\n" +
			"  holdfast workflow check --app ./shop-new --data copy-of-holdfast-data",
		Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if app == "" {
				return usagef("--app is missing: name the program of the application")
			}
			arguments := []string{"workflow", "check", "--server", c.server}
			if dir != "" {
				arguments = []string{"workflow", "check", "--data", dir}
			}
			if renamedFrom != "" {
				arguments = append(arguments, "--renamed-from", renamedFrom)
			}
			if partial {
				arguments = append(arguments, "--allow-partial")
			}
			if openOnly {
				arguments = append(arguments, "--open-only")
			}
			if c.json {
				arguments = append(arguments, "--json")
			}
			program := exec.CommandContext(cmd.Context(), app, arguments...)
			program.Stdout, program.Stderr = c.process.Stdout, c.process.Stderr
			if err := program.Run(); err != nil {
				return fmt.Errorf("check with %s: %w", app, err)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&app, "app", "", "the new `program` of the application")
	cmd.Flags().StringVar(&dir, "data", "", "read this data `directory` instead of asking a server")
	cmd.Flags().StringVar(&renamedFrom, "renamed-from", "", "earlier `name` of the application")
	cmd.Flags().BoolVar(&partial, "allow-partial", false, "pass even if some of the data cannot be checked")
	cmd.Flags().BoolVar(&openOnly, "open-only", false, "do not replay the ended runs of the last hour")
	return cmd
}

// workflowAccept returns the command "workflow accept".
func (c *commands) workflowAccept() *cobra.Command {
	var all bool
	cmd := c.control(client.Accept, "accepted", "Let runs continue even though the values of their steps differ from the code",
		"The recorded steps stand, with their results; nothing runs again. A compatible run is left\n"+
			"alone. A run whose code asks for other steps stays parked, and the exit code is 1.")
	one := cmd.RunE
	cmd.Use, cmd.Args = "accept NAME (ID | --all)", positional(1, "NAME", "ID")
	cmd.Example += "\n  holdfast workflow accept order --all"
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		switch {
		case all == (len(arguments) == 2):
			return usagef("name one run by its ID, or all open runs with --all")
		case all:
			return c.actOnAll(cmd, "workflows", "accept", url.Values{"name": arguments[:1], "is": {"active"}, "until": {"0s"}})
		}
		return one(cmd, arguments)
	}
	cmd.Flags().BoolVar(&all, "all", false, "accept the differences of all open runs of the workflow")
	return cmd
}
