package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) cluster() *cobra.Command {
	status := func(cmd *cobra.Command, _ []string) error { return c.printCluster(cmd.Context()) }
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Show a cluster, and move its data",
		Long: "Show a cluster, and move its data. Without a command, show the status.\n\n" +
			"NODE is the id of a node, or its address for clients. Commands that move log groups\n" +
			"wait until the moves are done; the moves continue if the command is interrupted.",
		Example: "  holdfast cluster status\n  holdfast cluster move 3 127.0.0.1:7080\n  holdfast cluster drain 9f3c01aa",
		Args:    positional(0),
		RunE:    status,
	}
	cmd.AddCommand(
		&cobra.Command{Use: "status", Short: "Show nodes, log groups, owners, load, lag and moves", Args: positional(0), RunE: status},
		c.clusterChange(operations.MoveGroup, "move", "Move a log group to a node, and pin it there while that node lives", "GROUP", "NODE"),
		c.clusterChange(operations.UnpinGroup, "unpin", "Let the cluster choose the owner of a log group again", "GROUP"),
		c.clusterChange(operations.DrainNode, "drain", "Move all log groups away from a node, which still forwards requests", "NODE"),
		c.clusterChange(operations.UndrainNode, "undrain", "Let a drained node own log groups again", "NODE"),
		c.clusterFiles(),
		c.clusterMarkMoved(),
		c.clusterMarkRestored(),
		c.clusterTransfer("import", "Move the data of a directory into a new cluster"),
		c.clusterTransfer("export", "Move the data of a cluster into a new directory"),
	)
	return cmd
}

// clusterChange returns a command whose arguments are a log group, a node, or both.
func (c *commands) clusterChange(row *operations.Row, verb, short string, names ...string) *cobra.Command {
	cmd := &cobra.Command{Use: verb, Short: short, Args: positional(len(names), names...)}
	for _, name := range names {
		cmd.Use += " " + name
	}
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		group, err := strconv.ParseUint(arguments[0], 10, 16)
		if err != nil && names[0] == "GROUP" {
			return usagef("GROUP is %q, want the number of a log group", arguments[0])
		}
		status, err := c.clusterStatus(cmd.Context())
		if err != nil {
			return err
		}
		node := nodeID(status, arguments[len(arguments)-1])
		r := row.At(arguments[0])
		switch slices.Index(names, "NODE") {
		case 0:
			r = row.At(node)
		case 1:
			r.Query = url.Values{"node": {node}}
		}
		if _, err := c.exchange(cmd.Context(), r); err != nil {
			return adviseOnTarget(err, "holdfast cluster status lists nodes and log groups")
		}
		if verb != "move" {
			node = ""
		}
		if err := c.waitForMoves(cmd.Context(), int(group), node); err != nil {
			return err
		}
		return c.printCluster(cmd.Context())
	}
	return cmd
}

// nodeID returns the id of the only node with an address for clients. It returns other names
// unchanged.
func nodeID(status *answer.Cluster, name string) string {
	found := slices.DeleteFunc(slices.Clone(status.Nodes), func(n answer.ClusterNode) bool { return n.URL != name && n.URL != "http://"+name })
	if len(found) == 1 {
		return found[0].ID
	}
	return name
}

func (c *commands) clusterStatus(ctx context.Context) (*answer.Cluster, error) {
	body, err := c.exchange(ctx, operations.DescribeCluster.At())
	if err != nil {
		return nil, err
	}
	status := new(answer.Cluster)
	if err := json.Unmarshal(body, status); err != nil || len(status.Groups) == 0 {
		return nil, fmt.Errorf("the server's answer is not the status of a cluster: %.100q", body)
	}
	return status, nil
}

// statusEvery is the time between two requests of a command that waits for moves.
const statusEvery = 100 * time.Millisecond

// waitForMoves waits until all log groups are served and none has to move, and until a log group has
// an owner, unless that is empty. It writes the progress to standard error.
func (c *commands) waitForMoves(ctx context.Context, group int, owner string) error {
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	for shown := ""; ; {
		status, err := c.clusterStatus(ctx)
		if err != nil {
			return err
		}
		pending := pendingWork(status)
		if pending == "" && owner != "" && status.Groups[group].Owner != owner { // the node that answers may not know the pin yet
			pending = fmt.Sprintf("log group %d is at node %s", group, status.Groups[group].Owner)
			if !slices.ContainsFunc(status.Nodes, func(n answer.ClusterNode) bool { return n.ID == owner }) {
				return fmt.Errorf("%s, because node %s has ended: choose another one", pending, cell(owner))
			}
		}
		if pending == "" {
			return nil
		}
		if pending != shown && !c.json {
			shown = pending
			fmt.Fprintln(c.process.Stderr, pending)
		}
		if !retry.Sleep(ctx, statusEvery) {
			return fmt.Errorf("%s (a node that cannot open a log group logs the reason): %w", pending, ctx.Err())
		}
	}
}

