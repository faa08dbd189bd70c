package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket/buckettest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// This file has the fixtures that the plain tests share with those behind the tag integration.

var _ = fulltest.Waiting()

const keep = time.Hour

// bucketRig is a cluster with a prefix of its own.
type bucketRig struct {
	*testing.T
	url, address string
	proxy        *buckettest.Proxy
	store        host.Bucket
	clock        *clock
}

// config has a new cache. Its clock is not set, so the node may join at any time.
func (r bucketRig) config(c *Config) {
	c.Files = BucketConfig{Bucket: r.store, Address: r.address, Keep: keep, Cache: r.TempDir()}
	c.lookEvery, c.sweepEvery, c.bucketTimeout = -1, time.Hour, time.Minute
}

// node returns the owner of the log group, after its first look at the bucket.
func (r bucketRig) node(url string, changes ...func(*Config)) *writer {
	r.Helper()
	ahead := r.clock.ahead.Swap(0) // a node with a wrong clock is refused
	defer r.clock.ahead.Store(ahead)
	w := own(r.T, url, append([]func(*Config){withRows, r.clock.set, r.config}, changes...)...)
	w.cluster.bucket.joined = time.Now().Add(time.Duration(ahead))
	must(r, w.cluster.bucket.look(r.Context()))
	return w
}

// uncached reads files from the bucket.
func (r bucketRig) uncached(w *writer, list ...host.File) (err error) {
	cache := w.cluster.bucket.cache
	for _, file := range list {
		cache.Remove(cache.Keys()...)
		err = errors.Join(err, w.read(file))
	}
	return err
}

// objects returns the names of the files in the bucket.
func (r bucketRig) objects() []string {
	r.Helper()
	names, err := r.store.Names(r.Context(), "")
	must(r, err)
	return slices.DeleteFunc(names, func(name string) bool {
		return strings.HasSuffix(name, "-claim") || strings.HasSuffix(name, "-probe") || strings.Contains(name, "-node-")
	})
}

func (r bucketRig) wantObjects(count int) {
	r.Helper()
	if got := r.objects(); len(got) != count {
		r.Fatalf("got the objects %v, want %d", got, count)
	}
}

// server runs for all tests of the package; nil: PostgreSQL is missing.
var server *database.Server

func TestMain(m *testing.M) {
	var err error
	// Tests end the server, and never the machine.
	server, err = database.New(context.Background(), "fsync=off")
	if err != nil && !errors.Is(err, database.ErrMissing) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	if server != nil {
		_ = server.Remove()
	}
	os.Exit(code)
}

var schemas atomic.Int64

// newURL returns the address of a new cluster. It skips the test in the default run.
func newURL(tb testing.TB) string {
	tb.Helper()
	fulltest.Slow(tb, "creates a cluster in a real database")
	return newURLInEachRun(tb)
}

// newURLInEachRun is newURL for the few tests that use the database in the default run.
func newURLInEachRun(tb testing.TB) string {
	tb.Helper()
	if server == nil {
		tb.Skip(database.ErrMissing)
	}
	return fmt.Sprintf("%s?schema=test%d", server.URL(), schemas.Add(1))
}

// appendWithoutStandby returns the writer, the address of both servers, and the result of the
// append that the standby lacks.
func appendWithoutStandby(t *testing.T) (*writer, string, error) {
	primary := database.ForTest(t)
	standby := newStandby(t, primary)
	must(t, primary.WaitForStandby(t.Context()))
	both := urlOf(address(t, primary), address(t, standby))
	w := join(t, both)
	livetest.Eventually(t, "the standby is synchronous", func() bool {
		return w.number(t, `SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'`) == 1
	})
	w.run(t, `CHECKPOINT`) // the process that makes commits wait has read the setting then
	must(t, errors.Join(w.acquire(), w.append(1)))
	standby.Kill()
	appended := start(func() error { return w.append(2) })
	cancelWait := func() {
		livetest.Eventually(t, "the append waits for the standby", func() bool {
			return len(appended) > 0 || w.number(t, `SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity WHERE wait_event = 'SyncRep'`) > 0
		})
	}
	cancelWait()
	cancelWait()
	primary.Kill()
	must(t, primary.Start(t.Context()))
	w.cluster.pool.Reset()
	cancelWait()
	primary.Kill()
	must(t, errors.Join(standby.Start(t.Context()), standby.Promote()))
	return w, both, <-appended
}

func newStandby(t *testing.T, primary *database.Server) *database.Server {
	t.Helper()
	standby, err := primary.NewStandby(t.Context())
	must(t, err)
	t.Cleanup(func() { standby.Remove() })
	return standby
}

