//go:build linux

// Command peers runs the same work on Holdfast and on its peers, and prints a table with ratios.
// README.md has the method.
//
// Invariants:
//
//  1. One system runs at a time, and it syncs before each answer.
//  2. A figure counts only if the stored counters and revisions equal the acknowledged updates.
//  3. A system that fails is named in the report, and the exit code is 1.
//  4. Processes and data are removed at the end, also after Ctrl-C.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/pflag"
)

// system is Holdfast or a peer.
type system struct {
	name        string
	peer        bool     // false for the rows that get no headline
	updatesOnly bool     // it has no workflows, and no calls between entities
	node        bool     // it runs node/service.js, and is compared with holdfast-node
	orders      bool     // it has the workloads of orders
	cluster     bool     // it is compared with holdfast-cluster, and has no kill: another node would take over
	optional    bool     // it runs only if --systems names it
	distant     bool     // its database is behind a proxy with a delay
	remote      bool     // it has two applications, and only the workload for those
	only        []string // if not empty, its workloads
	callsOut    bool     // it would use the internet, so it runs only in a network namespace
	note        string   // a caveat that the report repeats
	chainsMax   int      // if not 0, chain runs with more callers only if --workloads names it
	modules     []string
	// install returns the server's program. It is nil if this program is the only one.
	install func(ctx context.Context, cache string) (program string, err error)
	// build adds a second program to the cache. It may be nil.
	build func(ctx context.Context, cache string) (version string, err error)
	// start starts all processes, on new data or after a kill. Callers connect to s.addresses[0].
	start   func(ctx context.Context, s *site) error
	connect func(ctx context.Context, s *site) (*connection, error)
	// serve is the main function of the process that site.startSelf starts.
	serve func(arguments []string) error
}

// connection is a client of a system, which all callers share.
type connection struct {
	// add adds n to a counter and returns its value. Adding 0 creates a counter, or reads it.
	add func(ctx context.Context, key string, n int64) (int64, error)
	// workflow runs five activities that each add 1 to n, under a new id.
	workflow func(ctx context.Context, id string, n int64) (int64, error)
	// chain adds 1 to each of the ten counters of a chain in turn, and returns the value of the last.
	chain  func(ctx context.Context, name string) (int64, error)
	orders *orderClient // nil unless the system has them
	close  func()
	// warmAlone lets one caller do the warm-up, because one operation of each would take many seconds.
	warmAlone bool
	// server is the process whose CPU is also reported alone, or 0.
	server int
	// database reads the position of the WAL. It is nil without PostgreSQL.
	database *pgx.Conn
}

// systems is in the order of a round. The two of a pair run close together, because the machine's speed drifts.
var systems = []*system{&holdfastDial, &holdfastHTTP, &holdfastStepHTTP, &holdfastStep, &restateSystem, &dbosSystem,
	&holdfastClusterHTTP, &holdfastCluster, &holdfastWorker, &temporalPostgres, &temporalLocal, &holdfastDistant, &temporalDistant,
	&holdfastRemote, &temporalNexus, &temporalSystem, &redisSystem, &redisPipelined, &postgresSystem, &limitSystem, &holdfastNode, &restateNode}

// Bounds of the flags.
const (
	callersMax  = 4096 // each may have a connection, and Redis accepts 10,000
	roundsMax   = 100
	durationMin = 100 * time.Millisecond // the kernel counts CPU in ticks of 10 ms
	durationMax = 10 * time.Minute       // each latency stays in memory
)

type options struct {
	systems, workloads []string
	callers            []int
	rounds, history    int
	duration           time.Duration
	data, cache        string
	json               bool
	named              bool // --workloads is set
	table              bool
	states, values     []int // of --table, in MB and in bytes
}

