//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/bench/internal/order"
)

var workloads = []string{"order-read", "order-update", "order-large", "order-workflow5", remoteWorkload, "update", "hot", "workflow5", "chain", "kill", "rush"}

const (
	activities = 5
	chainLinks = 10
	warmUp     = 300 * time.Millisecond // at least; opens the connections
	killAfter  = 500 * time.Millisecond // of updates
	patience   = 5 * time.Minute        // for a start or for pending answers; Temporal needs minutes for 1,024 chains

	// A slow system is measured for longer, or its figure would be mostly the start and the end of the load.
	operationsMin = 4 // for each caller
	extensionMax  = 30 * time.Second
)

// runs returns the workloads that a system has. Kills come first: later, a faster system would have more to recover.
// The rush is last, because it may leave a backlog.
func (s *system) runs(chosen []string) (list []string) {
	for _, w := range chosen {
		switch {
		case len(s.only) > 0 && !slices.Contains(s.only, w), w == "kill" && s.cluster, (w == remoteWorkload) != s.remote:
		case w == "kill":
			list = slices.Insert(list, 0, w)
		case (hasOrders(w) || w == "rush") && !s.orders:
		case !s.updatesOnly || w == "update" || w == "hot":
			list = append(list, w)
		}
	}
	return list
}

// hop names a counter of a chain.
type hop struct {
	Chain string
	Link  int
}

func (h hop) key() string { return h.Chain + "-" + strconv.Itoa(h.Link) }

func (h hop) next() (_ hop, ok bool) { return hop{h.Chain, h.Link + 1}, h.Link+1 < chainLinks }

// sample has the figures of one measurement. A kill has only Restart and Operations, and a rush only Rush and Operations.
type sample struct {
	Operations int     `json:"operations"`
	Rate       float64 `json:"ops_per_second,omitempty"`
	P50        float64 `json:"p50_ms,omitempty"`
	P99        float64 `json:"p99_ms,omitempty"`
	CPU        float64 `json:"cpu_us_per_op,omitempty"`
	ServerCPU  float64 `json:"server_cpu_us_per_op,omitempty"`
	Memory     float64 `json:"memory_mib,omitempty"`
	Restart    float64 `json:"kill_to_answer_ms,omitempty"`

	ServerWrites float64 `json:"server_writes_per_op,omitempty"`

	WAL  *float64    `json:"wal_bytes_per_op,omitempty"` // nil without PostgreSQL
	Rush *rushResult `json:"rush,omitempty"`
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1e3 }

// turn starts a system on new data, runs its workloads, and removes it.
func (s *site) turn(ctx context.Context, o options, r *report) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%w%s", err, s.lastOutput())
		}
		err = errors.Join(err, s.remove())
	}()
	if err := s.create(); err != nil {
		return err
	}
	if err := s.open(ctx, "first"); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	if err := fillHistory(ctx, s.connection, o.history); err != nil {
		return fmt.Errorf("fill the history: %w", err)
	}
	for _, workload := range s.system.runs(o.workloads) {
		numbers := o.callers
		if workload == "rush" {
			numbers = []int{rushCallers}
		}
		for _, callers := range numbers {
			if most := s.system.chainsMax; workload == "chain" && !o.named && most > 0 && callers > most {
				progress("  %-15s at %4d: NOT RUN, unless --workloads names it", workload, callers)
				continue
			}
			var result sample
			switch workload {
			case "kill":
				result, err = s.crash(ctx, newLoad(workload, callers))
			case "rush":
				result, err = rushOrders(ctx, s.connection, r.latestRate(s.system.name, rushWorkload, callers), o.duration)
			default:
				result, err = s.measure(ctx, newLoad(workload, callers), o.duration)
			}
			if err != nil {
				return fmt.Errorf("%s at %d callers: %w", workload, callers, err)
			}
			r.add(s.system.name, workload, callers, result)
		}
	}
	return nil
}

// open starts the processes, and returns at the first acknowledged update of a key.
func (s *site) open(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := s.system.start(ctx, s); err != nil {
		return err
	}
	if err := s.awaitPort(ctx, s.addresses[0]); err != nil {
		return err
	}
	// The client is new, so that the pauses between the retries of an old one do not count.
	err := s.await(ctx, func() (err error) { s.connection, err = s.system.connect(ctx, s); return err })
	if err != nil {
		return err
	}
	n := int64(1)
	if !s.restarted {
		n = 0
	}
	return s.await(ctx, func() error { _, err := s.connection.add(ctx, key, n); return err })
}

