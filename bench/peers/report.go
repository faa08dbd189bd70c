//go:build linux

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// report is the result of a run, and the form of --json.
type report struct {
	Machine  string            `json:"machine"`
	Rounds   int               `json:"rounds"`
	History  int               `json:"history"`
	Seconds  float64           `json:"seconds_per_measurement"`
	Versions map[string]string `json:"versions"`
	Notes    map[string]string `json:"notes"`
	Rows     []*row            `json:"rows"`
	Pairs    []pairing         `json:"pairs"`
	Failures map[string]string `json:"failures"`
}

type row struct {
	System   string   `json:"system"`
	Workload string   `json:"workload"`
	Callers  int      `json:"callers"`
	Samples  []sample `json:"rounds"`
	// Ratio is the speed of Holdfast divided by that of this system. Below 1, Holdfast loses.
	Ratio *spread `json:"holdfast_ratio,omitempty"`
}

// spread summarizes the rounds.
type spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

func spreadOf(values []float64) *spread {
	slices.Sort(values)
	n := len(values)
	return &spread{(values[(n-1)/2] + values[n/2]) / 2, values[0], values[n-1]}
}

func (s *spread) String() string {
	if s.Min == s.Max {
		return number(s.Median)
	}
	return fmt.Sprintf("%s (%s-%s)", number(s.Median), number(s.Min), number(s.Max))
}

// number returns three significant digits, or all before the point.
func number(x float64) string {
	if x <= 0 {
		return "0"
	}
	return strconv.FormatFloat(x, 'f', max(0, 2-int(math.Floor(math.Log10(x)))), 64)
}

func newReport(o options) *report {
	r := &report{
		Machine: fmt.Sprintf("%d processors, %s/%s, %s", runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version()),
		Rounds:  o.rounds, History: o.history, Seconds: o.duration.Seconds(),
		Versions: map[string]string{}, Notes: map[string]string{}, Failures: map[string]string{},
	}
	for _, name := range o.systems {
		r.Notes[name] = find(name).note
	}
	return r
}

func (r *report) row(system, workload string, callers int) *row {
	for _, w := range r.Rows {
		if w.System == system && w.Workload == workload && w.Callers == callers {
			return w
		}
	}
	return nil
}

func (r *report) add(system, workload string, callers int, s sample) {
	w := r.row(system, workload, callers)
	if w == nil {
		w = &row{System: system, Workload: workload, Callers: callers}
		r.Rows = append(r.Rows, w)
	}
	w.Samples = append(w.Samples, s)
	switch workload {
	case "kill":
		progress("  %-15s at %4d: %8s ms", workload, callers, number(s.Restart))
	case "rush":
		progress("  rush: %v", s.Rush)
	default:
		progress("  %-15s at %4d: %8s a second", workload, callers, number(s.Rate))
	}
}

// latestRate returns 0 if the work has not been measured.
func (r *report) latestRate(system, workload string, callers int) float64 {
	if w := r.row(system, workload, callers); w != nil {
		return w.Samples[len(w.Samples)-1].Rate
	}
	return 0
}

// fail drops the figures of a system.
func (r *report) fail(system string, err error) {
	progress("FAILED: %s: %v", system, err)
	r.Failures[system] = err.Error()
	r.Rows = slices.DeleteFunc(r.Rows, func(w *row) bool { return w.System == system })
}

// baseline returns the name of the Holdfast with which a system is compared.
func (s *system) baseline() string {
	switch {
	case s.node:
		return holdfastNode.name
	case s.remote:
		return holdfastRemote.name
	case s.distant:
		return holdfastDistant.name
	case s.cluster && s.name != holdfastCluster.name:
		return holdfastCluster.name
	}
	return holdfastDial.name
}

// compare sets the ratios.
func (r *report) compare() {
	for _, w := range r.Rows {
		w.Ratio = r.ratio(find(w.System).baseline(), w)
	}
}

// ratio returns the speed of a system as a multiple of a row's, from the pairs of samples of the same round, or nil.
func (r *report) ratio(system string, w *row) *spread {
	ours := r.row(system, w.Workload, w.Callers)
	if ours == nil || ours == w || w.Workload == "rush" {
		return nil
	}
	var ratios []float64
	for i, theirs := range w.Samples {
		if w.Workload == "kill" {
			ratios = append(ratios, theirs.Restart/ours.Samples[i].Restart)
		} else {
			ratios = append(ratios, ours.Samples[i].Rate/theirs.Rate)
		}
	}
	return spreadOf(ratios)
}

// judged returns a ratio with its verdict, or a dash for nil.
func (s *spread) judged() string {
	if s == nil {
		return "-"
	}
	return s.String() + s.verdict()
}

// verdict marks a ratio that is no win in every round.
func (s *spread) verdict() string {
	switch {
	case s.Max < 1:
		return " LOSS"
	case s.Min <= 1:
		return " even"
	}
	return ""
}

// print writes the report, and returns an error if a system has failed.
func (r *report) print(out io.Writer, o options) error {
	r.compare()
	slices.SortStableFunc(r.Rows, func(a, b *row) int {
		return cmp.Or(slices.Index(workloads, a.Workload)-slices.Index(workloads, b.Workload), a.Callers-b.Callers)
	})
	r.Pairs = r.pairings()
	var text strings.Builder
	if o.json {
		encoder := json.NewEncoder(&text)
		encoder.SetIndent("", "  ")
		if err := encoder.Encode(r); err != nil {
			return err
		}
	} else {
		r.header(&text, o)
		r.table(&text)
		r.nodeTable(&text)
		r.postgresTable(&text)
		r.rushTable(&text)
		r.headlines(&text, o, "", "")
		r.headlines(&text, o, "-http", " over HTTP")
		r.pairTable(&text)
	}
	if _, err := io.WriteString(out, text.String()); err != nil || len(r.Failures) == 0 {
		return err
	}
	return fmt.Errorf("FAILED, and missing from the report: %s", strings.Join(slices.Sorted(maps.Keys(r.Failures)), ", "))
}

