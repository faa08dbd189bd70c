package cli

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/program/declared"
)

func (c *commands) setView() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME --of KIND --group PATH", Short: "Declare a view over the state of KAR's actors or Cloudstate's value entities", Args: positional(1, "NAME"),
		Long: "Declare a view over the state of KAR's actors or Cloudstate's value entities, or replace its rule.\n" +
			"A path is state.FIELD.FIELD, id, type or app. Through an array it gives a row for each element. The name *\n" +
			"makes an array of an object, whose elements have a key and a value. An entity without the group has no row.",
		Example: "  holdfast view set carts --of cloudstate-value --group state.shop --order state.total\n" +
			"  holdfast view set rooms-of --of kar-actor --app chat --type Room --group state.members.user --value state.title --wait",
	}

	rule, flags := new(declared.Rule), cmd.Flags()
	flags.Var(spelling.NewFolded(&rule.Of, ""), "of", "the `kind`: "+declared.OfActors+" or "+declared.OfValues)
	flags.StringVar(&rule.App, "app", "", "only the entities of the application with this `name` (default: all)")
	flags.StringVar(&rule.Type, "type", "", "only those with this actor type or persistence `id`; it needs --app (default: all)")
	flags.StringVar(&rule.Group, "group", "", "`path` of the string, number or boolean by which rows are found")
	flags.StringVar(&rule.Order, "order", "", "`path` of the value that orders a group (default: the keys do)")
	flags.Var(spelling.NewFolded((*string)(&rule.OrderType), ""), "order-type", "the order is a `number`, a string, or a time in RFC 3339 (default: number)")
	flags.StringArrayVar(&rule.Values, "value", nil, "`PATH` or NAME=PATH of a field of each row's value; may be repeated")
	flags.BoolVar(&rule.Unchecked, "unchecked", false, "accept paths that no protobuf message of the application has, for states in JSON")
	wait := flags.Bool("wait", false, "return when the rows are built, and report the progress")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if err := requireFlags(cmd, "of", "group"); err != nil {
			return err
		}
		body, _ := json.Marshal(rule) // texts and truth values have a JSON form
		return c.beginBuild(cmd, arguments[0], operations.SetView.At(arguments[0]).WithBody(body), *wait)
	}
	return cmd
}

func (c *commands) deleteView() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a declared view; its rows go in the background", Args: positional(1, "NAME"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			_, err := c.exchange(cmd.Context(), operations.DeleteView.At(arguments[0]))
			return c.printDone(err, map[string]any{"name": arguments[0], "deleted": true})
		},
	}
}
