package cli

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/store/transfer"
	"github.com/holdfast-io/holdfast/server"
)

const affinitiesHelp = "place the entities by the affinities of this `program` (default: the recorded ones)"

// clusterTransfer returns the command "cluster import" or "cluster export". With --app it runs the
// command of the same name in the application's program, which has the affinities.
func (c *commands) clusterTransfer(verb, short string) *cobra.Command {
	var config server.Config
	for _, option := range c.process.Options {
		option(&config)
	}
	t, app := server.Transfer{Export: verb == "export", Files: &config.Files}, ""
	set := flag.NewFlagSet(verb, flag.ContinueOnError)
	t.Register(set)
	cmd := &cobra.Command{
		Use:   verb + " --cluster URL --data DIR",
		Short: short,
		Long: short + ".\n\n" +
			"Stop all servers first. The source is marked as moved, and no server starts on it again.\n" +
			"If the command is interrupted, run it again. With another number of partitions, or with a\n" +
			"program whose affinities have changed, all entities are redistributed.",
		Example: "  holdfast cluster " + verb + " --cluster postgres://holdfast@db/prod --data holdfast-data",
		Args:    positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if t.JSON = c.json; app == "" {
				return t.Run(cmd.Context(), nil, c.process.Stdout, c.process.Stderr)
			}
			return c.transferWith(cmd.Context(), app, set, "cluster", verb)
		},
	}
	cmd.Flags().AddGoFlagSet(set)
	cmd.Flags().StringVar(&app, "app", "", affinitiesHelp)
	return local(cmd)
}

// repartition returns the command "repartition", whose --app is that of clusterTransfer.
func (c *commands) repartition() *cobra.Command {
	const short = "Change the partitions or affinities of a stopped server"
	var r server.Repartition
	var app string
	set := flag.NewFlagSet("repartition", flag.ContinueOnError)
	r.Register(set)
	cmd := &cobra.Command{
		Use:   "repartition --data OLD --to NEW",
		Short: short,
		Long: short + ".\n\n" +
			"The data is copied to NEW. OLD keeps its files, but is marked as moved, and no server starts\n" +
			"on it again. If the command is interrupted, run it again.",
		Example: "  holdfast repartition --data holdfast-data --to holdfast-data-2 --partitions 128",
		Args:    positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if app != "" {
				return c.repartitionWith(cmd.Context(), app, set, r.DataDir)
			}
			r.JSON = c.json
			return r.Run(cmd.Context(), nil, c.process.Stdout, c.process.Stderr)
		},
	}
	cmd.Flags().AddGoFlagSet(set)
	cmd.Flags().StringVar(&app, "app", "", affinitiesHelp)
	return local(cmd)
}

// repartitionWith lets a program move a directory. It checks the result, because a program that ignores its arguments
// may succeed too, and the next server would then start on an empty directory.
func (c *commands) repartitionWith(ctx context.Context, app string, set *flag.FlagSet, dir string) error {
	if err := c.transferWith(ctx, app, set, "repartition"); err != nil {
		return err
	}
	moved, err := transfer.IsMoved(ctx, dir)
	if err != nil {
		return fmt.Errorf("check that %s has moved the data: %w", app, err)
	}
	if !moved {
		return fmt.Errorf("%s has ended without moving %s: give --app a program that calls server.Main", app, dir)
	}
	return nil
}

// transferWith runs a command of an application's program, with the flags of a set.
func (c *commands) transferWith(ctx context.Context, app string, set *flag.FlagSet, command ...string) error {
	// The program must end with this command, or a move that seems interrupted would go on and mark its source.
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	program := exec.CommandContext(ctx, app, command...)
	program.Args = append(program.Args, fmt.Sprint("--json=", c.json))
	set.VisitAll(func(f *flag.Flag) {
		program.Args = append(program.Args, "--"+f.Name+"="+f.Value.String())
	})
	program.Stdout, program.Stderr = c.process.Stdout, terminal.Raw(c.process.Stderr) // for its progress
	if err := program.Run(); err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("%w: run the command again", context.Cause(ctx))
		}
		return fmt.Errorf("%s with %s: %w", command[len(command)-1], app, err)
	}
	return nil
}
