package backup

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/openfiles"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The workload writes the numbers 1, 2, 3… one after the other to cells in several partitions. So a
// state is a consistent cut only if its cells have consecutive numbers.

const cellCount = 6

type cell struct {
	Number  int
	Padding string
}

var (
	cells = holdfast.NewEntity[cell]("cell")
	put   = holdfast.NewUpdate[cell, int](cells, "put")
	app   = holdfast.NewApp("cells", put.Handle(func(ctx *holdfast.UpdateContext[cell], c cell) (int, error) {
		if c.Number > ctx.State.Number {
			ctx.State.Number, ctx.State.Padding = c.Number, c.Padding
		}
		return ctx.State.Number, nil
	}))
)

func TestMain(m *testing.M) {
	sizes = embedded.Config{FrameBytesMax: 64 << 10, SegmentBytes: 128 << 10, FirstSegmentBytes: 16 << 10}
	if len(os.Args) > 2 && os.Args[1] == "child" {
		runChild(os.Args[2:])
	}
	m.Run()
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func exists(dir, name string) bool { return must(openfiles.Exists(dir, name)) }

func openData(dir string) (*embedded.Host, error) {
	if _, err := Promote(dir, 0); err != nil {
		return nil, err
	}
	c := dataConfig(dir, 0)
	c.Identity.Partitions, c.Background = 2, func(work func()) { work() } // trims at once
	return embedded.Open(c)
}

// machine is a node with small files. Each stop publishes its rows and trims the log.
type machine struct {
	dir       string
	logBytes  int64 // default no limit
	padding   int
	isFormat7 bool // the node cannot raise its data any further
	number    int  // last one that was acknowledged
	feed      atomic.Pointer[feed.Feed]
	client    *holdfast.ClientContext
	door      *ingress.Ingress
	stop      func()
}

func startMachine(t *testing.T, dir string, logBytes int64) *machine {
	return (&machine{dir: dir, logBytes: logBytes}).startFor(t)
}

// startFor starts the machine, and stops it at the end of a test.
func (m *machine) startFor(t *testing.T) *machine {
	m.start()
	t.Cleanup(func() { m.stop() })
	return m
}

func (m *machine) start() {
	ctx, logger, data := context.Background(), slog.New(slog.DiscardHandler), must(openData(m.dir))
	f := feed.New(feed.Config{Host: data, Dir: m.dir, LogBytesMax: cmp.Or(m.logBytes, math.MaxInt64), Logger: logger})
	stores := lsm.New(lsm.Config{Stores: 1})
	c := node.Config{Host: f.Host(), Program: app.Program(), Logger: logger, Loops: 1}
	if m.isFormat7 {
		c.Host = format7{c.Host}
	}
	c.Rows = node.Rows{Open: stores.Open, Budget: node.NewBudget(1<<20, false), PublishBytes: 256 << 10}
	n := must(node.Start(ctx, c))
	m.feed.Store(f)
	m.door, m.client = n.Door(), holdfast.NewClient(translate.NewConn(n.Door())).With(ctx)
	m.stop = func() {
		m.stop = func() {}
		check(n.Close(ctx))
		check(stores.Close())
		f.Close()
		check(data.Close())
	}
}

// serveStored serves the backups of a directory without a node, which would convert it and add records.
func serveStored(t *testing.T, dir string) *machine {
	data := must(openData(dir))
	f := feed.New(feed.Config{Host: data, Dir: dir, LogBytesMax: math.MaxInt64, Logger: slog.New(slog.DiscardHandler)})
	m := &machine{dir: dir, stop: sync.OnceFunc(func() {
		f.Close()
		check(data.Close())
	})}
	t.Cleanup(m.stop)
	m.feed.Store(f)

	_, _, err := f.Host().Log().Acquire(t.Context())
	check(err)
	return m
}

// advance writes and restarts twice. The node then needs no earlier frame.
func (m *machine) advance() {
	for range 2 {
		m.write(cellCount)
		m.stop()
		m.start()
	}
}

// write stores a number with about as many bytes as padding. They are random, because the log compresses large records.
func write(c *holdfast.ClientContext, number, padding int) error {
	random := make([]byte, base64.RawStdEncoding.DecodedLen(padding))
	must(rand.NewChaCha8([32]byte(fmt.Appendf(nil, "%32d", number))).Read(random))
	_, err := put.Call(c, fmt.Sprint(number%cellCount), cell{number, base64.RawStdEncoding.EncodeToString(random)})
	return err
}

func (m *machine) write(count int) {
	for range count {
		m.number++
		check(write(m.client, m.number, m.padding))
	}
}

func (m *machine) backups() (*feed.Feed, http.Handler, *msg.Error) { return m.feed.Load(), nil, nil }

func (m *machine) serve(ctx context.Context, method, path string) (io.ReadCloser, error) {
	w := httptest.NewRecorder()
	httpapi.Backups(m.backups).ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, path, nil))
	return bodyOf(w.Result(), nil)
}

