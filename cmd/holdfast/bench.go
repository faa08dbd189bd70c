package main

import (
	"flag"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/bench"
)

// benchCommand runs benchmarks. It is not in package cli because it links a server
// with an application.
func benchCommand() *cobra.Command {
	var options bench.Options
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure this machine: updates, reads, sends, chains, HTTP",
		Long: "Measure what Holdfast does on this machine, with every response as durable as in\n" +
			"production, beside what the disk and a bare HTTP server do in the same run.\n\n" +
			"A directory for the log is made in --data and removed at the end. With --json\n" +
			"every line is one object.\n\n" +
			"With --against, this binary and another version measure each line in turn, --pairs\n" +
			"times, each time in a new process. A ratio is this version's figure divided by the\n" +
			"other's: the median of the pairs, then the lowest and the highest. If these two\n" +
			"enclose 1, the run shows no difference.\n\n" +
			"The workloads order-* use an order of 1.9 KB in place of a counter. order-read reads\n" +
			"one field, order-update changes two, and order-large does so with 160 lines (16 KB).\n" +
			"order-workflow5 passes the order through five activities. order-mixed stores more\n" +
			"orders than fit into --memory, and sends --rate requests a second over HTTP: 60 %\n" +
			"reads, 35 % updates and 5 % workflows, the last two with idempotency keys. Its\n" +
			"latencies begin when a request is due, and the worst second has the highest p99.\n\n" +
			"The workload large measures state beyond --memory, with a process and a line for\n" +
			"each phase. It stores --keys entities of 200 bytes, a tenth as many sleeping\n" +
			"workflows with idempotency keys, and a Map with half as many entries: most of\n" +
			"them without a server (seed), and up to 100,000 entities by requests. It updates\n" +
			"1,000 hot keys, and then random cold ones until it is killed. Then it measures the\n" +
			"first response after a restart, checks a sample of all state, and idles. \"written\"\n" +
			"is the bytes written to files of state, as a multiple of the changed bytes.\n" +
			"The data in --keep is usable for a day, after which its workflows end.\n\n" +
			"The workloads wal-* measure the bytes that a cluster writes for an operation, to the\n" +
			"WAL of a database server without other users, and to files: wal-hot updates 1,000\n" +
			"counters, wal-cold 100,000 entities of 200 bytes, and wal-wide 25,000 of 2,000 bytes.\n" +
			"With --files, move and takeover have entities of 200 bytes, and a new owner whose\n" +
			"cache is empty. The objects of the bucket are below TMPDIR until the run ends.\n\n" +
			"The workload finished runs --keys workflows with one activity to their end, and\n" +
			"prints the memory of the process after each tenth of them.\n\n" +
			"The workload view measures updates of --keys entities with one view, also while\n" +
			"it is rebuilt for ten times as many, in turn with updates without a view.\n" +
			"view-page reads the newest 20 open orders of random customers among --keys runs,\n" +
			"in turn with the same among a hundredth of them.\n\n" +
			"The workload reads measures the server's CPU for each read of the HTTP API, the console\n" +
			"and the command, for queries and for loops of FindRuns, also as a multiple of a page of\n" +
			"failed runs. It repeats each for a fiftieth of --duration. Its data in --keep is usable\n" +
			"for a month.\n\n" +
			"The workload request measures requests to --keys runs, in turn with updates.\n\n" +
			"The workload feed measures appends, alone and up to a listener, in turn with updates.\n" +
			"feed-post measures deliveries to one endpoint for each caller, in turn with a bare\n" +
			"HTTP client; the latency of a backlog is that of all its entries. feed-idle measures\n" +
			"the memory and CPU of --keys idle streams; --duration 40s includes their keep-alives.\n\n" +
			"The workload stream runs --concurrency activities that each write 50 tokens a second to a\n" +
			"stream with a reader, in turn with the same tokens as entries of a feed. It also measures\n" +
			"the memory of a writer whose server does not answer.\n\n" +
			"The workload idle-cloudstate measures the first call after an idle stop of a user\n" +
			"function in Go, in turn with that function's own start, up to its first response.",
		Args: func(cmd *cobra.Command, arguments []string) error {
			if len(arguments) > 0 {
				return fmt.Errorf("%q is too much; usage: %s", arguments[0], cmd.UseLine())
			}
			return options.Validate() // here, so that a mistake has the exit code of one
		},
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if options.JSON, err = cmd.Flags().GetBool("json"); err != nil {
				return fmt.Errorf("the flag --json: %w", err)
			}
			return bench.Run(cmd.Context(), options, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	set := flag.NewFlagSet("bench", flag.ContinueOnError)
	options.Register(set)
	cmd.Flags().AddGoFlagSet(set)
	return cmd
}
