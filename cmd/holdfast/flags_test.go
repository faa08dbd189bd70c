package main

import (
	"errors"
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-io/holdfast/server"
)

// Goal: no flag has a parser of its own. Method: each flag gets nonsense, and the spellings for its
// type, name or placeholder.

var libraryError = regexp.MustCompile(`strconv|parse error|out of range|slog:|time: |parsing|0001-01-01`)

func TestEveryFlagTakesWhatPeopleType(t *testing.T) {
	spellings := map[string][]string{
		"duration": {"7d", "1W", "30min", "1H30M"}, "size": {"2GiB", "512mb"}, "log level": {"WARNING"}, "bool": {"tRUE"},
		"time": {"2030-12-01", "2030-12-27T19:00", "20:00", "Yesterday", "1w"},
	}
	counts := map[string]int{}
	check := func(command, name, sort string, set func(string) error) {
		counts[sort]++
		for _, text := range spellings[sort] {
			if err := set(text); err != nil {
				t.Errorf("%s --%s %s: %v", command, name, text, err)
			}
		}
		for _, text := range []string{"5/x", "-1x", "99999999999999999999"} {
			if err := set(text); err == nil && spellings[sort] != nil || err != nil && libraryError.MatchString(err.Error()) {
				t.Errorf("%s --%s %s: got %v, want an error with an example", command, name, text, err)
			}
		}
	}
	page, work := newCommandPage(t), &cobra.Command{Use: "work"}
	set := new(flag.FlagSet)
	new(server.WorkConfig).Register(set)
	work.Flags().AddGoFlagSet(set)
	for all := []*cobra.Command{page.Root, work}; len(all) > 0; all = append(all[1:], all[0].Commands()...) {
		all[0].LocalFlags().VisitAll(func(f *pflag.Flag) {
			if placeholder, _ := pflag.UnquoteUsage(f); f.Annotations[cobra.FlagSetByCobraAnnotation] == nil && f.Name != "no-descriptions" {
				check(all[0].CommandPath(), f.Name, sortOf(f.Name, f.Value.Type(), placeholder), f.Value.Set)
			}
		})
	}
	for _, c := range listedCommand.FindAllStringSubmatch(page.karHelp(), -1) {
		for _, f := range parseFlags(page.karHelp(c[1], "-help")) {
			if f.argument == "" {
				continue
			}
			check("kar "+c[1], f.name, sortOf(f.name, strings.Replace(f.argument, "time", "duration", 1), f.argument), func(text string) error {
				if line, _, _ := strings.Cut(page.karHelp(c[1], "-"+f.name, text, "-help"), "\n"); !strings.HasPrefix(line, "Usage:") {
					return errors.New(line)
				}
				return nil
			})
		}
	}
	for sort := range spellings {
		if counts[sort] < 3 {
			t.Errorf("found %d flags with a %s, want at least 3", counts[sort], sort)
		}
	}
}

// sortOf returns the sort of a flag's values.
func sortOf(name, typeName, placeholder string) string {
	switch {
	case typeName == "duration" || placeholder == "duration":
		return "duration"
	case placeholder == "time" || slices.Contains([]string{"since", "until", "at"}, name):
		return "time"
	case placeholder == "size" || placeholder == "bytes" || strings.HasSuffix(name, "-bytes"):
		return "size"
	case name == "log-level":
		return "log level"
	}
	return typeName
}