func (r *report) header(out *strings.Builder, o options) {
	fmt.Fprintf(out, "%s. Median (lowest-highest) of %d rounds of %v, each after %d finished runs.\n", r.Machine, r.Rounds, o.duration, r.History)
	fmt.Fprintln(out, "CPU and memory are those of all processes, with the callers. A ratio above 1 means that Holdfast is faster.")
	for _, name := range o.systems {
		about := strings.TrimPrefix(r.Versions[name]+"; "+r.Notes[name], "; ")
		if failure := r.Failures[name]; failure != "" {
			about = "FAILED: " + failure
		}
		fmt.Fprintf(out, "  %-23s%s\n", name, about)
	}
}

func (r *report) table(out *strings.Builder) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, w := range r.Rows {
		if w.Workload == "rush" {
			continue
		}
		median := func(figure func(sample) float64) string { return number(w.of(figure).Median) }
		columns, figures := "ms to an answer", w.of(func(s sample) float64 { return s.Restart }).String()
		if w.Workload != "kill" {
			columns = "per second\tp50 ms\tp99 ms\tCPU µs/op\tMiB"
			figures = strings.Join([]string{
				w.of(func(s sample) float64 { return s.Rate }).String(),
				median(func(s sample) float64 { return s.P50 }), median(func(s sample) float64 { return s.P99 }),
				median(func(s sample) float64 { return s.CPU }), median(func(s sample) float64 { return s.Memory }),
			}, "\t")
		}
		if i == 0 || w.Workload != r.Rows[i-1].Workload {
			fmt.Fprintf(table, "\n%s\tcallers\t%s\tratio\n", strings.ToUpper(w.Workload), columns)
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\n", w.System, w.Callers, figures, w.Ratio.judged())
	}
	_ = table.Flush() // a Builder has no errors
}

// of summarizes a figure of the rounds.
func (w *row) of(figure func(sample) float64) *spread {
	var values []float64
	for _, s := range w.Samples {
		values = append(values, figure(s))
	}
	return spreadOf(values)
}

// nodeTable compares the two servers of the Node service.
func (r *report) nodeTable(out *strings.Builder) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	title := "\nThe same Node service, Holdfast / Restate. CPU is that of the server alone: below 1, Holdfast needs less.\n" +
		"WORK\tcallers\tper second\tratio\tCPU µs/op\tratio\tHoldfast's writes/op\n"
	for _, theirs := range r.Rows {
		if theirs.System != restateNode.name || theirs.Ratio == nil || theirs.Workload == "kill" {
			continue
		}
		ours := r.row(holdfastNode.name, theirs.Workload, theirs.Callers)
		both := func(figure func(sample) float64) string {
			return number(ours.of(figure).Median) + " / " + number(theirs.of(figure).Median)
		}
		var ratios []float64
		for i, s := range theirs.Samples {
			ratios = append(ratios, ours.Samples[i].ServerCPU/s.ServerCPU)
		}
		fmt.Fprintf(table, "%s%s\t%d\t%s\t%v%s\t%s\t%v\t%s\n", title, ours.Workload, ours.Callers,
			both(func(s sample) float64 { return s.Rate }), theirs.Ratio, theirs.Ratio.verdict(),
			both(func(s sample) float64 { return s.ServerCPU }), spreadOf(ratios),
			number(ours.of(func(s sample) float64 { return s.ServerWrites }).Median))
		title = ""
	}
	_ = table.Flush() // a Builder has no errors
}

// postgresTable compares the cluster with all systems on an equal database.
func (r *report) postgresTable(out *strings.Builder) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	title := "\nOn PostgreSQL. A ratio above 1 means that holdfast-cluster is faster.\n" +
		"WORK\tcallers\tsystem\tper second\tp99 ms\tCPU µs/op\tWAL bytes/op\tratio\n"
	for _, w := range r.Rows {
		if w.Samples[0].WAL == nil || find(w.System).distant {
			continue
		}
		median := func(figure func(sample) float64) string { return number(w.of(figure).Median) }
		fmt.Fprintf(table, "%s%s\t%d\t%s\t%s\t%s\t%s\t%.0f\t%s\n", title, w.Workload, w.Callers, w.System,
			median(func(s sample) float64 { return s.Rate }), median(func(s sample) float64 { return s.P99 }),
			median(func(s sample) float64 { return s.CPU }), w.of(func(s sample) float64 { return *s.WAL }).Median,
			r.ratio(holdfastCluster.name, w).judged())
		title = ""
	}
	_ = table.Flush() // a Builder has no errors
}

// headlines compares each peer with the system whose name is that of its baseline and a suffix.
func (r *report) headlines(out *strings.Builder, o options, suffix, protocol string) {
	for _, callers := range o.callers {
		title := fmt.Sprintf("\nHoldfast's speed%s as a multiple of each peer's, callers = %d:\n", protocol, callers)
		for _, name := range o.systems {
			var ratios []string
			for _, w := range r.Rows {
				if w.System != name || w.Callers != callers || !find(name).peer {
					continue
				}
				if ratio := r.ratio(find(name).baseline()+suffix, w); ratio != nil {
					ratios = append(ratios, w.Workload+" "+number(ratio.Median)+ratio.verdict())
				}
			}
			if r.Failures[name] != "" && suffix == "" {
				ratios = []string{"FAILED"}
			}
			if len(ratios) > 0 {
				fmt.Fprintf(out, "%s  %-23s%s\n", title, name, strings.Join(ratios, ", "))
				title = ""
			}
		}
	}
}
