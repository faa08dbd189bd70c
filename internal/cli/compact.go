package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// compactionStepsEvery is the time between two looks at the progress of a compaction.
const compactionStepsEvery = 2 * time.Second

func (c *commands) compact() *cobra.Command {
	var resume bool
	cmd := &cobra.Command{
		Use:   "compact",
		Short: "Remove erased and deleted data from all files now",
		Long: "Rewrite the state, and wait until erased and deleted data has left the files of all nodes and replicas.\n" +
			"The server keeps serving. The command fails if a replica is down, or a backup still needs the log.",
		Example: "  holdfast compact\n  holdfast compact --resume\n  holdfast compact --json",
		Args:    positional(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.runCompaction(cmd.Context(), resume) },
	}
	cmd.Flags().BoolVar(&resume, "resume", false, "finish a compaction that a replica or a backup has held up, without starting a new one")
	return cmd
}

// showCompactionSteps prints each new step until ctx ends.
func (c *commands) showCompactionSteps(ctx context.Context) {
	var shown []string
	for !c.json && retry.Sleep(ctx, compactionStepsEvery) {
		var status answer.CompactionStatus
		body, err := c.exchange(ctx, operations.CompactionStatus.At())
		if err != nil || json.Unmarshal(body, &status) != nil {
			continue // the compaction reports its own errors
		}
		for _, step := range status.Steps {
			if !slices.Contains(shown, step) {
				fmt.Fprintln(c.process.Stderr, step)
			}
		}
		shown = status.Steps
	}
}

func (c *commands) runCompaction(ctx context.Context, resume bool) error {
	request := operations.Compact.At()
	if resume {
		request.Query = url.Values{"resume": {"true"}}
	}

	ctx, cancel := c.bounded(ctx) // sets the deadline before two goroutines read it
	defer cancel()

	ctx, stop := context.WithCancel(ctx)
	var showing sync.WaitGroup
	showing.Go(func() { c.showCompactionSteps(ctx) })
	body, err := c.exchange(ctx, request)
	stop()
	showing.Wait()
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
	text := fmt.Appendf(nil, "compacted: the state on disk had %d bytes, and has %d", sizes.BeforeBytes, sizes.AfterBytes)
	if sizes.BucketKeepMS > 0 {
		text = fmt.Appendf(text, "\nthe bucket keeps the old files, with erased data, for %v (--files-keep)", time.Duration(sizes.BucketKeepMS)*time.Millisecond)
	}
	return c.print(text)
}
