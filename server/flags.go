package server

import (
	"flag"
	"fmt"
	"slices"
)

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
