package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/node/demand"
)

func (c *commands) demand() *cobra.Command {
	return &cobra.Command{
		Use:   "demand",
		Short: "Show the work that keeps workers and applications running",
		Long: "Show the work that waits or runs for each pool, each service and actor type of KAR, and each\n" +
			"application of Cloudstate, and for how long there has been none. Deployments with the\n" +
			"annotation holdfast.io/idle are scaled by it. In a cluster, it is up to a second old.",
		Example: "  holdfast demand\n  holdfast demand --json",
		Args:    positional(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.printDemand(cmd.Context()) },
	}
}

func (c *commands) printDemand(ctx context.Context) error {
	body, err := c.exchange(ctx, operations.Demand.At())
	if err != nil {
		return err
	}
	var a demand.Answer
	switch {
	case json.Unmarshal(body, &a) != nil || a.Demand == nil:
		return fmt.Errorf("the server's answer is not a list of demand: %.100q", body)
	case c.json:
		return c.printValue(a)
	}
	return c.print(demandText(&a))
}

func demandText(a *demand.Answer) []byte {
	var text bytes.Buffer
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	row := func(name string, e demand.Entry) {
		idle := (time.Duration(e.IdleMS) * time.Millisecond).Truncate(time.Second).String()
		if e.Count > 0 {
			idle = "no"
		} else if e.Unknown || a.Unknown != "" {
			idle = "unknown"
		}
		fmt.Fprintf(table, "%s\t%d\t%s\n", name, e.Count, idle)
	}
	fmt.Fprintln(table, "DEMAND\tCOUNT\tIDLE")
	for _, e := range a.Demand {
		row(cell(e.String()), e)
	}
	row("all others", demand.Entry{IdleMS: a.IdleMS})
	_ = table.Flush() // it writes to memory
	if a.Unknown != "" {
		fmt.Fprintf(&text, "\nthe counts may be too low: %s\n", cell(a.Unknown))
	}
	return text.Bytes()
}
