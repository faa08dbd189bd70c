package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) watch(operation client.Operation, subject, kind, key string) *cobra.Command {
	return &cobra.Command{
		Use: line("watch", kind, key), Short: "Print " + subject + " after each change, as lines of JSON",
		Args: positional(2, kind, key),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			r := client.Request{Operation: operation, Kind: arguments[0], Key: arguments[1], Version: client.AnyVersion}
			if _, err := c.invoke(cmd.Context(), r); err != nil { // Watch would wait for a server at a wrong address
				return err
			}
			for reply, err := range client.Watch(cmd.Context(), c.conn, r) {
				if err == nil {
					err = c.printValue(json.RawMessage(reply.Body))
				}
				if err != nil && cmd.Context().Err() != nil && c.timeout > 0 {
					return nil // a watch has no other end
				}
				if err != nil {
					return err
				}
			}
			return nil
		},
	}
}

func (c *commands) details() *cobra.Command {
	return &cobra.Command{
		Use: "details KIND KEY", Short: "Print the queue, the lock and the last changes of an entity",
		Args: positional(2, "KIND", "KEY"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			_, err := printTable(c, cmd, operations.EntityDetails.At(arguments...), printEntityDetails)
			return err
		},
	}
}

func printEntityDetails(to io.Writer, d *answer.EntityDetails) {
	if d.Parked != nil {
		fmt.Fprintf(to, "parked since %s: %s\n", clock(d.Parked.Since), printable(d.Parked.Reason))
	}
	for _, h := range cmp.Or(d.Lock, new(answer.Lock)).Holders {
		fmt.Fprintf(to, "locked since %s by %s/%s\n", clock(h.Since), h.Workflow, printable(h.ID))
	}
	fmt.Fprintf(to, "inputs that wait: %d\n", d.Waiting)
	for _, q := range d.Queue {
		fmt.Fprintf(to, "%s\t%s\t%s\t%s\n", clock(q.Since), q.Handler, targetText(q.Sender), q.State)
	}
	fmt.Fprintln(to, "\nCHANGED\tHANDLER\tSENDER\tFIELD\tBEFORE\tAFTER")
	for _, r := range d.Revisions {
		if r.Partial {
			r.Fields = append(r.Fields, answer.FieldChange{Path: "(more)"})
		}
		for _, f := range r.Fields {
			fmt.Fprintf(to, "%s\t%s\t%s\t%s\t%s\t%s\n", clock(r.Time), r.Handler, targetText(r.Sender), cell(f.Path), cell(string(f.Before)), cell(string(f.After)))
		}
	}
}

func targetText(t *answer.Target) string {
	if t == nil {
		return ""
	}
	return t.Kind + "/" + printable(t.Key)
}
