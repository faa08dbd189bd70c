package check

import (
	"fmt"
	"strings"
)

// Problems returns the number of findings that are no warnings.
func (c *Check) Problems() int { return c.problems }

// Summary returns a line for each cause and each edition, and the totals.
func (c *Check) Summary() string {
	var b strings.Builder
	for _, same := range c.causes {
		if same.first.Warning {
			b.WriteString("warning: ")
		}
		switch {
		case same.count == 1:
		case same.first.Feed != "":
			fmt.Fprintf(&b, "%d keys, such as ", same.count)
		case same.first.Ended:
			fmt.Fprintf(&b, "%d ended runs, such as ", same.count)
		default:
			fmt.Fprintf(&b, "%s, such as ", withNoun(same.count, same.first.Of))
		}
		fmt.Fprintf(&b, "%s: %s\n", same.example, same.first.Problem)
	}
	if len(c.causes) == causesMax {
		b.WriteString("further causes are left out: --json lists all\n")
	}

	b.WriteString(c.editionLines())
	if c.entries > 0 {
		b.WriteString(withNoun(c.entries, "feed entry") + ", ")
	}
	if c.endedRuns > 0 {
		b.WriteString(withNoun(c.endedRuns, "ended run") + ", ")
	}
	fmt.Fprintf(&b, "%s, %s and %s checked, %s", withNoun(c.states, "state"), withNoun(c.inputs, "waiting input"), withNoun(c.runs, "run"), withNoun(c.problems, "problem"))
	if c.warnings > 0 {
		b.WriteString(", " + withNoun(c.warnings, "warning"))
	}
	return b.String() + "\n"
}

// withNoun returns a number with its noun.
func withNoun(count int, noun string) string {
	switch {
	case count == 1:
	case strings.HasSuffix(noun, "y"):
		noun = strings.TrimSuffix(noun, "y") + "ies"
	default:
		noun += "s"
	}
	return fmt.Sprint(count, " ", noun)
}