func urlOf(servers ...string) string {
	return "postgres://holdfast@" + strings.Join(servers, ",") + "/postgres"
}

// address returns host and port of a server.
func address(t *testing.T, s *database.Server) string {
	t.Helper()
	u, err := url.Parse(s.URL())
	must(t, err)
	return u.Host
}

// writer appends frames with a number as their payload, and remembers which were confirmed.
type writer struct {
	cluster   *Cluster
	log       host.Log
	epoch     msg.Epoch
	last      host.Frame
	padding   int // bytes after the number
	confirmed map[msg.FrameNumber]uint64
}

// join returns a writer that is a node of its own.
func join(tb testing.TB, address string, changes ...func(*Config)) *writer {
	tb.Helper()
	config := Config{URL: address, Partitions: 1, Groups: 1, Logger: quiet}
	for _, change := range changes {
		change(&config)
	}
	c, err := Open(tb.Context(), config)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { c.Close() })
	w := &writer{cluster: c, confirmed: map[msg.FrameNumber]uint64{}}
	if err := w.open(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { w.group().Close() })
	return w
}

var quiet = slog.New(slog.DiscardHandler)

// own returns a writer that has acquired the group and appended a frame.
func own(tb testing.TB, address string, changes ...func(*Config)) *writer {
	tb.Helper()
	w := join(tb, address, changes...)
	must(tb, w.acquire())
	must(tb, w.append(0))
	return w
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func (w *writer) group() *group { return w.log.(*group) }

// number returns the result of a query.
func (w *writer) number(tb testing.TB, sql string) (n int) {
	tb.Helper()
	must(tb, w.cluster.pool.QueryRow(tb.Context(), sql).Scan(&n))
	return n
}

// run runs statements without a time limit.
func (w *writer) run(tb testing.TB, sql string) {
	tb.Helper()
	_, err := w.cluster.pool.Exec(tb.Context(), sql)
	must(tb, err)
}

// start runs a function in a goroutine.
func start(work func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	return done
}

// openGroup opens the first log group as it is now.
func openGroup(c *Cluster) (host.Host, error) {
	var epoch int64
	if err := c.pool.QueryRow(context.Background(), `SELECT epoch FROM log_group WHERE id = 0`).Scan(&epoch); err != nil {
		return nil, err
	}
	return c.Host(context.Background(), 0, msg.Epoch(epoch))
}

// open opens the group as it is now.
func (w *writer) open() error {
	h, err := openGroup(w.cluster)
	if err != nil {
		return err
	}
	if w.log != nil {
		w.log.(*group).Close()
	}
	w.log = h.Log()
	return nil
}

func (w *writer) acquire() error {
	epoch, last, err := w.log.Acquire(context.Background())
	if err == nil {
		w.epoch, w.last = epoch, last
	}
	return err
}

// next returns the next frame.
func (w *writer) next(value uint64) host.Frame {
	f := host.Frame{Group: w.group().number, Epoch: w.epoch, Number: w.last.Number + 1, First: w.last.First + msg.Position(w.last.Count), Count: 1,
		Payload: append(binary.BigEndian.AppendUint64(nil, value), make([]byte, w.padding)...)}
	if w.last.Number > 0 {
		f.Previous = w.last.Hash()
	}
	return f
}

func (w *writer) append(value uint64) error {
	f := w.next(value)
	if err := w.log.Append(&f); err != nil {
		return err
	}
	w.last, w.confirmed[f.Number] = f, value
	return nil
}

// check reads the log and compares it with what writers know.
func check(tb testing.TB, log host.Log, writers ...*writer) {
	tb.Helper()
	stored := map[msg.FrameNumber]uint64{}
	var before *host.Frame
	for f, err := range log.Frames(1) {
		if err != nil {
			tb.Fatal(err)
		}
		if before != nil && f.Previous != before.Hash() {
			tb.Fatalf("frame %d does not follow frame %d", f.Number, before.Number)
		}
		before = &f
		stored[f.Number] = binary.BigEndian.Uint64(f.Payload)
	}
	count := 0
	for _, w := range writers {
		for number, want := range w.confirmed {
			count++
			if got, ok := stored[number]; !ok || got != want {
				tb.Errorf("frame %d: got %d, stored %v, want %d", number, got, ok, want)
			}
		}
	}
	if count == 0 {
		tb.Error("no append was confirmed")
	}
	tb.Logf("%d frames, %d confirmed", len(stored), count)
}
