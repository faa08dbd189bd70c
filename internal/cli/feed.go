package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func (c *commands) feed() *cobra.Command {
	cmd := &cobra.Command{
		Use: "feed", Short: "List the feeds; append or follow entries; set endpoints", RunE: c.listFeeds,
		Long: "A feed has a short, durable, ordered log for each key. Without a command, list the feeds.\nholdfast erase feed-NAME KEY erases a key.",
	}
	remove := &cobra.Command{Use: "delete NAME KEY", Short: "Delete the entries and endpoints of a key", Args: positional(2, "NAME", "KEY"), RunE: c.deleteFeed}
	remove.Flags().Bool("yes", false, "skip the confirmation prompt; required in scripts")
	cmd.AddCommand(c.listFeedKeys(), c.appendToFeed(), c.followFeed(), remove, c.endpoint())
	return cmd
}

func (c *commands) listFeeds(cmd *cobra.Command, arguments []string) error {
	if len(arguments) > 0 {
		return needsCommand("list, append, follow, delete or endpoint")(cmd, arguments)
	}
	_, err := printTable(c, cmd, operations.ListFeeds.At(), func(to io.Writer, list *struct{ Feeds []string }) {
		if len(list.Feeds) == 0 {
			fmt.Fprintln(c.process.Stderr, "the program has no feeds")
		}
		for _, name := range list.Feeds {
			fmt.Fprintln(to, printable(name))
		}
	})
	return err
}

func (c *commands) listFeedKeys() *cobra.Command {
	cmd := &cobra.Command{Use: "list [NAME]", Short: "List the feeds, or the keys of one", Args: positional(0, "NAME"), Example: "  holdfast feed list events --state off --all"}
	p := new(pages)
	p.register(cmd)
	state := cmd.Flags().String("state", "", "only the keys with an endpoint in this `state`: active, failing, paused, off, restored or missed")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		switch {
		case len(arguments) == 0 && *state+p.after != "":
			return usagef("NAME is missing: --state and --after select keys of one feed")
		case len(arguments) == 0:
			return c.listFeeds(cmd, nil)
		}
		return c.printPages(cmd, operatorList{request: operations.ListFeedKeys.At(arguments[0]).WithQuery(changedFlags(cmd, "state")),
			header: "KEY\tENTRIES\tBYTES\tLAST\tENDPOINTS", empty: "there are no such keys", rows: feedKeyRows}, p)
	}
	return cmd
}

// kindCell prints a stored kind as commands take it.
func kindCell(kind string) string {
	if h := msg.HiddenKindOf(kind); h != nil && h.Family {
		kind = msg.ShownKind(kind)
	}
	return printable(kind)
}

type feedPage struct {
	Keys []answer.FeedKey
	Next string
}

func feedKeyRows(text []byte) ([]string, string, error) {
	return decodeRows(text, func(p *feedPage) ([]answer.FeedKey, string) { return p.Keys, p.Next }, func(k *answer.FeedKey) string {
		var endpoints []byte
		for _, e := range k.Endpoints {
			endpoints = fmt.Appendf(endpoints, " %s=%s", e.Name, e.State)
		}
		return fmt.Sprintf("%s\t%d\t%d\t%s\t%s", printable(k.Key), k.Entries, k.Bytes, k.Last, cmp.Or(reason(string(endpoints)), "-"))
	})
}

func (c *commands) appendToFeed() *cobra.Command {
	cmd := &cobra.Command{
		Use: "append NAME KEY JSON", Short: "Append a value to a key, and print its id", Args: positional(3, "NAME", "KEY", "JSON"),
		Example: `  holdfast feed append inbox ada '{"Text":"hello"}'`,
	}
	once := cmd.Flags().String("idempotency-key", "", "a retry with the same `key` has no effect")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		body, err := c.input(arguments[2:])
		if err != nil {
			return err
		}
		reply, err := c.invoke(cmd.Context(), client.Request{Operation: client.AppendFeed, Kind: arguments[0], Key: arguments[1], Body: body, IdempotencyKey: *once})
		if err != nil {
			return err
		}
		return c.printBody(reply)
	}
	return cmd
}

func (c *commands) followFeed() *cobra.Command {
	cmd := &cobra.Command{
		Use: "follow NAME KEY", Short: "Print the entries of a key as lines of JSON, and wait for more", Args: positional(2, "NAME", "KEY"),
		Long: "Print the entries of a key as lines of JSON, and wait for more, also across restarts of the server.\n" +
			"A line with \"reset\" means that entries were trimmed, deleted or lost; all retained entries follow it.",
	}
	after := cmd.Flags().String("after", "", "begin after this `id`, or at the end for now (default: at the oldest entry)")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		ctx, name, key := cmd.Context(), arguments[0], arguments[1]

		// One read comes first, because Follow would keep waiting for a server at a wrong address.
		if _, err := c.invoke(ctx, client.Request{Operation: client.ReadFeed, Kind: name, Key: key, Limit: 1}); err != nil {
			return err
		}

		for entry, err := range holdfast.NewFeed[json.RawMessage](name).Follow(holdfast.NewClient(c.conn).With(ctx), key, *after) {
			switch {
			case entry.Reset:
				err = c.printValue(map[string]any{"id": entry.ID, "reset": true})
			case err == nil:
				err = c.printValue(map[string]any{"id": entry.ID, "value": entry.Value})
			case ctx.Err() != nil && c.timeout > 0:
				return nil // it has no other end
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

func (c *commands) deleteFeed(cmd *cobra.Command, arguments []string) error {
	if err := c.confirmLoss(cmd, fmt.Sprintf("the entries and endpoints of %q in feed %q", arguments[1], arguments[0])); err != nil {
		return err
	}
	_, err := c.invoke(cmd.Context(), client.Request{Operation: client.DeleteFeed, Kind: arguments[0], Key: arguments[1]})
	return c.printDone(err, map[string]any{"name": arguments[0], "key": arguments[1], "deleted": true})
}
