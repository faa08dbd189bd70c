package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) pools() *cobra.Command {
	return &cobra.Command{
		Use:   "pools",
		Short: "Show the pools with their workers and attempts",
		Long: "Show each pool with its workers, their slots, and the attempts that run or wait for a\n" +
			"slot. While attempts wait, also show those that have had their slots for longest.\n" +
			"Show each place that has a worker or a waiting attempt.\n" +
			"In a cluster, the numbers of other nodes are up to a second old.",
		Example: "  holdfast pools\n  holdfast pools --json",
		Args:    positional(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.printPools(cmd.Context()) },
	}
}

func (c *commands) printPools(ctx context.Context) error {
	body, err := c.exchange(ctx, operations.ListPools.At())
	if err != nil {
		return err
	}

	var status answer.Pools
	switch {
	case json.Unmarshal(body, &status) != nil || status.Pools == nil:
		return fmt.Errorf("the server's answer is not a list of pools: %.100q", body)
	case c.json:
		return c.printValue(status)
	case len(status.Pools) == 0:
		return c.print([]byte("no pools: no activity has the option Pool"))
	}

	var text, places, workers, holders, notes bytes.Buffer
	fmt.Fprintln(&text, "POOL\tWORKERS\tSLOTS\tRUNNING\tWAITING")
	for _, p := range status.Pools {
		fmt.Fprintf(&text, "%s\t%d\t%d\t%d\t%d\n", cell(p.Name), len(p.Workers), p.Slots, p.Running, p.Waiting)
		for _, w := range p.Workers {
			fmt.Fprintf(&workers, "%s\t%s\t%s\t%d\t%d\t%s\n", cell(w.Name), cell(cmp.Or(w.Place, p.Name)), cell(w.State), w.Slots, w.Running, cell(w.Version))
		}
		printPlaces(&places, &notes, &p)
		printSlotWaits(&holders, &notes, &p)
		switch {
		case p.InServer:
			fmt.Fprintf(&notes, "%s runs in the server\n", cell(p.Name))
		case len(p.Activities) == 0:
			fmt.Fprintf(&notes, "%s has no activities in the code of the server\n", cell(p.Name))
		case len(p.Unserved) > 0:
			fmt.Fprintf(&notes, "%s has no worker for %s: start one with APP work --pool %[1]s\n", cell(p.Name), cell(strings.Join(p.Unserved, ", ")))
		}
	}

	if places.Len() > 0 {
		fmt.Fprintf(&text, "\nPLACE\tWORKERS\tSLOTS\tRUNNING\tWAITING\n%s", &places)
	}
	if workers.Len() > 0 {
		fmt.Fprintf(&text, "\nWORKER\tPOOL\tSTATE\tSLOTS\tRUNNING\tVERSION\n%s", &workers)
	}
	if holders.Len() > 0 {
		fmt.Fprintf(&text, "\nHOLDER\tSTEP\tACTIVITY\tWORKER\tSINCE\n%s", &holders)
	}
	if notes.Len() > 0 {
		fmt.Fprintf(&text, "\n%s", &notes)
	}

	var aligned bytes.Buffer
	table := tabwriter.NewWriter(&aligned, 0, 0, 2, ' ', 0)
	_, _ = text.WriteTo(table) // both write to memory
	_ = table.Flush()
	return c.print(aligned.Bytes())
}

// printPlaces prints the places of a pool, and a note for each whose attempts lack a worker.
func printPlaces(places, notes io.Writer, p *answer.Pool) {
	for _, place := range p.Places {
		fmt.Fprintf(places, "%s\t%d\t%d\t%d\t%d\n", cell(place.Name), place.Workers, place.Slots, place.Running, place.Waiting)
		if len(place.Unserved) > 0 {
			fmt.Fprintf(notes, "%s has no worker for %s: start one with APP work --pool %[1]s\n", cell(place.Name), cell(strings.Join(place.Unserved, ", ")))
		}
	}
	if p.MorePlaces {
		fmt.Fprintf(notes, "%s has more places without a worker: these are the ones that have waited longest\n", cell(p.Name))
	}
}

// printSlotWaits prints the age of a pool's waiting attempts, and the holders of the slots that they wait for.
func printSlotWaits(holders, notes io.Writer, p *answer.Pool) {
	if p.Oldest.IsZero() {
		return
	}
	for _, h := range p.Holders {
		fmt.Fprintf(holders, "%s\t%d\t%s\t%s\t%s\n", cell(h.Kind+"/"+h.Key), h.Step, cell(h.Activity), cell(h.Worker), clock(h.Since))
	}
	fmt.Fprintf(notes, "%s has an attempt that waits since %s\n", cell(p.Name), clock(p.Oldest))
	for _, w := range p.Workers {
		if w.Waiting > 0 {
			fmt.Fprintf(notes, "%s has attempts that wait for %s because of their keys: %d\n", cell(p.Name), cell(w.Name), w.Waiting)
		}
	}
	if p.IsStalled() {
		fmt.Fprintf(notes, "%s has ended no attempt of %s for a minute: add slots, or end a holder\n", cell(p.Name), cell(strings.Join(p.Stalled, ", ")))
	}
}
