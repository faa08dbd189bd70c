package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) clusterFiles() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "files",
		Short: "Show the bucket of a cluster, and where its files are",
		Args:  positional(0),
		RunE:  func(cmd *cobra.Command, _ []string) error { return c.printFiles(cmd.Context()) },
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "claim",
		Short: "Let this database write and delete the objects in the bucket",
		Long: "Let this database write and delete the objects in the bucket.\n\n" +
			"Use it after a restore of the database that replaces the original, and never for a copy that\n" +
			"runs beside it. The other database becomes foreign, and begins to lose files after --files-keep.",
		Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, err := c.exchange(cmd.Context(), operations.ClaimFiles.At()); err != nil {
				return err
			}
			return c.printFiles(cmd.Context())
		},
	}, c.clusterFilesCheck(), c.clusterFilesRelocate())
	return cmd
}

func (c *commands) printFiles(ctx context.Context) error {
	status, err := c.clusterStatus(ctx)
	switch {
	case err != nil:
		return err
	case status.Files == nil:
		return errors.New("this node names no bucket: start the nodes with --files")
	case c.json:
		return c.printValue(status.Files)
	}
	return c.print([]byte(filesNote(status.Files)[1:] + otherNodesNote(status)))
}

// filesNote returns a paragraph about the bucket, if there is one.
func filesNote(f *answer.ClusterFiles) string {
	if f == nil {
		return ""
	}
	text := fmt.Sprintf("\nbucket %s is %s: %d files are there, and %d in the database; old ones stay for %v\n",
		cell(f.Address), f.State, f.InBucket, f.InDatabase, time.Duration(f.KeepMS)*time.Millisecond)
	if f.Problem != "" {
		text += printable(f.Problem) + "\n"
	}
	if f.Lost > 0 {
		text += fmt.Sprintf("lost objects: %d; holdfast cluster files check lists them\n", f.Lost)
	}
	if f.Overdue > 0 {
		text += fmt.Sprintf("objects that should have been deleted: %d, the oldest %v ago; check that the keys may delete\n",
			f.Overdue, (time.Duration(f.OverdueMS) * time.Millisecond).Round(time.Minute))
	}
	return text
}

// otherNodesNote returns a line for each node at which the bucket has another state than at the one that answers.
func otherNodesNote(status *answer.Cluster) (text string) {
	for _, n := range status.Nodes {
		if status.Files == nil || n.ID == status.Node || n.Files == "" || n.Files == status.Files.State {
			continue
		}
		text += fmt.Sprintf("at node %s, the bucket is %s", cell(n.ID), cell(n.Files))
		if n.FilesProblem != "" {
			text += ": " + printable(n.FilesProblem)
		}
		text += "\n"
	}
	return text
}
