package cli

import (
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
)

// aliases has the other number of each command that is a noun, by its name. A verb has none, and
// neither has "runs", whose singular reads as one.
var aliases = map[string]string{
	"backup": "backups", "cluster": "clusters", "endpoint": "endpoints", "feed": "feeds", "key": "keys", "log": "logs",
	"promise": "promises", "service": "services", "sink": "sinks", "source": "sources", "token": "tokens", "topic": "topics", "view": "views",

	"dead-letters": "dead-letter", "details": "detail", "events": "event", "files": "file", "kinds": "kind", "letters": "letter",
	"locks": "lock", "pools": "pool", "queues": "queue", "reminders": "reminder", "schedules": "schedule", "steps": "step",
	"timers": "timer", "workflows": "workflow",
}

// twins are the nouns whose two numbers are different commands.
var twins = map[string]string{
	"holdfast workflow": "workflows", "holdfast workflows": "workflow", "holdfast replica": "replicas", "holdfast replicas": "replica",
}

// ignoreCase changes a variable of cobra, which command lines in parallel share.
var ignoreCase = sync.OnceFunc(func() { cobra.EnableCaseInsensitive = true })

// addAliases gives their aliases to a command, and to the commands below it.
func addAliases(cmd *cobra.Command) {
	if alias := aliases[cmd.Name()]; alias != "" && twinOf(cmd) == cmd {
		cmd.Aliases = []string{alias}
	}
	for _, below := range cmd.Commands() {
		addAliases(below)
	}
}

// twinOf returns the twin of a command, or else the command itself.
func twinOf(cmd *cobra.Command) *cobra.Command {
	if name := twins[cmd.CommandPath()]; name != "" {
		cmd, _, _ = cmd.Root().Find([]string{name}) // it exists
	}
	return cmd
}

// redirect returns a command line for the forms of a noun that an alias cannot express, because they name another command.
func redirect(root *cobra.Command, line []string) []string {
	cmd, rest, err := root.Find(line)
	if err != nil || cmd.Parent() != root {
		return line
	}
	twin := twinOf(cmd)
	below, _, _ := twin.Find(rest) // only the root reports an unknown command
	list, _, _ := cmd.Find([]string{"list"})

	// The rest lacks one word of the line, which is the noun as it was typed.
	noun := 0
	for noun < len(rest) && line[noun] == rest[noun] {
		noun++
	}

	switch {
	case below != twin: // workflows describe
		return slices.Concat([]string{twin.Name()}, rest)
	case !hasOnlyFlags(rest, cmd, twin, list):
		return line
	case twin != cmd && !twin.HasSubCommands(): // workflow --status running
		return slices.Concat([]string{twin.Name()}, rest)
	case list != cmd && strings.EqualFold(line[noun], cmd.Name()+"s"): // backups, which must take no backup
		return slices.Concat([]string{cmd.Name(), list.Name()}, rest)
	}
	return line
}

// hasOnlyFlags reports whether words have no argument for any of the commands, and do not ask for help.
func hasOnlyFlags(words []string, commands ...*cobra.Command) bool {
	for i := 0; i < len(words); i++ {
		switch word := words[i]; {
		case !strings.HasPrefix(word, "-"), word == "-h", word == "--help":
			return false
		case slices.ContainsFunc(commands, func(cmd *cobra.Command) bool { return takesValue(cmd, word) }):
			i++
		}
	}
	return true
}
