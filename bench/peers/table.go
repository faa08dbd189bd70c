//go:build linux

package main

// This file has the comparison that --table runs: a key-value table on three processes, with package object and
// with hashicorp/raft. Both are libraries, so the callers run in the leader's process.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
)

const (
	tableNodes = 3
	// A value holds its version, and fits in a command of Holdfast's default size.
	valueBytesMin = 8
	valueBytesMax = 60_000
	stateMBMax    = 1000      // three nodes then need several GB
	tableKeysMax  = 2_000_000 // a fill of so many takes up to a minute
	fillCallers   = 256
	tableDuration = 2 * time.Second // the default of --duration
	// With busyCallers or more, each system overwrites its table at least overwrites times. A shorter
	// measurement could fall between two of its snapshots.
	busyCallers = 64
	overwrites  = 3
	// tableTurnMax bounds a turn apart from its --duration. A usual one takes under half a minute.
	tableTurnMax = 10 * time.Minute
)

// tableSystems are those of --table. The first is Holdfast.
var tableSystems = []*system{&holdfastObject, &hashicorpWAL, &hashicorpBolt, &hashicorpBare}

// tableSize is the size of a table, and of each of its values.
type tableSize struct {
	StateMB    int `json:"state_mb"`
	ValueBytes int `json:"value_bytes"`
}

func (o options) tableSizes() (sizes []tableSize) {
	for _, state := range o.states {
		for _, value := range o.values {
			sizes = append(sizes, tableSize{state, value})
		}
	}
	return sizes
}

func (z tableSize) keys() int { return z.StateMB * 1e6 / z.ValueBytes }

// check returns an error unless the size is in range, and each caller gets a key of its own.
func (z tableSize) check(callers int) error {
	switch {
	case z.StateMB < 1 || z.StateMB > stateMBMax:
		return fmt.Errorf("--state is %d: want 1 to %d", z.StateMB, stateMBMax)
	case z.ValueBytes < valueBytesMin || z.ValueBytes > valueBytesMax:
		return fmt.Errorf("--value is %d: want %d to %d", z.ValueBytes, valueBytesMin, valueBytesMax)
	case z.keys() < callers || z.keys() > tableKeysMax:
		return fmt.Errorf("--state %d and --value %d make %d keys: want one for each of %d callers, and at most %d",
			z.StateMB, z.ValueBytes, z.keys(), callers, tableKeysMax)
	}
	return nil
}

func (z tableSize) load(callers int, duration time.Duration) Load {
	return Load{Keys: z.keys(), ValueBytes: z.ValueBytes, Callers: callers, Duration: duration}
}

// tableRow has the rounds of one system at one size and load.
type tableRow struct {
	System string `json:"system"`
	tableSize
	Callers int           `json:"callers"`
	Samples []tableSample `json:"rounds"`
}

type tableSample struct {
	LoadResult
	CPU        float64 `json:"cpu_us_per_op"`
	PeakMemory float64 `json:"peak_memory_mib"` // of the largest process, since its start
	LiveHeap   float64 `json:"live_heap_mib"`   // of the largest process, after the measurement
}

type tableReport struct {
	Machine  string            `json:"machine"`
	Versions map[string]string `json:"versions"`
	Rows     []*tableRow       `json:"rows"`
}

// runTables gives each system its turns, and prints the report. The first failure ends it.
func runTables(ctx context.Context, o options, installed map[string]installation, data string) error {
	r := &tableReport{Machine: newReport(o).Machine, Versions: map[string]string{}}
	order := slices.Clone(o.systems)
	for round := 1; round <= o.rounds; round++ {
		for _, size := range o.tableSizes() {
			for _, name := range order {
				progress("round %d of %d: %s with %d keys of %d bytes", round, o.rounds, name, size.keys(), size.ValueBytes)
				r.Versions[name] = installed[name].Version
				s := &site{system: find(name), directory: filepath.Join(data, name)}
				if err := s.tableTurn(ctx, o, size, r); ctx.Err() != nil {
					return context.Cause(ctx)
				} else if err != nil {
					return fmt.Errorf("%s FAILED: %w", name, err)
				}
			}
		}
		slices.Reverse(order) // so that a drift of the machine favours no system
	}
	return r.print(os.Stdout, o)
}

