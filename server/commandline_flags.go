package server

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/flaghelp"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
)

// This file has the flags that an application adds to the commands, the help that lists all flags, and the flag --cluster-file.

// Flags returns the option that adds the flags of a set to the commands serve and work of [Main], and to
// their help. The set may be [flag.CommandLine]; do not parse it yourself.
//
// Main sets the flags, and then calls check, unless it is nil, before any handler runs. An error of
// check is an invalid command line, and so is a flag with the name of one that the command has already.
func Flags(set *flag.FlagSet, check func() error) Option {
	return func(c *Config) { c.flags = append(c.flags, ownFlags{set, check}) }
}

// ownFlags are flags of the application.
type ownFlags struct {
	set   *flag.FlagSet
	check func() error // may be nil
}

// reservedFlags are the flags of Main that are in no set.
var reservedFlags = []string{"h", "help", "version"}

// applyOptions changes a configuration by all options.
func (c *Config) applyOptions(options []Option) {
	for _, option := range options {
		option(c)
	}
}

// addOwnFlags adds the flags of the application to those of a command.
func (c *Config) addOwnFlags(to *flag.FlagSet) error {
	var all []*flag.Flag
	for _, own := range c.flags {
		own.set.VisitAll(func(f *flag.Flag) { all = append(all, f) })
	}
	for _, f := range all {
		if to.Lookup(f.Name) != nil || slices.Contains(reservedFlags, f.Name) {
			return fmt.Errorf("%w: server.Flags adds --%s, which the command has already: rename the application's flag", ErrInvalid, f.Name)
		}
		to.Var(f.Value, f.Name, f.Usage)
		to.Lookup(f.Name).DefValue = f.DefValue
	}
	return nil
}

// checkOwnFlags returns the first error that the application finds in the values of its flags.
func (c *Config) checkOwnFlags() error {
	for _, own := range c.flags {
		if own.check == nil {
			continue
		}
		if err := own.check(); err != nil {
			return err
		}
	}
	return nil
}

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

const clusterFileHelp = "`file` with the value of --cluster, to keep the password off the command line"

// clusterAddress returns the address of the database from the flags --cluster and --cluster-file.
// Its errors quote neither flag, because one may have a password by mistake.
func clusterAddress(address, file string) (string, error) {
	if file == "" {
		return address, nil
	}
	if address != "" {
		return "", fmt.Errorf("%w: --cluster and --cluster-file exclude each other", ErrInvalid)
	}
	if strings.Contains(file, "://") || strings.Contains(file, "password=") {
		return "", fmt.Errorf("%w: --cluster-file has an address, want the name of a file with it", ErrInvalid)
	}

	text, err := textfile.Read(file)
	address = strings.TrimSpace(string(text))
	if err == nil && address == "" {
		// With an empty address, a server would use a data directory instead of the cluster.
		err = errors.New("the file is empty, want the address of the database")
	}
	if err != nil {
		return "", fmt.Errorf("%w: --cluster-file: %w", ErrInvalid, err)
	}
	return address, nil
}
