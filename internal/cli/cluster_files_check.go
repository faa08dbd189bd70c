package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

const fullCheckHelp = "read each object whole, and not only its end"

func (c *commands) clusterFilesCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check that the bucket has every object that the cluster needs",
		Long: "Check that the bucket has every object that the cluster needs.\n\n" +
			"It changes nothing without --repair. The exit code is 1 if an object is missing, damaged or unreadable.",
		Args: positional(0),
	}
	full := cmd.Flags().Bool("full", false, fullCheckHelp)
	repair := cmd.Flags().Bool("repair", false, "upload lost objects from the caches of the nodes")

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		row := operations.CheckFiles
		advice := "add --repair to upload the copies in the caches of the nodes"
		if *repair {
			row = operations.RepairFiles
			advice = "other nodes upload their copies within seconds, so check again; put the rest back from a version or a replica of the bucket"
		}

		body, err := c.exchange(cmd.Context(), row.At().WithQuery(url.Values{"full": {strconv.FormatBool(*full)}}))
		if err != nil {
			return err
		}
		var result answer.FilesCheck
		if json.Unmarshal(body, &result) != nil || result.Address == "" {
			return fmt.Errorf("the server's answer is not the result of a check: %.100q", body)
		}

		if err := c.printFilesCheck(&result, ""); err != nil || result.Lost == 0 {
			return err
		}
		return fmt.Errorf("%d of %d objects are lost: %s", result.Lost, result.Objects, advice)
	}
	return cmd
}

func (c *commands) clusterFilesRelocate() *cobra.Command {
	var config server.Config
	for _, option := range c.process.Options {
		option(&config)
	}
	r := server.Relocation{Files: &config.Files}

	cmd := &cobra.Command{
		Use:   "relocate ADDRESS --cluster URL",
		Short: "Change a stopped cluster to another bucket with its objects, such as a replica",
		Long: "Change a stopped cluster to another bucket with its objects, such as a replica.\n\n" +
			"Stop all nodes and the replication first. The command copies nothing: it checks the objects, stores\n" +
			"the address, and claims the bucket. The AWS_ variables have endpoint and keys. With --dry-run it only\n" +
			"checks the objects, and the nodes may run.",
		Example: "  holdfast cluster files relocate s3://second/shop --cluster postgres://holdfast@db/prod",
		Args:    positional(1, "ADDRESS"),
	}

	flags := cmd.Flags()
	flags.StringVar(&r.Cluster, "cluster", "", "`URL` of the PostgreSQL database of the cluster")
	flags.StringVar(&r.ClusterFile, "cluster-file", "", "`file` with the value of --cluster, to keep the password off the command line")
	flags.BoolVar(&r.Full, "full", false, fullCheckHelp)
	flags.BoolVar(&r.AllowMissing, "allow-missing", false, "change the address although objects are lost; nodes upload those in their caches")
	flags.BoolVar(&r.DryRun, "dry-run", false, "only check the objects")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		r.Address = arguments[0]
		result, err := r.Run(cmd.Context())
		switch {
		case errors.Is(err, host.ErrCorrupt) && result.Lost > 0:
			return errors.Join(c.printFilesCheck(&result, ""), fmt.Errorf(
				"%d of %d objects are lost, and nothing was changed: add --allow-missing if the caches of the nodes have them, or restore an earlier moment of the database",
				result.Lost, result.Objects))
		case err != nil:
			return err
		case r.DryRun:
			return c.printFilesCheck(&result, "")
		}
		return c.printFilesCheck(&result, "start the nodes with --files "+cell(result.Address)+"\n")
	}
	return local(cmd)
}

// printFilesCheck prints a result, and as text also the next step.
func (c *commands) printFilesCheck(result *answer.FilesCheck, next string) error {
	if c.json {
		return c.printValue(result)
	}
	var text bytes.Buffer
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	if len(result.Faults) > 0 {
		fmt.Fprintln(table, "OBJECT\tGROUP\tCOPY\tPROBLEM")
	}
	for _, f := range result.Faults {
		state := "-"
		if f.Repaired {
			state = "uploaded"
		} else if f.Cached {
			state = "cached"
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\n", cell(f.Name), f.Group, state, printable(f.Problem))
	}
	_ = table.Flush() // writes to memory
	fmt.Fprintf(&text, "bucket %s: checked %d objects with %s; %d lost, %d repaired\n%s",
		cell(result.Address), result.Objects, size(result.Bytes), result.Lost, result.Repaired, next)
	return c.print(text.Bytes())
}
