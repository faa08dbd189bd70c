package server

import (
	"flag"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/flaghelp"
)

func isHelp(argument string) bool {
	return argument == "-h" || argument == "--help" || argument == "-help"
}

// printHelp prints the usage and the flags of a command if its first or second argument asks for
// them, and reports whether it did.
func printHelp(to io.Writer, set *flag.FlagSet, usage string, arguments []string) bool {
	if !slices.ContainsFunc(arguments[:min(2, len(arguments))], isHelp) {
		return false
	}
	fmt.Fprintf(to, "Usage:\n  %s %s\n", set.Name(), usage)
	flaghelp.Print(to, flaghelp.Of(set), nil)
	return true
}

// printServeHelp prints the help of the program, which is also that of its default command.
func printServeHelp(to io.Writer, app *holdfast.App, set *flag.FlagSet, c *Config) {
	name := set.Name()
	fmt.Fprintf(to, "%s serves the application %s over HTTP until SIGINT or SIGTERM.\n\n", name, app.Name())
	fmt.Fprintf(to, "Usage:\n  %s [serve] [flags]\n  %[1]s COMMAND [flags]\n\n", name)

	fmt.Fprintln(to, "Commands:")
	flaghelp.Row(to, "serve", "run the server, with the flags below (the default)")
	flaghelp.Row(to, "work", "run the activities of a pool for a server")
	flaghelp.Row(to, "workflow check", "list the open and recent runs that this program would park")
	flaghelp.Row(to, "cluster import", "move a data directory into a cluster")
	flaghelp.Row(to, "cluster export", "move a cluster's data into a directory")
	flaghelp.Row(to, "repartition", "move the data to a new directory, with other partitions or this program's affinities")
	flaghelp.Row(to, "version", "print the versions of this program and of Holdfast")
	flaghelp.Row(to, "help", "print this help")
	fmt.Fprintf(to, "\nFor the flags of another command, run %s COMMAND --help.\n", name)

	c.printFlags(to, set, flaghelp.Serve())
	fmt.Fprintln(to, "\nExit codes: 0 success, 1 failure, 2 invalid command line or application.")
}

// printWorkHelp prints the help of the command work.
func printWorkHelp(to io.Writer, set *flag.FlagSet, c *Config) {
	fmt.Fprintf(to, "%s work runs the activities of a pool until SIGINT or SIGTERM.\n\nUsage:\n  %[1]s %s\n", set.Name(), workUsage)
	c.printFlags(to, set, flaghelp.Work())
}

// printFlags prints the flags of a command in groups, after those of the application.
func (c *Config) printFlags(to io.Writer, set *flag.FlagSet, groups []flaghelp.Group) {
	own := flaghelp.Group{Title: "Flags of this application"}
	for _, added := range c.flags {
		added.set.VisitAll(func(f *flag.Flag) { own.Names = append(own.Names, f.Name) })
	}
	flaghelp.Print(to, flaghelp.Of(set), append([]flaghelp.Group{own}, groups...))
}