// measure connects to the database only now, so that the time of a restart does not include that.
func (s *site) measure(ctx context.Context, l *load, duration time.Duration) (_ sample, err error) {
	if s.database != "" && s.connection.database == nil {
		if s.connection.database, err = pgx.Connect(ctx, postgresURL(s.database)); err != nil {
			return sample{}, err
		}
	}
	return l.measure(ctx, s.connection, duration)
}

// crash kills all processes while callers update, and measures the time to the next answer.
func (s *site) crash(ctx context.Context, l *load) (sample, error) {
	if err := l.warm(ctx, s.connection, warmUp); err != nil {
		return sample{}, err
	}
	idle := l.name + "-idle"
	if _, err := s.connection.add(ctx, idle, 0); err != nil {
		return sample{}, err
	}
	calling, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- l.run(calling, s.connection, patience, 0) }()
	select {
	case err := <-ended:
		return sample{}, fmt.Errorf("before the kill: %w", err)
	case <-time.After(killAfter):
	}
	killed := time.Now()
	s.kill()
	cancel()
	if err := <-ended; errors.Is(err, errWrong) {
		return sample{}, err
	}
	s.disconnect()
	s.restarted = true
	if err := s.open(ctx, idle); err != nil {
		return sample{}, fmt.Errorf("start after the kill: %w", err)
	}
	result := sample{Restart: milliseconds(time.Since(killed))}
	for _, c := range l.callers {
		result.Operations += int(c.acknowledged)
	}
	return result, l.check(ctx, s.connection, 1)
}

// load is a workload with its callers. Each caller waits for an answer before its next request.
type load struct {
	workload string
	name     string // the prefix of its keys
	callers  []*caller
}

type caller struct {
	key          string
	acknowledged int64
	last         int64 // answer
	latencies    []time.Duration
	order        order.Order // as it is stored, but for its time
}

var errWrong = errors.New("wrong result")

func newLoad(workload string, callers int) *load {
	l := &load{workload: workload, name: workload + strconv.Itoa(callers)}
	for i := range callers {
		if workload == "hot" {
			i = 0
		}
		l.callers = append(l.callers, &caller{key: l.name + "-" + strconv.Itoa(i)})
	}
	return l
}

// each runs a function for all callers at once. The first error cancels the others.
func (l *load) each(ctx context.Context, limit time.Duration, do func(context.Context, *caller) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// Some clients would send a deadline with each request.
	defer time.AfterFunc(limit, func() { cancel(fmt.Errorf("no answer within %v", limit)) }).Stop()
	var group sync.WaitGroup
	for _, c := range l.callers {
		group.Go(func() {
			own, release := context.WithCancel(ctx) // callers do not share the lock of one context
			defer release()
			if err := do(own, c); err != nil {
				cancel(err)
			}
		})
	}
	group.Wait()
	return context.Cause(ctx)
}

// call makes one request, and checks its answer.
func (l *load) call(ctx context.Context, to *connection, c *caller) (err error) {
	if hasOrders(l.workload) {
		err = l.callOrder(ctx, to.orders, c)
		c.acknowledged++ // an error ends the measurement
		return err
	}
	var got int64
	want := c.acknowledged + 1
	switch l.workload {
	case "workflow5":
		want = c.acknowledged + activities
		got, err = to.workflow(ctx, c.key+"-"+strconv.FormatInt(c.acknowledged, 10), c.acknowledged)
	case "chain":
		got, err = to.chain(ctx, c.key)
	default:
		got, err = to.add(ctx, c.key, 1)
	}
	if err != nil {
		return err
	}
	if l.workload == "hot" {
		want = max(got, c.last+1) // other callers add, too
	}
	if got != want {
		return fmt.Errorf("%w: %s answered %d, want %d", errWrong, c.key, got, want)
	}
	c.acknowledged++
	c.last = got
	return nil
}

