package server

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"log/slog"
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
