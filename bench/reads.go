package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/query"
)

// The workload reads measures the processor time of a server for each read, at two sizes. The server has a process of
// its own, so the time of the clients is left out.
const (
	workloadReads       = "reads"
	workloadReadsServer = "reads-server"
)

const (
	// keysMinReads gives runs with each fate.
	keysMinReads = 1000
	// readsPerDuration divides --duration into the time for which one read is repeated.
	readsPerDuration = 50
	// A server is quiet once it has used less than a quietPart of a quietSpan. A build of an index pauses for less.
	quietSpan = 500 * time.Millisecond
	quietPart = 50
	// serverStopTime is the time in which a server writes its state and ends.
	serverStopTime = time.Minute
)

// readResult is a line of the workload reads.
type readResult struct {
	Workload string  `json:"workload"`
	Keys     int     `json:"keys"` // of entities, and of runs
	Read     string  `json:"read"`
	Size     int     `json:"size"`              // of the answer in bytes, or of a loop in runs
	Refusal  string  `json:"refusal,omitempty"` // the answer is an error
	FirstCPU float64 `json:"first_cpu_us"`      // with colder caches
	CPU      float64 `json:"cpu_us"`            // the mean of the repeats; a slow read has none, and repeats FirstCPU
	Repeats  int     `json:"repeats"`
	InLists  float64 `json:"cpu_in_indexed_lists"`
}

// readServer is the measured process. It prints its exported fields.
type readServer struct {
	URL   string `json:"url"`
	Meter string `json:"meter"` // the URL that answers with its processor time

	web    *http.Client
	client *holdfast.Client
}

func runReads(ctx context.Context, b *bench, _ int) (err error) {
	directory := b.options.Keep
	if directory == "" {
		if directory, err = makeDirectory(b.options.Data); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, removeDirectory(directory)) }()
	}

	sizes := []int{100_000, 1_000_000}
	if b.options.Keys > 0 {
		sizes = []int{b.options.Keys}
	}
	for _, size := range sizes {
		if err := b.readsAt(ctx, filepath.Join(directory, strconv.Itoa(size)), size); err != nil {
			return err
		}
	}
	return nil
}

// readsAt fills a directory unless it is filled, and measures a server on it.
func (b *bench) readsAt(ctx context.Context, directory string, size int) error {
	filled, err := openKept(directory, size)
	if err == nil && !filled {
		err = b.seedReads(ctx, directory, size)
	}
	if err != nil {
		return err
	}

	arguments := []string{"bench", "--workload", workloadReadsServer, "--data", directory, "--json"}
	if b.options.Memory > 0 {
		arguments = append(arguments, "--memory", strconv.FormatInt(b.options.Memory, 10))
	}
	process, err := startChild(b.stderr, arguments)
	if err != nil {
		return err
	}
	defer process.Stop(serverStopTime)

	s := &readServer{web: &http.Client{Transport: new(http.Transport)}}
	defer s.web.CloseIdleConnections()
	if err := process.line(ctx, s); err != nil {
		return err
	}
	s.client = holdfast.Dial(s.URL)

	if !filled {
		if err := addSamples(s.client.With(ctx)); err != nil {
			return fmt.Errorf("add the samples: %w", err)
		}
		if err := os.WriteFile(filepath.Join(directory, filledName), []byte(strconv.Itoa(size)), 0o600); err != nil {
			return fmt.Errorf("mark the directory as filled: %w", err)
		}
	}

	b.progress.show("reads: wait for the indexes of %d entities and runs", size)
	if err := s.settle(ctx); err != nil {
		return err
	}
	return b.measureReads(ctx, s, size)
}

// settle waits until the server has built its indexes and views, which a first list begins, and is quiet.
func (s *readServer) settle(ctx context.Context) error {
	if err := s.decode(ctx, "/v1/timers?kind=basket", new(any)); err != nil {
		return err
	}
	if err := s.decode(ctx, indexedList, new(any)); err != nil {
		return err
	}

	for {
		used, err := s.timed(ctx, func() error { return pause(ctx, quietSpan) })
		if err != nil || used < quietSpan/quietPart {
			return err
		}
	}
}