// run lets each caller make requests for a time, and at least one. All go on for up to extensionMax,
// until they have made a number of requests each, on average. It waits for all answers.
func (l *load) run(ctx context.Context, to *connection, duration time.Duration, least int) error {
	var missing atomic.Int64
	missing.Store(int64((least - 1) * len(l.callers))) // each caller has one more under way
	end := time.Now().Add(duration)
	return l.each(ctx, duration+patience, func(ctx context.Context, c *caller) error {
		c.latencies = c.latencies[:0]
		for began := time.Now(); ctx.Err() == nil; {
			if err := l.call(ctx, to, c); err != nil {
				return err
			}
			now := time.Now()
			c.latencies = append(c.latencies, now.Sub(began))
			enough := missing.Load() < 0 || missing.Add(-1) < 0 // fast callers only read the shared counter
			if began = now; now.After(end) && (enough || now.Sub(end) > extensionMax) {
				break
			}
		}
		return nil
	})
}

// check compares each counter with its acknowledged updates. It may be higher by the number of unanswered ones.
func (l *load) check(ctx context.Context, to *connection, unanswered int64) error {
	if hasOrders(l.workload) {
		return l.checkOrders(ctx, to.orders)
	}
	acknowledged := map[string]int64{}
	for _, c := range l.callers {
		acknowledged[c.key] += c.acknowledged
	}
	return l.each(ctx, patience, func(ctx context.Context, c *caller) error {
		for _, key := range l.counters(c) {
			got, err := to.add(ctx, key, 0)
			if err != nil {
				return fmt.Errorf("read %s: %w", key, err)
			}
			if want := acknowledged[c.key]; got < want || got > want+unanswered {
				return fmt.Errorf("%w: %s is %d after %d acknowledged updates", errWrong, key, got, want)
			}
		}
		return nil
	})
}

// counters returns the keys that check reads for a caller.
func (l *load) counters(c *caller) (keys []string) {
	switch {
	case l.workload == "workflow5", l.workload == "hot" && c != l.callers[0]:
		return nil
	case l.workload == "chain":
		for at, ok := (hop{Chain: c.key}), true; ok; at, ok = at.next() {
			keys = append(keys, at.key())
		}
		return keys
	}
	return []string{c.key}
}

// warm creates the counters or orders, and runs the workload for a moment.
func (l *load) warm(ctx context.Context, to *connection, duration time.Duration) error {
	if hasOrders(l.workload) {
		if err := l.placeOrders(ctx, to.orders); err != nil {
			return err
		}
	}
	if err := l.check(ctx, to, 0); err != nil {
		return err
	}
	warming := *l
	if to.warmAlone {
		warming.callers = l.callers[:1]
	}
	return warming.run(ctx, to, duration, 0)
}

func (l *load) measure(ctx context.Context, to *connection, duration time.Duration) (sample, error) {
	debug.FreeOSMemory() // of earlier callers
	if err := l.warm(ctx, to, max(warmUp, duration/5)); err != nil {
		return sample{}, err
	}
	before, err := settledCost(ctx, to)
	if err != nil {
		return sample{}, err
	}
	began := time.Now()
	if err := l.run(ctx, to, duration, operationsMin); err != nil {
		return sample{}, err
	}
	elapsed := time.Since(began)
	after, err := settledCost(ctx, to)
	if err != nil {
		return sample{}, err
	}
	memory, err := memoryBytes(family())
	if err != nil {
		return sample{}, err
	}
	cpu, serverCPU := after.cpu-before.cpu, after.serverCPU-before.serverCPU
	var latencies []time.Duration
	for _, c := range l.callers {
		latencies = append(latencies, c.latencies...)
	}
	slices.Sort(latencies)
	n := len(latencies)
	result := sample{
		Operations: n, Rate: float64(n) / elapsed.Seconds(),
		P50: milliseconds(latencies[n/2]), P99: milliseconds(latencies[n*99/100]),
		CPU: cpu.Seconds() * 1e6 / float64(n), ServerCPU: serverCPU.Seconds() * 1e6 / float64(n), Memory: float64(memory) / (1 << 20),
	}
	result.ServerWrites = float64(after.serverWrites-before.serverWrites) / float64(n)
	if to.database != nil {
		result.WAL = new(float64(after.walBytes-before.walBytes) / float64(n))
	}
	return result, l.check(ctx, to, 0)
}
