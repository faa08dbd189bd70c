package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) compact() *cobra.Command {
	return &cobra.Command{
		Use:   "compact",
		Short: "Free the room of deleted state now",
		Long: "Rewrite all files of the state without deleted rows, trim the log, and wait for that.\n" +
			"The server goes on serving. An idle one frees most of this room by itself.",
		Example: "  holdfast compact\n  holdfast compact --json",
		Args:    positional(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.runCompaction(cmd.Context()) },
	}
}

func (c *commands) runCompaction(ctx context.Context) error {
	body, err := c.sendHTTP(ctx, httpRequest{method: http.MethodPost, path: "/v1/compact", repeatable: true})
	if err != nil {
		return err
	}
	var sizes answer.Compaction
	if json.Unmarshal(body, &sizes) != nil {
		return fmt.Errorf("the server's answer is not the result of a compaction: %.100q", body)
	}
	if c.json {
		return c.printValue(sizes)
	}
	return c.print(fmt.Appendf(nil, "compacted: the state on disk had %d bytes, and has %d", sizes.BeforeBytes, sizes.AfterBytes))
}
