package main

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/cli/mcp"
	"github.com/holdfast-io/holdfast/server"
)

// mcpCommand is here because its library is large to compile.
func mcpCommand() *cobra.Command {
	config := mcp.Config{Version: server.Version()}
	cmd := &cobra.Command{
		Use:   "mcp",
		Short: "Offer a server to an agent, by the Model Context Protocol",
		Long: "Offer a server to an agent, by the Model Context Protocol on standard input and output. The\n" +
			"tools only read, unless --allow names others. --server, --token and the flags for TLS apply.",
		Example: "  holdfast mcp --server 127.0.0.1:7070 --allow call,signal",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for i, tool := range config.Allow {
				config.Allow[i] = spelling.Fold(tool)
			}
			config.Servers, config.Client = cli.Connection(cmd)
			return mcp.Serve(cmd.Context(), config)
		},
	}
	cmd.Flags().StringSliceVar(&config.Allow, "allow", nil, "`tools` that change something: call, start, signal, request, complete_promise, or all")
	return cli.WithoutTimeout(cmd, "it runs until its standard input ends")
}
