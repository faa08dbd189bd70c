package bench

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
)

// Defaults and limits of Options.
const (
	keysDefault     = 10_000
	keysDefaultMany = 1_000_000 // of the workload entities
	durationDefault = 5 * time.Second

	keysMax        = 100_000_000
	operationsMax  = 100_000_000 // hours under valgrind
	concurrencyMax = 65_536
	durationMax    = time.Hour
	memoryMin      = 1 << 20 // as for a server
)

// Options has the options of the command bench.
type Options struct {
	Workload    string        // list of names; "all" has all except order-mixed, order-history, order-expiry, sleep, entities, large, finished, schedules, request, reads, and those of overload, views, feeds, streams, queues, Kafka, KAR, Cloudstate and clusters
	Concurrency string        // list of numbers of callers; empty: the default of the workload
	Keys        int           // number of entities; 0: the default of the workload
	Duration    time.Duration // of each line, without warm-up and comparisons
	History     int           // finished runs that each server gets before the measurement
	Rate        int           // requests a second of order-mixed; 0: 1,000
	Data        string        // directory for the log; empty: the working directory
	Cluster     string        // URL of a PostgreSQL database for the log instead
	Replicas    int           // in this process, for the log instead; 0: none
	Nodes       int           // of the cluster, all in this process; 0: 1
	Groups      int           // log groups of the cluster; 0: the default of servers
	Kafka       string        // HOST:PORT of a broker, for the workloads of sources and sinks
	Outbox      string        // URL of a PostgreSQL database, for the workload outbox
	CPUProfile  string        // file for a CPU profile of the work
	KARApp      string        // command of an application for kar-actor, kar-service and kar-tell; empty: one in Go
	Allocations string        // file for a profile of the allocations
	Memory      int64         // of each server for state, in bytes; 0: the default
	Keep        string        // directory that the workloads large and reads fill once, and do not remove
	Only        string        // regular expression for the names of the reads that the workload reads measures; empty: all
	Against     string        // another binary of holdfast to compare with; empty: none
	Pairs       int           // of measurements with Against; 0: 6
	JSON        bool          // print lines of JSON instead of a table

	Files           bool  // also measure a cluster with its files in a bucket, which the run starts
	FilesUnverified bool  // compare with a bucket whose uploads are not read back
	FilesCacheBytes int64 // of each node, for copies of such files; 0: the default of servers

	ServerCPUs string // processors for the servers of rush*, bulk-* and beside-*, as a list for taskset; empty: those of the callers

	Instructions bool // count instructions with valgrind instead of measuring time
	Operations   int  // in such a count; 0: the default of the workload

	workloads []*workload
	callers   []int
}

