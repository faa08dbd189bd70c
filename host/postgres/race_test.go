package postgres

// Goal: nothing that Append confirmed is lost, and no frame is stored twice, when connections
// break, the server restarts or the group changes hands. Method: writers count up
// in the payloads of frames while a test disturbs them; then the log is read.

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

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

func TestAppendFindsOutWhetherAFrameWasStoredAfterALostAnswer(t *testing.T) {
	database := newURL(t)
	p, address := newProxy(t, database)
	w := join(t, address)
	if err := w.acquire(); err != nil {
		t.Fatal(err)
	}
	for n := range uint64(40) {
		if n%2 == 1 {
			p.loseAnswer()
		}
		if err := w.append(n); err != nil {
			t.Fatal(err)
		}
	}
	if len(w.confirmed) != 40 || w.last.Number != 40 {
		t.Errorf("got %d frames, want 40", w.last.Number)
	}
	check(t, w.log, w)
}

func TestAppendWaitsForAServerThatRestarts(t *testing.T) {
	address := newURL(t)
	w := join(t, address)
	if err := w.acquire(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	appended := make(chan struct{}, 1) // blocks the writer until the next restart is due
	go func() {
		for n := range uint64(100) {
			if err := w.append(n); err != nil {
				done <- err
				return
			}
			if n%30 == 0 {
				appended <- struct{}{}
			}
		}
		done <- nil
	}()
	for n := range 3 {
		<-appended
		if n%2 == 0 {
			server.Kill()
		} else {
			server.Stop()
		}
		if err := server.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	check(t, w.log, w)
}

// TestOnlyTheOwnerOfTheNewestEpochWrites lets nodes take the group from each other while all
// of them write and lose connections.
func TestOnlyTheOwnerOfTheNewestEpochWrites(t *testing.T) {
	database := newURL(t)
	p, address := newProxy(t, database)
	const nodes = 3
	appends := fulltest.Count(50, 150)
	writers := make([]*writer, nodes)
	for i := range writers {
		writers[i] = join(t, address)
	}
	ended := make(chan error)
	for i, w := range writers {
		go func() { ended <- w.compete(rand.New(rand.NewPCG(1, uint64(i))), appends, p) }()
	}
	for range nodes {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	check(t, join(t, database).log, writers...)
}

// compete appends, and acquires the group when another node has it.
func (w *writer) compete(random *rand.Rand, appends int, p *proxy) error {
	for n := 0; n < appends; {
		err := w.append(random.Uint64())
		switch {
		case err == nil:
			if n++; n%15 == 0 { // not by the clock: a busy machine would never finish connecting
				go p.cut()
			}
		case errors.Is(err, host.ErrFenced), errors.Is(err, host.ErrConflict):
			time.Sleep(time.Duration(random.IntN(5)) * time.Millisecond)
			if w.open() == nil {
				_ = w.acquire() // another node may have been faster
			}
		default:
			return err
		}
	}
	return nil
}
