package cli

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/cli/catalogue"
)

func (c *commands) catalogue() *cobra.Command {
	group := &cobra.Command{
		Use:   "replica",
		Short: "Simulate, explore, draw and run replication mechanisms",
		Long: "Each mechanism has the commands sim, explore, draw, live and replay.\n" +
			"For the machines of a replicated server, see holdfast replicas.",
		Example: "  holdfast replica paxos sim\n  holdfast replica bracha explore",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	for _, entry := range catalogue.Entries() {
		group.AddCommand(&cobra.Command{
			Use:                entry.Name + " COMMAND",
			Short:              entry.Purpose,
			Example:            "  holdfast replica " + entry.Name + " sim",
			DisableFlagParsing: true,
			RunE: func(cmd *cobra.Command, arguments []string) error {
				return entry.Lab.Run(cmd.Context(), arguments, c.process.Stdin, c.process.Stdout)
			},
		})
	}
	return group
}