func main() {
	if s := find(os.Getenv(serveVariable)); s != nil {
		fmt.Fprintln(os.Stderr, s.serve(os.Args[1:]))
		os.Exit(1)
	}
	o, err := parse(os.Args[1:])
	if errors.Is(err, pflag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed stderr must not prevent the cleanup
	err = run(ctx, o)
	stop()
	if err != nil {
		if !errors.Is(err, errReported) {
			fmt.Fprintln(os.Stderr, "peers:", err)
		}
		os.Exit(1)
	}
}

func find(name string) *system {
	for _, s := range slices.Concat(systems, tableSystems) {
		if s.name == name {
			return s
		}
	}
	return nil
}

func parse(arguments []string) (o options, err error) {
	var names []string
	for _, s := range systems {
		names = append(names, s.name)
	}
	usual := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return find(name).optional })
	flags := pflag.NewFlagSet("peers", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.StringSliceVar(&o.systems, "systems", usual, "systems to measure")
	flags.StringSliceVar(&o.workloads, "workloads", workloads, "workloads to run")
	flags.IntSliceVar(&o.callers, "callers", []int{1, 64}, "numbers of callers")
	flags.IntVar(&o.rounds, "rounds", 3, "number of turns of each system")
	flags.DurationVar(&o.duration, "duration", 1500*time.Millisecond, "least time of one measurement")
	flags.IntVar(&o.history, "history", 0, "number of finished runs of order-workflow5 that each system gets before each turn")
	flags.StringVar(&o.data, "data", "", "directory on the disk to measure (default: that of --cache)")
	flags.StringVar(&o.cache, "cache", defaultCache(), "directory for the installed peers")
	flags.BoolVar(&o.json, "json", false, "print JSON, with the figures of each round")
	flags.BoolVar(&o.table, "table", false, "compare a replicated table with one on hashicorp/raft, instead of the workloads")
	flags.IntSliceVar(&o.states, "state", []int{1, 100}, "with --table, sizes of all values together, in MB")
	flags.IntSliceVar(&o.values, "value", []int{1000}, "with --table, sizes of one value, in bytes")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	o.named = flags.Changed("workloads")
	slices.Sort(o.callers)
	o.callers = slices.Compact(o.callers)
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q: see --help", flags.Arg(0))
	case o.callers[0] < 1 || slices.Max(o.callers) > callersMax:
		return o, fmt.Errorf("--callers is %v: want 1 to %d", o.callers, callersMax)
	case o.rounds < 1 || o.rounds > roundsMax:
		return o, fmt.Errorf("--rounds is %d: want 1 to %d", o.rounds, roundsMax)
	case o.duration < durationMin || o.duration > durationMax:
		return o, fmt.Errorf("--duration is %v: want %v to %v", o.duration, durationMin, durationMax)
	case o.history < 0 || o.history > historyMax:
		return o, fmt.Errorf("--history is %d: want 0 to %d", o.history, historyMax)
	case o.cache == "":
		return o, errors.New("no cache directory: name one with --cache")
	}
	if o.cache, err = filepath.Abs(o.cache); err != nil {
		return o, err
	}
	o.data = cmp.Or(o.data, o.cache)
	if o.table {
		return o.forTable(flags)
	}
	return o.forWorkloads(flags, names)
}

// forWorkloads checks the choice of systems and workloads.
func (o options) forWorkloads(flags *pflag.FlagSet, names []string) (_ options, err error) {
	if flags.Changed("state") || flags.Changed("value") {
		return o, errors.New("--state and --value describe a table: add --table")
	}
	if o.systems, err = choose("--systems", o.systems, names); err != nil {
		return o, err
	}
	if o.history > 0 {
		fillable := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !find(name).orders || find(name).remote })
		if !flags.Changed("systems") {
			// Filling Temporal through the proxy would add hours.
			o.systems = slices.DeleteFunc(slices.Clone(fillable), func(name string) bool { return find(name).distant })
		}
		if o.systems, err = choose("with --history, --systems", o.systems, fillable); err != nil {
			return o, err
		}
	}
	if o.workloads, err = choose("--workloads", o.workloads, workloads); err != nil {
		return o, err
	}
	if !slices.ContainsFunc(o.systems, func(name string) bool { return len(find(name).runs(o.workloads)) > 0 }) {
		return o, fmt.Errorf("none of %v runs %v: README.md lists the workloads of each system", o.systems, o.workloads)
	}
	return o, nil
}

