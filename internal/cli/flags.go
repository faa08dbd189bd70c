package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-io/holdfast/internal/base/days"
)

// negative matches a negative number, and a key that begins like one. No flag begins with a digit.
var negative = regexp.MustCompile(`^-[0-9]`)

// protectNumbers returns a command line in which the arguments from the first negative number on
// follow "--". The flags stay before it.
func protectNumbers(root *cobra.Command, line []string) []string {
	cmd, _, err := root.Find(line)
	if err != nil || cmd.DisableFlagParsing || strings.Contains(cmd.Use, "[-- ") {
		return line // the rest is another program's
	}
	var front, back []string
	for i := 0; i < len(line); i++ {
		switch word := line[i]; {
		case word == "--":
			return slices.Concat(front, line[i:i+1], back, line[i+1:])
		case negative.MatchString(word), back != nil && (word == "-" || !strings.HasPrefix(word, "-")):
			back = append(back, word)
		case !takesValue(cmd, word):
			front = append(front, word)
		case i+1 == len(line):
			return append(front, word) // cobra reports the missing value
		default:
			front, i = append(front, word, line[i+1]), i+1
		}
	}
	if back == nil {
		return line
	}
	return slices.Concat(front, []string{"--"}, back)
}

// takesValue reports whether a word is a flag whose value is the next word.
func takesValue(cmd *cobra.Command, word string) bool {
	name, isFlag := strings.CutPrefix(word, "--")
	flag := cmd.Flag(name)
	return isFlag && flag != nil && flag.NoOptDefVal == ""
}

// explainFlag adds advice to the error about a word that may be a key.
func explainFlag(_ *cobra.Command, err error) error {
	if strings.HasPrefix(err.Error(), "unknown shorthand flag") {
		return fmt.Errorf("%w; if it is an argument: write the flags first, and then -- and the arguments", err)
	}
	return err
}

// allowDays lets all durations of a command, and of the commands below it, accept days.
func allowDays(cmd *cobra.Command) {
	allow := func(f *pflag.Flag) {
		if f.Value.Type() == "duration" {
			f.Value = days.Value{Value: f.Value}
		} else if (f.Name == "since" || f.Name == "until") && f.Value.Type() == "string" {
			f.Value = pastTime{f.Value}
		}
	}
	cmd.Flags().VisitAll(allow)
	cmd.PersistentFlags().VisitAll(allow)
	for _, below := range cmd.Commands() {
		allowDays(below)
	}
}

// pastTime is a flag with a time, or a duration before now. It gives days to the server as hours.
type pastTime struct{ pflag.Value }

// Set implements pflag.Value.
func (t pastTime) Set(text string) error {
	if d, err := days.Parse(text); err == nil && strings.Contains(text, "d") {
		text = d.String()
	}
	return t.Value.Set(text)
}
