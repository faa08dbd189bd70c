// Package flaghelp prints the flags of a command in groups, with two dashes and wrapped lines.
// It has the groups of serve too, because applications and the command holdfast share them.
//
// Invariants:
//
//  1. Each flag is printed exactly once. A flag without a group is printed under a last title.
//  2. A line has at most 80 characters, unless a single word needs more.
//
// The package only prints: it does not change a set of flags, or how that is parsed.
package flaghelp

import (
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// lineWidth is the usual width of a terminal, in characters.
	lineWidth = 80
	// termWidth is the width of the left column. Nearly all flags fit, with their placeholders.
	termWidth = 28
)

// Flag is a flag as a help shows it.
type Flag struct {
	Name        string
	Placeholder string // of the value; empty for a switch
	Usage       string
	Default     string // empty if it is not shown
}

// Group names the flags for one task, in the order in which they are printed.
type Group struct {
	Title string
	Names []string
}

// Of returns the flags of a set, sorted by name.
func Of(set *flag.FlagSet) (flags []Flag) {
	set.VisitAll(func(f *flag.Flag) {
		placeholder, usage := flag.UnquoteUsage(f)
		typeName, _ := flag.UnquoteUsage(&flag.Flag{Value: f.Value})
		flags = append(flags, Flag{Name: f.Name, Placeholder: placeholder, Usage: usage, Default: Default(f.DefValue, typeName)})
	})
	return flags
}

// zeroUnits matches the end of a duration such as 24h0m0s or 5m0s.
var zeroUnits = regexp.MustCompile(`^(\d+h)0m0s$|^((?:\d+h)?\d+m)0s$`)

// Default returns the default of a flag as a user would type it, or "" for the zero value of its type.
func Default(value, typeName string) string {
	switch {
	case strings.ContainsAny(value, " \t\n"):
		return strconv.Quote(value)
	case typeName == "string":
		return value
	case slices.Contains([]string{"0", "0s", "false", "[]"}, value):
		return ""
	}
	return zeroUnits.ReplaceAllString(value, "$1$2")
}

// Print writes flags under the titles of their groups, each title after an empty line.
// It leaves out a group that has none of the flags.
func Print(to io.Writer, flags []Flag, groups []Group) {
	rest := slices.Clone(flags)
	for _, group := range groups {
		var members []Flag
		for _, name := range group.Names {
			if i := slices.IndexFunc(rest, func(f Flag) bool { return f.Name == name }); i >= 0 {
				members = append(members, rest[i])
				rest = slices.Delete(rest, i, i+1)
			}
		}
		printGroup(to, group.Title, members)
	}

	title := "Other flags"
	if len(rest) == len(flags) {
		title = "Flags"
	}
	printGroup(to, title, rest)
}

func printGroup(to io.Writer, title string, flags []Flag) {
	if len(flags) == 0 {
		return
	}

	fmt.Fprintf(to, "\n%s:\n", title)
	for _, f := range flags {
		text := f.Usage
		if f.Default != "" {
			text += " (default" + glue + strings.ReplaceAll(f.Default, " ", glue) + ")"
		}
		Row(to, strings.TrimSpace("--"+f.Name+" "+f.Placeholder), text)
	}
}

// glue stands for a space at which no line is broken.
const glue = "\x00"

// Row writes a term, such as a flag or a command, with its explanation beside it.
func Row(to io.Writer, term, text string) {
	left := "  " + term
	lines := wrap(text, lineWidth-termWidth)

	// Without a gap of two spaces, the first word would read as a placeholder.
	if utf8.RuneCountInString(left)+2 > termWidth || len(lines) == 0 {
		fmt.Fprintln(to, left)
		left = ""
	}
	for _, line := range lines {
		fmt.Fprintf(to, "%-*s%s\n", termWidth, left, strings.ReplaceAll(line, glue, " "))
		left = ""
	}
}

// wrap breaks a text between words. It keeps the line breaks that the text has.
func wrap(text string, width int) (lines []string) {
	for paragraph := range strings.Lines(text) {
		first := len(lines)
		for word := range strings.FieldsSeq(paragraph) {
			last := len(lines) - 1
			if last >= first && utf8.RuneCountInString(lines[last]+" "+word) <= width {
				lines[last] += " " + word
			} else {
				lines = append(lines, word)
			}
		}
	}
	return lines
}