// timed returns the processor time that the server uses during a call.
func (s *readServer) timed(ctx context.Context, call func() error) (time.Duration, error) {
	meter := &readServer{URL: s.Meter, web: s.web}
	var before, after time.Duration
	if err := meter.decode(ctx, "/", &before); err != nil {
		return 0, err
	}
	if err := call(); err != nil {
		return 0, err
	}
	err := meter.decode(ctx, "/", &after)
	return after - before, err
}

func (b *bench) measureReads(ctx context.Context, s *readServer, size int) error {
	all, err := s.reads(ctx)
	if err != nil {
		return err
	}

	wanted := regexp.MustCompile(b.options.Only) // Validate has compiled it
	var list float64
	for n, read := range all {
		if n > 0 && !wanted.MatchString(read.name) {
			continue
		}
		b.progress.show("reads: %s", read.name)
		span := b.options.Duration / readsPerDuration
		if n == 0 { // all ratios depend on it
			span *= 5
		}
		r, err := s.measure(ctx, read, span)
		if err != nil {
			return fmt.Errorf("%s: %w", read.name, err)
		}

		if n == 0 {
			list = r.CPU
		}
		r.Keys, r.InLists = size, round(r.CPU/list, 2)
		b.progress.clear()
		if err := b.print(r, func() error { return b.readRow(r, n == 0) }); err != nil {
			return err
		}
	}
	return nil
}

// measure makes a read once, and then repeats it for a time, unless it has taken much longer.
func (s *readServer) measure(ctx context.Context, read timedRead, span time.Duration) (*readResult, error) {
	const slowSpans = 5
	r := &readResult{Workload: workloadReads, Read: read.name}
	once := func() (err error) {
		r.Size, err = read.do(ctx)
		if refused, ok := errors.AsType[refusal](err); ok {
			r.Refusal = string(refused)
			return nil
		}
		return err
	}

	first, err := s.timed(ctx, once)
	r.FirstCPU, r.CPU = microseconds(first), microseconds(first)
	if err != nil || first > slowSpans*span {
		return r, err
	}

	used, err := s.timed(ctx, func() (err error) {
		for began := time.Now(); err == nil && (r.Repeats == 0 || time.Since(began) < span); r.Repeats++ {
			err = once()
		}
		return err
	})
	r.CPU = round(microseconds(used)/float64(max(r.Repeats, 1)), 1)
	return r, err
}

func (b *bench) readRow(r *readResult, headed bool) error {
	var head, refused string
	if headed {
		head = fmt.Sprintf("%d entities and %[1]d runs\n%9s %9s %9s %8s  %s\n", r.Keys, "CPU ms", "× list", "first ms", "size", "read")
	}
	if r.Refusal != "" {
		refused = " (" + r.Refusal + ")"
	}
	_, err := fmt.Fprintf(b.stdout, "%s%9.2f %9.2f %9.1f %8d  %s%s\n", head, r.CPU/1e3, r.InLists, r.FirstCPU/1e3, r.Size, r.Read, refused)
	return err
}

// runReadsServer serves the directory of --data until a signal ends it.
func runReadsServer(ctx context.Context, b *bench, _ int) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	meter := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, int64(usageNow().cpu)) // the caller reports a lost answer
	})}
	defer meter.Close()
	go func() { _ = meter.Serve(listener) }() // it ends with Close

	e := b.newEnvironment(readsApplication(), 0, 1)
	e.option = query.SQL()
	if err := e.startIn(ctx, b.options.Data, slog.New(slog.NewTextHandler(b.stderr, &slog.HandlerOptions{Level: slog.LevelError}))); err != nil {
		return err
	}
	err = b.print(readServer{URL: e.base, Meter: "http://" + listener.Addr().String()}, nil)
	if err == nil {
		<-ctx.Done()
	}
	return errors.Join(err, e.close())
}