// Register defines the flags, except for that of JSON, which all commands of holdfast have.
func (o *Options) Register(set *flag.FlagSet) {
	set.Var(spelling.NewFolded(&o.Workload, "update"), "workload", "`LIST` of "+strings.Join(workloadNames(), ", ")+"; all has all except order-mixed, order-history, order-expiry, sleep, entities, large, finished, schedules, request, reads, and those of overload, views, feeds, streams, queues, Kafka, KAR, Cloudstate and clusters")
	set.StringVar(&o.Concurrency, "concurrency", "", fmt.Sprintf("`LIST` of numbers of callers (default 1,64,256; for fanout and pingpong 1,%d; for order-history, order-expiry, sleep, entities, feed-post, backlog and saturated 64; for cloudstate, feed, request and queued1 1,64; for order-mixed, large, finished, view, wal-* and the sends beside source 256; for view-page 1; for stream 300; for rush*, bulk-* and beside-* 32)", fanOutMany))
	set.IntVar(&o.Keys, "keys", 0, fmt.Sprintf("`number` of entities (default %d, for the workloads entities, large and schedules %d, for order-* %d, but for order-large %d and for order-mixed %d); for reads that of runs too (default 100000, then 1000000); for sleep the number of workflows (default %d); for finished and view-page that of runs (default %d), and for order-history too (default %d); for backlog the keys, with %d tickets each (default %d); source-memory has backlogs of %d and %d records for each entity; for rush-* the keys, and for bulk-*, beside-batch and beside-fanout the runs or attempts",
		keysDefault, keysDefaultMany, ordersDefault, ordersDefaultLarge, keysDefaultMixed, sleepers, keysDefaultMany, historyDefault, ticketsPerKey, deepKeys, backlogPerKey, backlogPerKey*backlogFactor))
	set.DurationVar(&o.Duration, "duration", durationDefault, "`time` of each measurement; a rush takes three times as long, and beside-batch and beside-step 1.6 times; order-expiry makes ten, and keeps its runs for one")
	set.IntVar(&o.History, "history", 0, "for the workloads of all: first give each server this `number` of finished runs of order-workflow5")
	set.IntVar(&o.Rate, "rate", 0, fmt.Sprintf("`number` of requests a second, for order-mixed (default %d)", rateDefault))
	set.StringVar(&o.Data, "data", "", "`directory` on the disk to measure, for temporary data (default the working directory)")
	set.Func("memory", "`size` of each server's memory for state, such as 64MiB (default that of serve; for large 256MiB, for finished 128MiB, for order-mixed 64MiB, for wal-wide 32MiB, for other wal-* 8MiB)", spelling.SetSize(&o.Memory))
	set.StringVar(&o.Keep, "keep", "", "`directory` for the data of large or reads, which stays: the next run only repeats the measurements")
	set.StringVar(&o.Only, "only", "", "for the workload reads: measure only those that match this regular `expression`")
	set.StringVar(&o.Cluster, "cluster", "", "`URL` of a PostgreSQL database: measure a cluster, in a temporary schema")
	set.IntVar(&o.Replicas, "replicas", 0, "measure this `number` of replicas, 3 or 5, on one disk and, except for rush*, bulk-* and beside-*, in this process; callers use the leader")
	set.IntVar(&o.Nodes, "nodes", 0, "`number` of nodes of the cluster, in this process except for rush*, bulk-* and beside-*; callers use the first (default 1)")
	set.StringVar(&o.ServerCPUs, "server-cpus", "", "`LIST` of the processors for the servers of rush*, bulk-* and beside-*, such as 0 or 0-3; it needs the program taskset (default those of the callers)")
	set.IntVar(&o.Groups, "groups", 0, "`number` of log groups of the cluster (default 16, for wal-* 1)")
	set.BoolVar(&o.Files, "files", false, fmt.Sprintf("for move, takeover, order-history, order-expiry and wal-*: compare files in the database with files in a bucket that takes %v; it starts SeaweedFS, whose program weed must be in PATH", bucketDelay))
	set.BoolVar(&o.FilesUnverified, "files-unverified", false, "with --files, for wal-*: compare with a bucket whose uploads are not read back, in place of the database")
	set.Func("files-cache-bytes", "with --files: `size` of each node's copies of files (default that of serve)", spelling.SetSize(&o.FilesCacheBytes))
	set.StringVar(&o.Kafka, "kafka", "", "`HOST:PORT` of a Kafka broker without TLS or authentication, for source, source-service, source-memory, outbox, sink and sink-once, which use temporary topics")
	set.StringVar(&o.Outbox, "outbox", "", "`URL` of a PostgreSQL database without a pooler, for the workload outbox, which compares a source on a temporary schema with one on --kafka")
	set.StringVar(&o.KARApp, "kar-app", "", "`command` of an application for the workloads of KAR, instead of one in Go; it gets KAR_RUNTIME_PORT and KAR_APP_PORT")
	set.StringVar(&o.Against, "against", "", "`binary` of another version of holdfast: run both in turn, and print ratios")
	set.IntVar(&o.Pairs, "pairs", 0, fmt.Sprintf("`number` of measurements of each version, with --against (default %d)", pairsDefault))
	set.BoolVar(&o.Instructions, "instructions", false, fmt.Sprintf("for the workloads of all: count the instructions of an operation with valgrind, by package and function (by default with %d callers and %d keys)", countedCallers, countedKeys))
	set.IntVar(&o.Operations, "operations", 0, fmt.Sprintf("`number` of operations in place of --duration, with --instructions; each caller does equally many (default %d updates, or work that costs as much)", countedUpdates))
	set.StringVar(&o.CPUProfile, "cpu-profile", "", "`file` for a CPU profile of the work, or for entities of the recovery, for go tool pprof; without comparisons; large appends the name of each phase")
	set.StringVar(&o.Allocations, "allocation-profile", "", "`file` for a profile of allocations, for go tool pprof -sample_index=alloc_objects")
}

