package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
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
			front = append(front, word, line[i+1])
			i++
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

// explainFlag adds advice to an error of package pflag.
func explainFlag(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok && invalid.GetFlag().Name == "help" { // cobra adds it after prepareFlags
		return usagef("--help is %q: want true or false", invalid.GetValue())
	}

	switch unknown, ok := errors.AsType[*pflag.NotExistError](err); {
	case !ok:
		return err
	case unknown.GetSpecifiedShortnames() != "":
		return fmt.Errorf("%w; if it is an argument: write the flags first, and then -- and the arguments", err)
	case cmd.HasSubCommands() && cmd.Flags().NArg() > 0: // the flag belongs to a misspelt command
		return needsCommand(strings.Join(namesBelow(cmd), ", "))(cmd, cmd.Flags().Args())
	default:
		var known []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, "--"+f.Name) })
		return fmt.Errorf("%w%s", err, spelling.Suggest("--"+unknown.GetSpecifiedName(), known))
	}
}

// prepareFlags gives the parsers of package spelling to the flags of a command, and of the commands
// below it.
func prepareFlags(cmd *cobra.Command) {
	addStatus(cmd)
	cmd.Flags().VisitAll(wrapFlag)
	cmd.PersistentFlags().VisitAll(wrapFlag)
	for _, below := range cmd.Commands() {
		prepareFlags(below)
	}
}

func wrapFlag(f *pflag.Flag) {
	if v := spelling.Wrap(f.Value, f.Value.Type()); v != nil {
		f.Value = v
		if f.DefValue == "0s" {
			f.DefValue = "" // the help omits it
		}
	}
}

// prepareUsage makes the help show the flags that cobra adds like all others. pflag would write --help[=true|false].
func prepareUsage(root *cobra.Command) {
	show := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		cmd.Flags().VisitAll(wrapFlag)
		return show(cmd)
	})
}

// timeText is a flag with a valid time. It stays a text, because "now" is that of the server's clock.
type timeText string

// Set implements pflag.Value.
func (t *timeText) Set(text string) error {
	if d, err := spelling.Duration(text); err == nil {
		text = d.String() // spelling.Time takes 0s, but not 0 alone
	}
	if _, err := spelling.Time(text, time.Now(), spelling.Past); err != nil && text != "" { // the command judges an empty one
		return err
	}
	*t = timeText(text)
	return nil
}

// String implements pflag.Value.
func (t *timeText) String() string { return string(*t) }

// Type implements pflag.Value.
func (*timeText) Type() string { return "string" }
