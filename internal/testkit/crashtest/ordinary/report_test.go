//go:build integration

package ordinary

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// findingsShown bounds the findings of one kind in the test's output. The file in -logs has them all.
const findingsShown = 8

// judge fails the test for each kind of harm that a day has done.
func judge(t *testing.T, day *tally.Tally) {
	for _, harm := range tally.Harms {
		if found := day.Findings(harm); len(found) > 0 {
			t.Errorf("got %d %s, want none:\n%s", len(found), harm, strings.Join(found[:min(len(found), findingsShown)], "\n"))
		}
	}
}

// countTable has a column for each build.
func countTable(days []*site) string {
	var text strings.Builder
	row := func(name string, cell func(*site) any) {
		for _, day := range days {
			fmt.Fprintf(&text, "%6v  ", cell(day))
		}
		fmt.Fprintln(&text, name)
	}
	row("", func(day *site) any { return day.build.name })
	for _, harm := range tally.Harms {
		row(string(harm), func(day *site) any { return len(day.tally.Findings(harm)) })
	}
	warnings := map[string]int{}
	for _, day := range days {
		maps.Copy(warnings, day.tally.Warnings())
	}
	for _, message := range slices.Sorted(maps.Keys(warnings)) {
		row("warning: "+message, func(day *site) any { return day.tally.Warnings()[message] })
	}
	return text.String()
}

// timeTable has a row for each measured thing and build.
func timeTable(days []*site) string {
	rows := map[string]string{}
	for _, day := range days {
		for name, samples := range day.tally.Samples() {
			count := len(samples)
			longest := samples[count-1]
			rows[name] += fmt.Sprintf("%s\t%s\t%d\t%.3f\t%.3f\t%.3f\t%s\n", name, day.build.name, count,
				samples[count/2].Took.Seconds(), samples[count*99/100].Took.Seconds(), longest.Took.Seconds(),
				day.tally.During(longest.Began, longest.Began.Add(longest.Took)))
		}
	}
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "seconds\tbuild\tcount\tmedian\tp99\tlongest\tthe longest was")
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprint(table, rows[name])
	}
	table.Flush()
	return text.String()
}