// pendingWork describes the log groups that are not served, and then the next move. It returns an
// empty string if there is neither.
func pendingWork(status *answer.Cluster) string {
	var parts []string
	for _, state := range []string{answer.StateVacant, answer.StateUnreachable, answer.StateLoading} {
		var numbers []string
		for _, g := range status.Groups {
			if g.State == state && !isBeyondCut(status, &g) {
				numbers = append(numbers, strconv.Itoa(g.Group))
			}
		}
		if len(numbers) == 1 {
			parts = append(parts, fmt.Sprintf("log group %s is %s", numbers[0], state))
		} else if len(numbers) > 1 {
			parts = append(parts, fmt.Sprintf("log groups %s are %s", strings.Join(numbers, ", "), state))
		}
	}
	if len(status.Moves) > 0 {
		m := status.Moves[0]
		parts = append(parts, fmt.Sprintf("moving log group %d from %s to %s, %d more after it", m.Group, m.From, m.To, len(status.Moves)-1))
	}
	return strings.Join(parts, "; ")
}

// isBeyondCut reports whether a log group is unreachable only because the responding node is cut off. It has its
// proper owner then, and a command that waited for it would wait until the network is repaired.
func isBeyondCut(status *answer.Cluster, g *answer.ClusterGroup) bool {
	isCutOff := func(id string) bool {
		return slices.ContainsFunc(status.Nodes, func(n answer.ClusterNode) bool { return n.ID == id && n.Unfit == "peers" })
	}
	return g.State == answer.StateUnreachable && isCutOff(status.Node) && !isCutOff(g.Owner)
}

// beatAgeWarning is the age of a beat at which a node has lost its lease.
const beatAgeWarning = time.Second

func (c *commands) printCluster(ctx context.Context) error {
	status, err := c.clusterStatus(ctx)
	if err != nil {
		return err
	}
	if c.json {
		return c.printValue(status)
	}
	var text bytes.Buffer
	if age := time.Duration(status.BeatAgeMS) * time.Millisecond; age > beatAgeWarning {
		fmt.Fprintf(&text, "node %s has not reached the database for %v: nodes and owners are that old\n\n", status.Node, age.Round(time.Second))
	}
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tSTATE\tGROUPS\tURL\tADDRESS\tVERSION\tHOLDFAST")
	for _, n := range status.Nodes {
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%s\t%s\t%s\n", n.ID, n.State, n.Groups, n.URL, n.Address, cmp.Or(cell(n.Version), "-"), cmp.Or(cell(n.Release), "-"))
	}
	fmt.Fprintln(table, "\nGROUP\tSTATE\tOWNER\tPINNED\tEPOCH\tCRASHES\tENTITIES\tACTIVITIES\tCPU_MS\tREASON\tLAG")
	for _, g := range status.Groups {
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%d\t%d\t%d\t%d\t%d\t%s\t%d records, %d messages\n", g.Group, g.State,
			cmp.Or(g.Owner, "-"), cmp.Or(g.Pinned, "-"), g.Epoch, g.Crashes, g.Entities, g.Activities, g.CPUMS, cmp.Or(cell(g.Reason), "-"), g.LagRecords, g.LagMessages)
	}
	_ = table.Flush() // writes to memory
	text.WriteString(fitnessNote(status.Nodes) + filesNote(status.Files) + otherNodesNote(status) + lossNote(status.LostCommits))
	fmt.Fprintf(&text, "\n%s\n", cmp.Or(pendingWork(status), settledNote(status)))
	return c.print(text.Bytes())
}

// settledNote returns the last line of a status without pending work.
func settledNote(status *answer.Cluster) string {
	if slices.ContainsFunc(status.Groups, func(g answer.ClusterGroup) bool { return isBeyondCut(status, &g) }) {
		return "no log group has to move; this node is cut off, so ask another one whether all are served"
	}
	return "all log groups are served, and none has to move"
}

// fitnessNote returns a paragraph about unfit nodes and lost links, if there are any.
func fitnessNote(nodes []answer.ClusterNode) string {
	var lines []string
	for _, n := range nodes {
		if n.Unfit != "" {
			lines = append(lines, fmt.Sprintf("node %s gets no log groups: %s", cell(n.ID), printable(n.UnfitReason())))
		}
		if len(n.Unreached) > 0 {
			lines = append(lines, fmt.Sprintf("node %s does not reach %s", cell(n.ID), printable(strings.Join(n.Unreached, ", "))))
		}
	}
	if len(lines) == 0 {
		return ""
	}
	return "\n" + strings.Join(lines, "\n") + "\n"
}
