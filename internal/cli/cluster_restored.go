package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

func (c *commands) clusterMarkRestored() *cobra.Command {
	var mark server.RestoreMark
	cmd := &cobra.Command{
		Use:   "mark-restored --cluster URL",
		Short: "Mark a database as a copy, so that its nodes hold the data",
		Long: "Mark a database as a copy, so that its nodes hold the data.\n\n" +
			"Run it after each restore of the database, before the first node starts. The nodes then\n" +
			"serve only reads until holdfast activate. Sinks and endpoints write nothing until you resume them.",
		Example: "  holdfast cluster mark-restored --cluster postgres://holdfast@db/staging",
		Args:    positional(0),
	}
	cmd.Flags().StringVar(&mark.Cluster, "cluster", "", "`URL` of the PostgreSQL database of the cluster")
	cmd.Flags().StringVar(&mark.ClusterFile, "cluster-file", "", "`file` with the value of --cluster, to keep the password off the command line")
	cmd.Flags().BoolVar(&mark.Activate, "activate", false, activateHelp)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		at, err := mark.Run(cmd.Context())
		if err != nil {
			return err
		}
		if c.json {
			return c.printValue(map[string]time.Time{"restored_at": at})
		}
		if mark.Activate {
			return c.print([]byte("the database is marked as restored: its sinks and endpoints wait until you resume them"))
		}
		return c.print([]byte("the database is marked as restored: its nodes serve only reads until you run holdfast activate"))
	}
	return local(cmd)
}

// lossNote returns a paragraph about the commits that a cluster has lost, if there are any.
func lossNote(loss *answer.LostCommits) string {
	if loss == nil {
		return ""
	}
	since := "an unknown time"
	if !loss.Since.IsZero() {
		since = clock(loss.Since)
	}
	return fmt.Sprintf("\nthe database has lost the commits between %s and %s: repeat the erasures of that time, and check sinks and endpoints\n",
		since, clock(loss.NoticedAt))
}
