package server

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// modelFlags returns flags with a check that always fails, and shows their values.
func modelFlags() Option {
	set := flag.NewFlagSet("", flag.ContinueOnError)
	model := set.String("model", "small", "`name` of the model")
	loud := set.Bool("loud", false, "shout")
	return Flags(set, func() error { return fmt.Errorf("checked %s %t", *model, *loud) })
}

func flagNamed(name string, check func() error) Option {
	set := flag.NewFlagSet("", flag.ContinueOnError)
	set.String(name, "", "")
	return Flags(set, check)
}

func TestFlagsOfAnApplicationAreListedSetAndChecked(t *testing.T) {
	const listed = "--model name              name of the model (default small)"
	accept := func() error { return nil }
	defer slog.SetDefault(slog.Default())
	for _, c := range []struct {
		options []Option
		line    string
		code    int
		want    string
	}{
		{[]Option{modelFlags()}, "help", 0, listed},
		{[]Option{modelFlags()}, "serve --model large --help", 0, listed},
		{[]Option{modelFlags()}, "work --help", 0, listed},
		{[]Option{modelFlags()}, "version", 0, "version"},
		{[]Option{modelFlags()}, "", 2, "shop: checked small false; shop help lists the flags"},
		{[]Option{modelFlags()}, "--loud --only-http --model=large", 2, "checked large true"},
		{[]Option{modelFlags()}, "work --pool p --model large", 2, "checked large false"},
		{[]Option{modelFlags()}, "--loud=very", 2, `invalid boolean value "very" for -loud`},
		{[]Option{flagNamed("a", nil), flagNamed("b", accept)}, "--a 1 --b 2 --executors -1", 2, "(--executors) is -1"},
		{[]Option{flagNamed("a", nil), flagNamed("b", func() error { return errors.New("second") })}, "", 2, "second"},
		{[]Option{flagNamed("listen", nil)}, "", 2, "server.Flags adds --listen, which the command has already"},
		{[]Option{flagNamed("listen", nil)}, "help", 2, "adds --listen"},
		{[]Option{flagNamed("slots", nil)}, "work", 2, "adds --slots"},
		{[]Option{flagNamed("version", nil)}, "", 2, "adds --version"},
		{[]Option{flagNamed("site", nil), Site("off", pressSite)}, "", 2, "adds --site"},
		{[]Option{modelFlags(), modelFlags()}, "", 2, "adds --loud"},
	} {
		var out bytes.Buffer
		code := run(t.Context(), tallyApp(), strings.Fields("shop "+c.line), &out, &out, c.options...)
		if code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("%q: got %d %s, want %d and %s", c.line, code, &out, c.code, c.want)
		}
	}
}

// listedFlag matches the name in a flag's row of a help.
var listedFlag = regexp.MustCompile(`(?m)^  --(\S+)`)

// helpFor returns the help that a command line prints, which must succeed and use only stdout.
func helpFor(t *testing.T, line string, options ...Option) string {
	t.Helper()
	var stdout, stderr strings.Builder
	if code := run(t.Context(), tallyApp(), strings.Fields("shop "+line), &stdout, &stderr, options...); code != 0 || stderr.Len() > 0 {
		t.Fatalf("%q: got exit code %d and %q on stderr, want 0 and nothing", line, code, &stderr)
	}
	return stdout.String()
}

func flagsInHelp(help string) (names []string) {
	for _, match := range listedFlag.FindAllStringSubmatch(help, -1) {
		names = append(names, match[1])
	}
	return names
}

func TestHelpListsEachFlagOnceAlsoWithoutAGroup(t *testing.T) {
	line, set, err := serveFlags("shop", []Option{modelFlags(), Site("off", pressSite)})
	if err != nil {
		t.Fatal(err)
	}
	set.Bool("added-later", false, "has no group")
	var want []string
	set.VisitAll(func(f *flag.Flag) { want = append(want, f.Name) })

	var help strings.Builder
	printServeHelp(&help, tallyApp(), set, &line.Config)

	if got := slices.Sorted(slices.Values(flagsInHelp(help.String()))); !slices.Equal(got, want) {
		t.Errorf("got the flags %q, want %q", got, want)
	}
}

func TestHelpIsGroupedAndNarrowAndBeginsWithTheProgramsFlags(t *testing.T) {
	for line, first := range map[string][]string{
		"help":        {"loud", "model", "data", "listen"},
		"work --help": {"loud", "model", "pool", "server"},
	} {
		help := helpFor(t, line, modelFlags(), Site("off", pressSite))

		if got := flagsInHelp(help)[:len(first)]; !slices.Equal(got, first) {
			t.Errorf("%q: got the first flags %q, want %q", line, got, first)
		}
		if _, rest, found := strings.Cut(help, "Other flags:"); found {
			t.Errorf("%q: give these flags a group in package flaghelp:%s", line, rest)
		}
		for text := range strings.SplitSeq(help, "\n") {
			// One word, such as the default of --services-retry, stays whole so that it can be copied.
			if len(text) > 80 && len(strings.Fields(text)) > 1 {
				t.Errorf("%q: got a line of %d characters, want at most 80: %s", line, len(text), text)
			}
		}
	}
}

func TestEachSpellingAsksForTheSameHelp(t *testing.T) {
	for want, lines := range map[string][]string{
		helpFor(t, "help"):        {"-h", "-help", "--help", "serve -h", "serve --help", "-data x -help", "--data x --help", "-data=x --h"},
		helpFor(t, "work --help"): {"work -h", "work -help", "work -pool p --help"},
	} {
		for _, line := range lines {
			if got := helpFor(t, line); got != want {
				t.Errorf("%q: got\n%s\nwant\n%s", line, got, want)
			}
		}
	}
}

func TestProgramWithItsOwnSetKeepsItsUsage(t *testing.T) {
	set := flag.NewFlagSet("own", flag.ContinueOnError)
	calls := 0
	set.Usage = func() { calls++ }
	var line CommandLine
	line.Register(set)

	_ = set.Parse([]string{"-data", "a", "--listen", "b", "-h"}) // The error is ErrHelp.

	if calls != 1 || line.Config.DataDir != "a" || line.Config.Listen != "b" {
		t.Errorf("got %d calls of Usage, %q and %q; want 1, a and b", calls, line.Config.DataDir, line.Config.Listen)
	}
}
