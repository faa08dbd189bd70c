package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/store/transfer"
)

func (c *commands) key() *cobra.Command {
	cmd := &cobra.Command{Use: "key", Short: "Make the keys that encrypt the data, and replace them", Args: cobra.ArbitraryArgs, RunE: needsCommand("add or rewrite")}
	cmd.PersistentFlags().StringVar(&c.keyFile, "encryption-keys", "", "`file` with the keys")
	cmd.AddCommand(c.rewrite(), &cobra.Command{
		Use: "add ID", Short: "Add a key, with which a server encrypts from its next start on", Example: "  holdfast key add 2027 --encryption-keys keys",
		Args: positional(1, "ID"),
		RunE: func(_ *cobra.Command, arguments []string) error {
			if c.keyFile == "" {
				return usagef("name the file with --encryption-keys")
			}
			return c.printDone(keyring.Add(c.keyFile, arguments[0]), map[string]any{"id": arguments[0], "added": true})
		},
	})
	return cmd
}

func (c *commands) rewrite() *cobra.Command {
	var from, to string
	cmd := &cobra.Command{
		Use: "rewrite", Short: "Move the data of a stopped server to a directory that needs only the last key",
		Example: "  holdfast key rewrite --data data --to new-data --encryption-keys keys",
		Args:    positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if from == "" || to == "" || c.keyFile == "" {
				return usagef("name --data, --to and --encryption-keys")
			}
			keys, err := keyring.Read(c.keyFile)
			if err != nil {
				return err
			}
			move := func(config transfer.Config) (transfer.Report, error) {
				return transfer.BetweenDirectories(cmd.Context(), from, to, config)
			}
			report, err := transfer.FromDirectory(cmd.Context(), from, transfer.Config{Groups: 1, Keys: keys}, c.process.Stderr, move)
			if err != nil {
				return err
			}
			if c.json {
				return c.printValue(report)
			}
			return c.print(fmt.Appendf(nil, "the data is in %s: start the server there, make a new backup, and destroy %s", to, from))
		},
	}
	cmd.Flags().StringVar(&from, "data", "", "the data `directory`")
	cmd.Flags().StringVar(&to, "to", "", "a new `directory`")
	return cmd
}
