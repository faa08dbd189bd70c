package cli

import (
	"flag"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/server"
)

func TestHelpOfServeListsEachFlagInAGroup(t *testing.T) {
	names := []string{"kar-lease", "cloudstate-broker", "json", "help"}
	set := new(flag.FlagSet)
	new(server.CommandLine).Register(set)
	set.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })

	for _, line := range []string{"serve --help", "serve -h", "help serve"} {
		got := runCommand(t, always(msg.Reply{}), "", strings.Fields(line)...)
		if got.code != 0 || got.stderr != "" || !strings.Contains(got.stdout, "[flags]\n\nGetting started:\n  --data directory ") {
			t.Errorf("%s: got %+v, want a help that begins with --data", line, got)
		}

		rows := strings.ReplaceAll(got.stdout, "\n", " \n")
		for _, name := range names {
			if count := strings.Count(rows, "\n  --"+name+" "); count != 1 {
				t.Errorf("%s: got --%s %d times, want once", line, name, count)
			}
		}

		_, others, _ := strings.Cut(got.stdout, "Other flags:")
		others, _, _ = strings.Cut(others, "\n\n")
		if strings.Count(others, "\n  --") != 1 {
			t.Errorf("%s: give all flags but --help a group in package flaghelp:%s", line, others)
		}
	}
}
