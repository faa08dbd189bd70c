package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) replicas() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replicas",
		Short: "Show, add and remove the replicas of a server",
		Long: "Show, add and remove the replicas of a server that runs with --replicas. Without a\n" +
			"command, show which one leads, or why none does. You can ask any replica.",
		Example: "  holdfast replicas\n  holdfast replicas remove 3\n  holdfast replicas add 4=KEY@d:7071",
		Args:    positional(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.printReplicas(cmd.Context()) },
	}
	cmd.AddCommand(c.replicaKey(), &cobra.Command{
		Use: "add ID=ADDRESS", Short: "Add a replica under a new ID; it votes when it has all data", Args: positional(1, "ID=ADDRESS"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			id, address, ok := strings.Cut(arguments[0], "=")
			if !ok {
				return usagef("the replica is %q, want a new ID and an address, as in 4=d:7071", arguments[0])
			}
			add := operations.AddReplica.At(id).WithQuery(url.Values{"address": {address}})
			return c.changeReplica(cmd.Context(), add, "was added: it votes when it runs and has all data")
		},
	}, &cobra.Command{
		Use: "remove ID", Short: "Remove a replica for good", Args: positional(1, "ID"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			return c.changeReplica(cmd.Context(), operations.RemoveReplica.At(arguments[0]), "was removed")
		},
	})
	return cmd
}

func (c *commands) changeReplica(ctx context.Context, r operations.Request, done string) error {
	id := r.Segments[0]
	number, err := strconv.ParseUint(id, 10, 32)
	if err != nil {
		return usagef("ID is %q, want the number of a replica", id)
	}
	if _, err := c.exchange(ctx, r); err != nil {
		return err
	}
	if c.json {
		return c.printValue(map[string]uint64{"replica": number})
	}
	return c.print(fmt.Appendf(nil, "replica %d %s", number, done))
}

func (c *commands) printReplicas(ctx context.Context) error {
	body, err := c.exchange(ctx, operations.ListReplicas.At())
	if err != nil {
		return err
	}
	var status answer.Replicas
	if json.Unmarshal(body, &status) != nil || status.Replica == 0 {
		return fmt.Errorf("the server's answer is not the status of replicas: %.100q", body)
	}
	if c.json {
		return c.printValue(status)
	}
	var text bytes.Buffer
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "REPLICA\tADDRESS\tROLE\tFRAME\tHOLDFAST\tPROBLEM")
	for _, m := range status.Members {
		if m.ID == status.Leader {
			m.Role = "leader"
		}
		frame := "-"
		if m.Frame > 0 {
			frame = strconv.FormatUint(m.Frame, 10)
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\t%s\n", m.ID, m.Address, m.Role, frame, cmp.Or(cell(m.Release), "-"), cmp.Or(m.Problem, "-"))
	}
	_ = table.Flush() // writes to memory
	fmt.Fprintf(&text, "\n%s\n", cmp.Or(status.Problem, fmt.Sprintf("replica %d leads in term %d", status.Leader, status.Term)))
	return c.print(text.Bytes())
}
