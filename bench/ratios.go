package bench

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// compared has the figures that --against compares where both versions report them. A name with a
// dot is a field of an object. The last figure measures the disk, so it shows the noise of the run.
var compared = []string{
	"cpu_us_per_op", "ops_per_second", "p50_us", "p99_us",
	"allocs_per_op", "records_per_op", "syncs_per_op", "log_bytes_per_op", "file_bytes_per_op",
	"share_of_embedded", "restart_ms", "recovery_ms", "pause_p50_ms", "pause_max_ms", "schedules.start_ms",
	"bytes_per_workflow", "resident_mib_max", "large.reading_mb", "data_bytes", "fdatasync_p50_us",
}

// figures is a line of JSON from any version and workload.
type figures map[string]any

// number returns a figure, and reports whether the line has it.
func (f figures) number(name string) (float64, bool) {
	if object, field, nested := strings.Cut(name, "."); nested {
		inner, _ := f[object].(map[string]any)
		return figures(inner).number(field)
	}
	n, ok := f[name].(float64)
	if !ok && name == "records_per_op" { // 2a95a3a reports only its factors
		syncs, _ := f.number("syncs_per_second")
		rate, _ := f.number("ops_per_second")
		records, ok := f.number("frame_mean")
		return round(records*syncs/rate, 3), ok
	}
	return n, ok
}

// label returns the words that tell the lines of one workload apart.
func (f figures) label() string {
	var words []string
	for _, name := range []string{"phase", "case", "versus"} {
		if word, ok := f[name].(string); ok {
			words = append(words, word)
		}
	}
	return strings.Join(words, ", ")
}

// comparison is a line of the output of --against. Programs read its JSON names.
type comparison struct {
	Workload    string           `json:"workload"`
	Case        string           `json:"case,omitempty"` // for a workload with several lines
	Concurrency int              `json:"concurrency"`
	Against     string           `json:"against"`
	Pairs       int              `json:"pairs"`
	Figures     map[string]ratio `json:"figures"`
}

// ratio compares one figure of two versions.
type ratio struct {
	This  float64 `json:"this"` // the median
	Other float64 `json:"other"`
	// The median, the lowest and the highest of this/other in each pair; nil if other was 0 in a pair.
	Median *float64 `json:"ratio,omitempty"`
	Min    *float64 `json:"ratio_min,omitempty"`
	Max    *float64 `json:"ratio_max,omitempty"`
}

// compareRuns compares the lines of two versions. Both arguments have the lines of each pair.
func compareRuns(this, other [][]figures) (list []*comparison, err error) {
	for _, lines := range slices.Concat(this, other) {
		if !slices.EqualFunc(lines, this[0], func(a, b figures) bool { return a.label() == b.label() }) {
			return nil, errors.New("the versions print different lines for this workload: run each without --against")
		}
	}
	for line, first := range this[0] {
		c := &comparison{Case: first.label(), Pairs: len(this), Figures: map[string]ratio{}}
		for _, name := range compared {
			ours, theirs := column(this, line, name), column(other, line, name)
			if ours != nil && theirs != nil && slices.Max(ours)+slices.Max(theirs) > 0 {
				c.Figures[name] = newRatio(ours, theirs)
			}
		}
		list = append(list, c)
	}
	return list, nil
}

// column returns one figure of each run, or nil if a run lacks it.
func column(runs [][]figures, line int, name string) (values []float64) {
	for _, lines := range runs {
		value, ok := lines[line].number(name)
		if !ok {
			return nil
		}
		values = append(values, value)
	}
	return values
}

func newRatio(this, other []float64) ratio {
	r := ratio{This: round(medianOf(this), 3), Other: round(medianOf(other), 3)}
	if slices.Contains(other, 0) {
		return r
	}
	ratios := make([]float64, len(this))
	for pair := range ratios {
		ratios[pair] = this[pair] / other[pair]
	}
	median := round(medianOf(ratios), 3)
	lowest := round(slices.Min(ratios), 3)
	highest := round(slices.Max(ratios), 3)
	r.Median, r.Min, r.Max = &median, &lowest, &highest
	return r
}

func medianOf(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// print prints the comparison for people.
func (c *comparison) print(to io.Writer) error {
	name := c.Workload
	if c.Case != "" {
		name += " (" + c.Case + ")"
	}
	table := tabwriter.NewWriter(to, 10, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "%s, %d callers, %d pairs with %s\n", name, c.Concurrency, c.Pairs, c.Against)
	fmt.Fprintf(table, "%-20s\tthis\tother\tratio\tlowest\thighest\t\n", "")
	for _, name := range compared {
		r, ok := c.Figures[name]
		if !ok {
			continue
		}
		ratios := "-\t-\t-"
		if r.Median != nil {
			ratios = fmt.Sprintf("%.2f\t%.2f\t%.2f", *r.Median, *r.Min, *r.Max)
		}
		fmt.Fprintf(table, "%-20s\t%s\t%s\t%s\t\n", name, fewDigits(r.This), fewDigits(r.Other), ratios)
	}
	fmt.Fprintln(table)
	return table.Flush()
}

// fewDigits formats a figure with four digits, or as a whole number.
func fewDigits(v float64) string {
	if v >= 1000 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.4g", v)
}