// Validate returns an error with all invalid options. Run calls it, too.
func (o *Options) Validate() error {
	var mistakes []error
	mistake := func(ok bool, format string, args ...any) {
		if !ok {
			mistakes = append(mistakes, fmt.Errorf(format, args...))
		}
	}
	var err error
	o.workloads, err = parseWorkloads(o.Workload)
	mistakes = append(mistakes, err)
	o.callers, err = parseConcurrency(o.Concurrency)
	mistakes = append(mistakes, err)
	if o.Instructions && o.callers == nil {
		o.callers = []int{countedCallers}
	}
	mistake(!o.Instructions || o.Cluster+o.Against+o.CPUProfile+o.Allocations == "" && o.Replicas == 0,
		"--instructions counts one server of this version: remove --cluster, --replicas, --against, --cpu-profile and --allocation-profile")
	mistake(o.Operations >= 0 && o.Operations <= operationsMax, "--operations is %d, want 1 to %d, or 0 for the default", o.Operations, operationsMax)
	mistake(!o.Instructions || o.Duration == durationDefault, "--instructions counts a number of operations: use --operations in place of --duration")
	mistake(o.Operations == 0 || o.Instructions, "--operations needs --instructions")
	mistake(o.Keys >= 0 && o.Keys <= keysMax, "--keys is %d, want 1 to %d, or 0 for the default", o.Keys, keysMax)
	mistake(o.Duration > 0 && o.Duration <= durationMax, "--duration is %v, want more than 0 and up to %v", o.Duration, durationMax)
	mistake(o.History >= 0 && o.History <= historyMax, "--history is %d, want 0 to %d", o.History, historyMax)
	mistake(o.History == 0 || !o.Instructions, "--instructions counts on a new server: remove --history")
	mistake(o.Rate >= 0 && o.Rate <= rateMax, "--rate is %d, want 1 to %d, or 0 for the default", o.Rate, rateMax)
	mistake(o.Nodes >= 0 && o.Nodes <= partitions && o.Groups >= 0 && o.Groups <= partitions, "--nodes is %d and --groups is %d, want 1 to %d", o.Nodes, o.Groups, partitions)
	mistake(o.Replicas == 0 || (o.Replicas == 3 || o.Replicas == 5) && o.Cluster == "", "--replicas is %d: want 3 or 5, without --cluster", o.Replicas)
	mistake(o.Cluster != "" || o.Nodes+o.Groups == 0, "--nodes and --groups need --cluster")
	mistake(o.Memory == 0 || o.Memory >= memoryMin, "--memory is %d bytes, want at least 1MiB", o.Memory)
	mistake(!o.FilesUnverified || o.Files, "--files-unverified needs --files")
	mistake(o.FilesCacheBytes == 0 || o.Files && o.FilesCacheBytes >= memoryMin, "--files-cache-bytes is %d bytes, want at least 1MiB, and --files", o.FilesCacheBytes)
	mistake(o.Pairs >= 0 && o.Pairs <= pairsMax, "--pairs is %d, want 1 to %d", o.Pairs, pairsMax)
	mistake(o.Pairs == 0 || o.Against != "", "--pairs needs --against")
	mistake(o.Against == "" || o.CPUProfile+o.Allocations+o.Keep == "", "the versions of --against cannot share files: remove --cpu-profile, --allocation-profile and --keep")
	_, err = regexp.Compile(o.Only)
	mistake(err == nil, "--only is no regular expression: %v", err)
	_, _, err = net.SplitHostPort(o.Kafka)
	mistake(o.Kafka == "" || err == nil && !strings.ContainsAny(o.Kafka, "/@"), "--kafka is no address: want HOST:PORT, such as 127.0.0.1:9092")
	for _, w := range o.workloads {
		mistake(!o.Instructions || w.special == nil, "the workload %s has no count of instructions: remove --instructions", w.name)
		mistake(w.name != workloadHistory || o.Keys == 0 || o.Keys >= historyLines, "--keys is %d, want at least %d for the workload %s", o.Keys, historyLines, w.name)
		mistake(o.History == 0 || w.special == nil, "the workload %s makes its own data: remove --history", w.name)
		mistake(o.Rate == 0 || w.name == workloadMixed, "the workload %s has no fixed rate: remove --rate", w.name)
		mistake(o.ServerCPUs == "" || w.overload, "the workload %s has its server in this process: remove --server-cpus", w.name)
		mistake(o.Keep == "" || w.name == workloadLarge || w.name == workloadReads, "the workload %s keeps no data: remove --keep", w.name)
		mistake(o.Only == "" || w.name == workloadReads, "the workload %s has no list of reads: remove --only", w.name)
		mistake(w.name != workloadReads || o.Keys == 0 || o.Keys >= keysMinReads, "--keys is %d, want at least %d for the workload reads", o.Keys, keysMinReads)
		mistake(w.name != workloadLarge || o.Keys == 0 || o.Keys >= keysMinLarge, "--keys is %d, want at least %d for the workload large", o.Keys, keysMinLarge)
		mistake(!o.FilesUnverified || w.wal, "the workload %s measures no uploads: remove --files-unverified", w.name)
		mistake(!o.Files || w.files, "the workload %s has no comparison with a bucket: remove --files", w.name)
		mistake(o.Kafka != "" || !w.kafka, "the workload %s needs --kafka", w.name)
		mistake(o.Outbox != "" || w.name != workloadOutbox, "the workload %s needs --outbox", w.name)
		mistake(o.Cluster != "" || !w.cluster && (!o.Files || !w.files), "the workload %s needs --cluster", w.name)
		mistake(o.Replicas == 0 || w.special == nil || w.overload, "the workload %s does not measure replicas: remove --replicas", w.name)
		mistake(o.Cluster == "" || w.cluster || w.files || w.special == nil || w.overload, "the workload %s measures a data directory: remove --cluster", w.name)
	}
	return errors.Join(mistakes...)
}

func parseWorkloads(list string) (chosen []*workload, err error) {
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		found := false
		for _, w := range workloads() {
			if w.name != name && (name != "all" || w.special != nil || w.cluster) {
				continue
			}
			found = true
			if !slices.ContainsFunc(chosen, func(c *workload) bool { return c.name == w.name }) {
				chosen = append(chosen, w)
			}
		}
		if !found {
			return nil, fmt.Errorf("--workload has %q, want a list of %s, or all", name, strings.Join(workloadNames(), ", "))
		}
	}
	return chosen, nil
}

func workloadNames() (names []string) {
	for _, w := range workloads() {
		if !w.hidden {
			names = append(names, w.name)
		}
	}
	return names
}

func parseConcurrency(list string) (numbers []int, err error) {
	if list == "" {
		return nil, nil
	}
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || n < 1 || n > concurrencyMax {
			return nil, fmt.Errorf("--concurrency has %q, want numbers from 1 to %d, such as 1,64,256", text, concurrencyMax)
		}
		numbers = append(numbers, n)
	}
	return numbers, nil
}