// tableTurn starts a group on new data, fills its table, and measures it with each number of callers.
func (s *site) tableTurn(ctx context.Context, o options, size tableSize, r *tableReport) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%w%s", err, s.lastOutput())
		}
		err = errors.Join(err, s.remove())
	}()
	ctx, cancel := context.WithTimeout(ctx, tableTurnMax+2*o.duration*time.Duration(len(o.callers)))
	defer cancel()

	nodes, err := s.startTable(ctx)
	if err != nil {
		return err
	}
	leader, err := s.findLeader(ctx, nodes)
	if err != nil {
		return err
	}
	fill := size.load(min(fillCallers, size.keys()), 0)
	fill.Overwrites = 1
	if err := callNode(ctx, leader, "Load", fill, new(LoadResult)); err != nil {
		return fmt.Errorf("fill the table: %w", err)
	}

	for _, callers := range o.callers {
		load := size.load(callers, o.duration)
		if callers >= busyCallers {
			load.Overwrites = overwrites
		}
		sample, err := s.measureTable(ctx, nodes, leader, load)
		if err != nil {
			return fmt.Errorf("%d callers: %w", callers, err)
		}
		row := r.row(s.system.name, size, callers)
		row.Samples = append(row.Samples, sample)
	}
	return nil
}

// startTable starts the nodes. The first addresses are for their peers, and the next ones for this process.
func (s *site) startTable(ctx context.Context) (nodes []*rpc.Client, err error) {
	if err := s.create(); err != nil {
		return nil, err
	}
	for i := range tableNodes {
		own := []string{strconv.Itoa(i), filepath.Join(s.directory, strconv.Itoa(i)), s.addresses[tableNodes+i]}
		if err := s.startSelf(append(own, s.addresses[:tableNodes]...)...); err != nil {
			return nil, err
		}
	}
	for i := range tableNodes {
		err := s.await(ctx, func() error {
			node, err := rpc.Dial("tcp", s.addresses[tableNodes+i])
			if err == nil {
				nodes = append(nodes, node) // it ends with its process
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

func callNode(ctx context.Context, node *rpc.Client, method string, argument, result any) error {
	select {
	case call := <-node.Go("TableNode."+method, argument, result, nil).Done:
		return call.Error
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *site) findLeader(ctx context.Context, nodes []*rpc.Client) (leader *rpc.Client, err error) {
	err = s.await(ctx, func() error {
		for _, leader = range nodes {
			leads := new(bool)
			if err := callNode(ctx, leader, "Leads", true, leads); err != nil || *leads {
				return err
			}
		}
		return errors.New("no node leads")
	})
	return leader, err
}

func (s *site) measureTable(ctx context.Context, nodes []*rpc.Client, leader *rpc.Client, load Load) (tableSample, error) {
	warming := Load{Keys: load.Keys, ValueBytes: load.ValueBytes, Callers: load.Callers, Duration: max(warmUp, load.Duration/5)}
	if err := callNode(ctx, leader, "Load", warming, new(LoadResult)); err != nil {
		return tableSample{}, err
	}

	cpu := func() time.Duration { return cpuTime(family()[1:]) }
	before := settle(cpu)
	result := new(LoadResult)
	if err := callNode(ctx, leader, "Load", load, result); err != nil {
		return tableSample{}, err
	}
	sample := tableSample{LoadResult: *result, CPU: (settle(cpu) - before).Seconds() * 1e6 / float64(result.Operations)}

	for i, node := range nodes {
		if err := callNode(ctx, node, "Check", result.Digest, new(bool)); err != nil {
			return tableSample{}, fmt.Errorf("node %d: %w", i+1, err)
		}
		peak, err := peakBytes(s.processes[i].Pid())
		if err != nil {
			return tableSample{}, err
		}
		sample.PeakMemory = max(sample.PeakMemory, float64(peak)/(1<<20))

		heap := new(uint64)
		if err := callNode(ctx, node, "LiveHeap", true, heap); err != nil {
			return tableSample{}, fmt.Errorf("node %d: %w", i+1, err)
		}
		sample.LiveHeap = max(sample.LiveHeap, float64(*heap)/(1<<20))
	}
	return sample, nil
}

// peakBytes returns the largest resident size that a process has had.
func peakBytes(id int) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", id))
	_, rest, _ := strings.Cut(string(text), "\nVmHWM:")
	var kibibytes int64
	if err == nil {
		_, err = fmt.Sscan(rest, &kibibytes)
	}
	if err != nil {
		return 0, fmt.Errorf("read the peak memory of a process: %w", err)
	}
	return kibibytes << 10, nil
}

func (r *tableReport) row(system string, size tableSize, callers int) *tableRow {
	for _, w := range r.Rows {
		if w.System == system && w.tableSize == size && w.Callers == callers {
			return w
		}
	}
	r.Rows = append(r.Rows, &tableRow{System: system, tableSize: size, Callers: callers})
	return r.Rows[len(r.Rows)-1]
}

func (w *tableRow) of(figure func(tableSample) float64) *spread {
	var values []float64
	for _, s := range w.Samples {
		values = append(values, figure(s))
	}
	return spreadOf(values)
}

// ratio compares the rate of a row of Holdfast with that of the better peer with snapshots in each round. It is nil for other rows.
func (r *tableReport) ratio(w *tableRow) *spread {
	var ratios []float64
	for round, own := range w.Samples {
		best := 0.0
		for _, peer := range r.Rows {
			if find(peer.System).peer && peer.tableSize == w.tableSize && peer.Callers == w.Callers {
				best = max(best, peer.Samples[round].Rate)
			}
		}
		if w.System != holdfastObject.name || best == 0 {
			return nil
		}
		ratios = append(ratios, own.Rate/best)
	}
	return spreadOf(ratios)
}

func (r *tableReport) print(out io.Writer, o options) error {
	slices.SortStableFunc(r.Rows, func(a, b *tableRow) int {
		return slices.Compare([]int{a.StateMB, a.ValueBytes, a.Callers}, []int{b.StateMB, b.ValueBytes, b.Callers})
	})
	if o.json {
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		return encoder.Encode(r)
	}

	var text strings.Builder
	fmt.Fprintf(&text, "%s. Median (lowest-highest) of %d rounds of at least %v.\n", r.Machine, o.rounds, o.duration)
	fmt.Fprintln(&text, "CPU is that of all three processes, and memory that of the largest: its live heap afterwards, and its peak resident size.")
	fmt.Fprintln(&text, "The ratio is Holdfast's rate over that of the better peer with snapshots.")
	for _, name := range o.systems {
		fmt.Fprintf(&text, "  %-17s%s\n", name, strings.TrimPrefix(r.Versions[name]+"; "+find(name).note, "; "))
	}

	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nstate MB\tvalue B\tcallers\tsystem\tputs/s\tp50 ms\tp99 ms\tlongest ms\tCPU µs/put\theap MiB\tpeak MiB\telections\tratio")
	for _, w := range r.Rows {
		fmt.Fprintf(table, "%d\t%d\t%d\t%s\t%s", w.StateMB, w.ValueBytes, w.Callers, w.System, w.of(func(s tableSample) float64 { return s.Rate }))
		for _, figure := range []func(tableSample) float64{
			func(s tableSample) float64 { return s.P50 },
			func(s tableSample) float64 { return s.P99 },
			func(s tableSample) float64 { return s.Longest },
			func(s tableSample) float64 { return s.CPU },
			func(s tableSample) float64 { return s.LiveHeap },
			func(s tableSample) float64 { return s.PeakMemory },
		} {
			fmt.Fprintf(table, "\t%s", number(w.of(figure).Median))
		}
		var elections uint64
		for _, s := range w.Samples {
			elections += s.Terms
		}
		fmt.Fprintf(table, "\t%d\t%s\n", elections, r.ratio(w).judged())
	}
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := io.WriteString(out, text.String())
	return err
}
