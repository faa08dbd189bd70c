package flaghelp

import (
	"flag"
	"strings"
	"testing"
	"time"
)

func printed(set *flag.FlagSet, groups ...Group) string {
	var help strings.Builder
	Print(&help, Of(set), groups)
	return help.String()
}

func TestEachFlagIsPrintedOnceEvenWithoutAGroup(t *testing.T) {
	set := new(flag.FlagSet)
	set.String("data", "here", "`directory` for the data")
	set.Bool("loud", false, "shout")
	set.Int("added-later", 0, "a `number`")

	got := printed(set, Group{"First", []string{"loud", "absent", "data"}}, Group{"Empty", []string{"absent"}}, Group{"Again", []string{"data"}})

	const want = `
First:
  --loud                    shout
  --data directory          directory for the data (default here)

Other flags:
  --added-later number      a number
`
	if got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}

func TestLinesAreWrappedBetweenWords(t *testing.T) {
	set := new(flag.FlagSet)
	set.String("a-name-of-some-length", "", "`file` that does not fit beside its name")
	set.String("greeting", "good  day", "the words with which each letter begins")
	set.Bool("lines", true, "one\ntwo")
	set.Bool("mute", false, "")
	set.Bool("umlauts", false, strings.Repeat("äöü ", 14))
	set.Bool("word", false, "see "+strings.Repeat("x", 60))

	const want = `
Flags:
  --a-name-of-some-length file
                            file that does not fit beside its name
  --greeting string         the words with which each letter begins
                            (default "good  day")
  --lines                   one
                            two (default true)
  --mute
  --umlauts                 äöü äöü äöü äöü äöü äöü äöü äöü äöü äöü äöü äöü äöü
                            äöü
  --word                    see
                            xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
`
	if got := printed(set); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}

func TestDefaultsAreShortAndZerosAreLeftOut(t *testing.T) {
	for _, c := range []struct{ value, typeName, want string }{
		{"0", "int", ""},
		{"0", "string", "0"},
		{"false", "", ""},
		{"0s", "duration", ""},
		{(24 * time.Hour).String(), "duration", "24h"},
		{(90 * time.Minute).String(), "duration", "1h30m"},
		{(10 * time.Minute).String(), "duration", "10m"},
		{(70 * time.Second).String(), "duration", "1m10s"},
	} {
		if got := Default(c.value, c.typeName); got != c.want {
			t.Errorf("%s %q: got %q, want %q", c.typeName, c.value, got, c.want)
		}
	}
}