// forTable applies the defaults and the bounds of --table.
func (o options) forTable(flags *pflag.FlagSet) (_ options, err error) {
	var names []string
	for _, s := range tableSystems {
		names = append(names, s.name)
	}
	if !flags.Changed("systems") {
		o.systems = names
	}
	if !flags.Changed("callers") {
		o.callers = []int{1, 16, fillCallers}
	}
	if !flags.Changed("duration") {
		o.duration = tableDuration
	}

	if o.named || o.history > 0 {
		return o, errors.New("--table has its own work: leave out --workloads and --history")
	}
	for _, size := range o.tableSizes() {
		if err := size.check(slices.Max(o.callers)); err != nil {
			return o, err
		}
	}
	o.systems, err = choose("with --table, --systems", o.systems, names)
	return o, err
}

// choose returns the chosen names in the order of the known ones.
func choose(flag string, chosen, known []string) ([]string, error) {
	unknown := func(name string) bool { return !slices.Contains(known, name) }
	if len(chosen) == 0 || slices.ContainsFunc(chosen, unknown) {
		return nil, fmt.Errorf("%s is %q: want some of %s", flag, strings.Join(chosen, ","), strings.Join(known, ","))
	}
	return slices.DeleteFunc(slices.Clone(known), func(name string) bool { return !slices.Contains(chosen, name) }), nil
}

func defaultCache() string {
	if os.Getuid() == 0 {
		return "/var/cache/holdfast-peers" // PostgreSQL runs as another user, who cannot enter root's home
	}
	if directory, err := os.UserCacheDir(); err == nil {
		return filepath.Join(directory, "holdfast-peers")
	}
	return ""
}

func progress(format string, arguments ...any) { fmt.Fprintf(os.Stderr, format+"\n", arguments...) }

// installation is the result of installing a system.
type installation struct{ Program, Version, Failure string }

// run installs the systems, and measures them in a process without a network.
func run(ctx context.Context, o options) error {
	installed := map[string]installation{}
	if text := os.Getenv(isolatedVariable); text != "" {
		if raiseLoopback() != nil {
			os.Exit(exitNoLoopback)
		}
		if err := json.Unmarshal([]byte(text), &installed); err != nil {
			return err
		}
		return runRounds(ctx, o, installed)
	}
	for _, name := range o.systems {
		program, version, err := find(name).prepare(ctx, o.cache)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		installed[name] = installation{Program: program, Version: version}
		if err != nil {
			installed[name] = installation{Failure: err.Error()}
		}
	}
	err := isolate(ctx, installed)
	if !errors.Is(err, errNoLoopback) {
		return err
	}
	progress("WARNING: %v\nUsing the machine's loopback.", err)
	for _, name := range o.systems {
		if find(name).callsOut {
			installed[name] = installation{Failure: "it needs a network namespace, or it would ask api.github.com for its latest release"}
		}
	}
	return runRounds(ctx, o, installed)
}

// runRounds gives each system its turns, and prints the report.
func runRounds(ctx context.Context, o options, installed map[string]installation) (err error) {
	data, err := makeData(o.data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(data)) }()
	if o.table {
		return runTables(ctx, o, installed, data)
	}
	r := newReport(o)
	for name, i := range installed {
		if r.Versions[name] = i.Version; i.Failure != "" {
			r.fail(name, fmt.Errorf("install: %s", i.Failure))
		}
	}
	for _, name := range o.systems {
		if len(find(name).runs(o.workloads)) == 0 {
			progress("%s: NOT RUN, because it has none of these workloads", name)
		}
	}
	order := slices.Clone(o.systems)
	for round := 1; round <= o.rounds; round++ {
		for _, name := range order {
			if r.Failures[name] != "" || len(find(name).runs(o.workloads)) == 0 {
				continue
			}
			progress("round %d of %d: %s", round, o.rounds, name)
			s := &site{system: find(name), program: installed[name].Program, cache: o.cache, directory: filepath.Join(data, name), callers: slices.Max(o.callers)}
			if err := s.turn(ctx, o, r); ctx.Err() != nil {
				return context.Cause(ctx)
			} else if err != nil {
				r.fail(name, err)
			}
		}
		slices.Reverse(order) // so that a drift of the machine favours no system
	}
	return r.print(os.Stdout, o)
}
