package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/unread"
)

// harmlessVerbs are the last words of the commands that only read, add something, or run a process. Scripts may
// override a flag of these by repeating it. All other commands refuse that, so a new one is safe by default.
var harmlessVerbs = []string{
	"add", "append", "bench", "call", "check", "count", "describe", "dump", "events", "find", "follow", "history", "letters", "list",
	"mcp", "new", "publish", "query", "register", "reject", "request", "resolve", "result", "run", "send", "serve", "show", "signal", "sql",
	"start", "steps", "verify",
}

// harmlessCommands are those whose last word does not tell.
var harmlessCommands = []string{
	"dead-letters", "locks", "log replay", "parked", "replicas key", "schedules", "timers", "topic", "waiting", "workflows",
}

func isHarmless(cmd *cobra.Command) bool {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	return slices.Contains(harmlessVerbs, cmd.Name()) || slices.Contains(harmlessCommands, path)
}

// singleType matches the types of flags that keep only their last value.
var singleType = regexp.MustCompile(`^(string|bool|duration|size|step|answer|(u?int|float)[0-9]*)$`)

// localAnnotation marks a command that sends no requests.
const localAnnotation = "local"

// checkUnread refuses a command line of which a destructive command would ignore a part. It warns of other such parts.
func (c *commands) checkUnread(cmd *cobra.Command) error {
	if err := checkEmptyFlags(cmd, c.line); err != nil {
		return err
	}
	for _, name := range repeatedFlags(cmd, c.line) {
		shared := cmd.Root().PersistentFlags().Lookup(name) == cmd.Flag(name) // an alias may set --server
		if !shared && !isHarmless(cmd) {
			return usagef("--%s is given twice, with different values: give it once; nothing was changed", name)
		}
		c.warn("--%s is given more than once: only its last value counts", name)
	}
	for above := cmd; above != nil && cmd.Flags().Changed("server") && !isHarmless(cmd); above = above.Parent() {
		if above.Annotations[localAnnotation] != "" {
			c.warn("--server has no effect: %s sends no request to a server", cmd.CommandPath())
			break
		}
	}
	return nil
}

// protectingCommands serve or grant access, so an absent flag may mean less protection.
var protectingCommands = []string{"holdfast serve", "holdfast cloudstate run", "holdfast kubernetes run", "holdfast token add"}

// checkEmptyFlags refuses an empty value in the command line of such a command.
func checkEmptyFlags(cmd *cobra.Command, line []string) (err error) {
	if !slices.Contains(protectingCommands, cmd.CommandPath()) {
		return nil
	}
	eachFlag(cmd, line, func(f *pflag.Flag, value string) {
		if value == "" && err == nil {
			err = usagef("--%s is empty: %v", f.Name, spelling.ErrEmpty)
		}
	})
	return err
}

// repeatedFlags returns the flags that keep one value, and have two in a command line.
func repeatedFlags(cmd *cobra.Command, line []string) []string {
	var repeats unread.Repeats
	eachFlag(cmd, line, func(f *pflag.Flag, value string) {
		if singleType.MatchString(f.Value.Type()) {
			repeats.Note(f.Name, value)
		}
	})
	return repeats.Names
}

// eachFlag visits each use of a flag in a command line that cobra has accepted.
func eachFlag(cmd *cobra.Command, line []string, visit func(f *pflag.Flag, value string)) {
	if cmd.DisableFlagParsing {
		return
	}

	// The arguments may be the command line of another program, with flags of its own.
	if strings.Contains(cmd.Use, "[-- ") {
		line = line[:len(line)-cmd.Flags().NArg()]
	}

	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	set.AddFlagSet(cmd.Flags())
	_ = set.ParseAll(line, func(f *pflag.Flag, value string) error {
		visit(f, value)
		return nil
	})
}

func (c *commands) warn(format string, arguments ...any) {
	fmt.Fprintf(c.process.Stderr, "warning: "+format+"\n", arguments...)
}
