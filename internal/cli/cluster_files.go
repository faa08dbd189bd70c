package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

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
			if _, err := c.sendHTTP(cmd.Context(), httpRequest{method: http.MethodPost, path: "/v1/cluster/files/claim", repeatable: true}); err != nil {
				return err
			}
			return c.printFiles(cmd.Context())
		},
	})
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
	return c.print([]byte(filesNote(status.Files)[1:]))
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
	return text
}
