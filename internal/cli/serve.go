package cli

import (
	"flag"
	"fmt"
	"runtime"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-io/holdfast/internal/base/flaghelp"
	"github.com/holdfast-io/holdfast/server"
)

func (c *commands) serve() *cobra.Command {
	var line server.CommandLine
	var remote server.KARConfig
	var eventing string
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a server for applications in other processes",
		Long: "Run a server for applications in other processes, until SIGINT or SIGTERM: see\n" +
			"holdfast service, holdfast kar and holdfast cloudstate.\n\n" +
			"The program of an application in Go includes its server, and has its own command\n" +
			"serve.",
		Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			line.Config.Frontends = []server.Frontend{server.KAR(remote), server.Cloudstate(server.CloudstateConfig{Lease: remote.Lease, AttemptsMax: remote.AttemptsMax, Broker: eventing})}
			return line.Serve(cmd.Context(), nil, c.process.Stderr)
		},
	}
	for _, option := range c.process.Options {
		option(&line.Config)
	}
	set := flag.NewFlagSet("serve", flag.ContinueOnError)
	line.Register(set)
	cmd.Flags().AddGoFlagSet(set)
	cmd.Flags().DurationVar(&remote.Lease, "kar-lease", 3*time.Second, "`time` after which other processes take over the work of an unreachable one")
	cmd.Flags().Uint32Var(&remote.AttemptsMax, "kar-attempts", 5, "`number` of processes that an invocation may crash before it is quarantined")
	cmd.Flags().DurationVar(&remote.PromiseRetention, "kar-promise-retention", 24*time.Hour, "`time` to keep the outcomes of promises")
	cmd.Flags().StringVar(&remote.Broker, "kar-broker", "", "`name` of a Kafka of --broker that has the topics of KAR")
	cmd.Flags().StringVar(&eventing, "cloudstate-broker", "", "`name` of a --broker that has the topics of Cloudstate's eventing")
	cmd.SetUsageFunc(printServeUsage)
	return cmd
}

// printServeUsage prints the flags in the groups that the help of an application has.
func printServeUsage(cmd *cobra.Command) error {
	to := cmd.OutOrStderr()
	fmt.Fprintf(to, "Usage:\n  %s\n", cmd.UseLine())
	flaghelp.Print(to, visibleFlags(cmd.LocalFlags()), flaghelp.Serve())

	inherited := visibleFlags(cmd.InheritedFlags())
	global := flaghelp.Group{Title: "Global Flags"}
	for _, f := range inherited {
		global.Names = append(global.Names, f.Name)
	}
	flaghelp.Print(to, inherited, []flaghelp.Group{global})
	return nil
}

// visibleFlags returns the flags of a set that are not hidden.
func visibleFlags(set *pflag.FlagSet) (flags []flaghelp.Flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		placeholder, usage := pflag.UnquoteUsage(f)
		switch isSwitch := f.NoOptDefVal != ""; {
		case isSwitch && f.DefValue == "": // it has no fixed default, so a user may have to turn it off
			placeholder = "[=false]"
		case isSwitch:
			placeholder = ""
		}
		if f.Shorthand != "" {
			usage += "; also -" + f.Shorthand
		}
		flags = append(flags, flaghelp.Flag{Name: f.Name, Placeholder: placeholder, Usage: usage, Default: flaghelp.Default(f.DefValue, f.Value.Type())})
	})
	return flags
}

func (c *commands) version() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this program",
		Args:  positional(0),
		RunE:  func(*cobra.Command, []string) error { return c.printVersion() },
	}
}

func (c *commands) printVersion() error {
	if c.json {
		return c.printValue(map[string]string{
			"version": server.Version(), "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH,
		})
	}
	return c.print(fmt.Appendf(nil, "holdfast %s %s %s/%s", server.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH))
}
