package cli

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/server"
)

func (c *commands) clusterMarkMoved() *cobra.Command {
	var mark server.MoveMark
	cmd := &cobra.Command{
		Use:   "mark-moved --cluster URL",
		Short: "Let nodes join a database that has moved without a loss",
		Long: "Let nodes join a database that has moved without a loss.\n\n" +
			"A node that starts cannot tell such a database from a dump of a running cluster, and waits\n" +
			"unless a running node has followed the move. Run this only if the database has every commit,\n" +
			"and no node uses the old one. After a restore, run mark-restored instead.",
		Example: "  holdfast cluster mark-moved --cluster postgres://holdfast@db/prod",
		Args:    positional(0),
	}
	cmd.Flags().StringVar(&mark.Cluster, "cluster", "", "`URL` of the PostgreSQL database of the cluster")
	cmd.Flags().StringVar(&mark.ClusterFile, "cluster-file", "", "`file` with the value of --cluster, to keep the password off the command line")

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := mark.Run(cmd.Context()); err != nil {
			return err
		}
		if c.json {
			return c.printValue(map[string]bool{"moved": true})
		}
		return c.print([]byte("the database is marked as moved: nodes can join"))
	}
	return local(cmd)
}