func bodyOf(r *http.Response, err error) (io.ReadCloser, error) {
	if err != nil {
		return nil, err
	}
	if r.StatusCode >= 300 {
		return nil, errors.Join(errors.New(r.Status), r.Body.Close())
	}
	return r.Body, nil
}

func (m *machine) backUp(c Config) (Progress, error) {
	if c.pause = time.Millisecond; c.Server == nil {
		c.Server = m.serve
	}
	b := New(c)
	err := b.Run(context.Background())
	return b.Progress(), err
}

// follow follows until stop. caughtUp waits until the target has all that is acknowledged.
func (m *machine) follow(t *testing.T, to Location) (caughtUp func() Progress, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	b, done := New(Config{Server: m.serve, To: to, Follow: true, pause: time.Millisecond}), make(chan error, 1)
	go func() { done <- b.Run(ctx) }()
	return func() Progress {
			now := time.Now()
			livetest.Eventually(t, "the target catches up", func() bool { return len(done) > 0 || b.Progress().Until.After(now) })
			if len(done) > 0 {
				t.Fatal(<-done)
			}
			return b.Progress()
		}, func() {
			cancel()
			check(<-done)
		}
}

func directoryFor(t *testing.T) Location { return Location{Name: t.TempDir()} }

func restore(t *testing.T, from Location, at time.Time) (dir string, err error) {
	r := &Restore{From: from, Dir: t.TempDir(), At: at}
	_, err = r.Run(t.Context())
	return r.Dir, err
}

// numberIn starts a node, checks that its state is a consistent cut, and returns its last number.
func numberIn(t *testing.T, dir string) int {
	t.Helper()
	m := startMachine(t, dir, 0)
	defer m.stop()
	var numbers []int
	for i := range cellCount {
		numbers = append(numbers, must(put.Call(m.client, fmt.Sprint(i), cell{})))
	}
	slices.Sort(numbers)
	last := numbers[cellCount-1]
	for i, n := range numbers {
		if n != max(0, last-(cellCount-1-i)) {
			t.Fatalf("the cells have %v, want consecutive numbers", numbers)
		}
	}
	return last
}

func wantRestored(t *testing.T, from Location, at time.Time, want int) {
	t.Helper()
	if got := numberIn(t, must(restore(t, from, at))); got != want {
		t.Fatalf("restored number %d at %v, want %d", got, at, want)
	}
}

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

// dump returns the whole durable state of a directory.
func dump(dir string) (text string) {
	data := must(openData(dir))
	defer data.Close()
	stores := lsm.New(lsm.Config{Stores: 1})
	defer stores.Close()

	r := must(recovery.Begin(recovery.Config{Host: data, Rows: recovery.Rows{Open: stores.Open}}))
	for _, p := range data.Identity().Owned() {
		check(r.Load(p))
	}
	check(r.Read(must(r.From(math.MaxInt64)), func(_ msg.Position, record []byte) error { return r.Fold(record) }, func(*host.Frame) error { return nil }))
	for _, p := range must(r.Done()) {
		text += p.Engine.Dump()
	}
	return text
}
