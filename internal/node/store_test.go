//go:build integration

package node_test

// Goal: a node withstands a store that is slow or fails. Method: a store whose calls the test holds, in virtual time.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/store/flat"
)

// hinderedStore is a flat store that is safe for concurrent use.
type hinderedStore struct {
	mu            sync.Mutex
	inner         rows.Store
	reads, writes func() error // run first; may be nil
	closed        chan struct{}
	close         func()
}

// openLocked is flat.Open for a node, whose goroutines share the store.
func openLocked(files host.Files, m host.Manifest, epoch msg.Epoch) (rows.Store, error) {
	inner, err := flat.Open(files, m, epoch)
	return &hinderedStore{inner: inner, close: func() {}}, err
}

// locked runs a hindrance, if it is set, and then a function.
func (s *hinderedStore) locked(hindrance *func() error, do func() error) error {
	s.mu.Lock()
	first := *hindrance
	s.mu.Unlock()
	if first != nil {
		if err := first(); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return do()
}

func (s *hinderedStore) hinder(hindrance *func() error, with func() error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*hindrance = with
}

func (s *hinderedStore) Get(key string) (value []byte, found bool, err error) {
	err = s.locked(&s.reads, func() error { value, found, err = s.inner.Get(key); return err })
	return value, found, err
}

func (s *hinderedStore) Scan(from, before string, yield func(key, value []byte) bool) error {
	return s.Snapshot().Scan(from, before, yield)
}

func (s *hinderedStore) ScanBack(from, before string, yield func(key, value []byte) bool) error {
	return s.Snapshot().ScanBack(from, before, yield)
}

func (s *hinderedStore) Snapshot() rows.Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inner.Snapshot()
}

func (s *hinderedStore) ReadOnce(read func() (count, bytes int)) { read() }

func (s *hinderedStore) Write(changes []rows.Change) error {
	return s.locked(&s.writes, func() error { return s.inner.Write(changes) })
}

func (s *hinderedStore) Publish(checkpoints []host.Checkpoint) error {
	return s.locked(&s.writes, func() error { return s.inner.Publish(checkpoints) })
}

func (s *hinderedStore) Close() error {
	s.close()
	return nil
}

// startHindered starts a node that evicts at every chance. The cell "a" has one word, and has left memory.
func startHindered(t *testing.T) (r *rig, s *hinderedStore) {
	r = newRig(t)
	r.config.Rows = node.Rows{Budget: node.NewBudget(1, false), Open: func(files host.Files, m host.Manifest, epoch msg.Epoch) (_ rows.Store, err error) {
		closed := make(chan struct{})
		s = &hinderedStore{closed: closed, close: sync.OnceFunc(func() { close(closed) })}
		s.inner, err = flat.Open(files, m, epoch)
		return s, err
	}}
	r.start().must(r.do("a", order{Write: strings.Repeat("a", 8<<10)}))
	time.Sleep(time.Second)
	if stats := r.Stats(t.Context()).Partitions; stats.Evictions == 0 {
		t.Fatalf("nothing has left memory: %+v", stats)
	}
	return r, s
}

// doLater sends an order, and lets time pass.
func (r *rig) doLater(key string, d order) <-chan msg.Reply {
	reply := make(chan msg.Reply, 1)
	go func() { reply <- r.do(key, d) }()
	time.Sleep(100 * time.Millisecond)
	return reply
}

func TestUpdatesWaitWhileTheStoreIsBehindAndReadsGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := startHindered(t)
		defer time.Sleep(time.Second) // for the last look of the budget
		defer r.stop()
		free := make(chan struct{})
		s.hinder(&s.writes, func() error { <-free; return nil })
		count, last := 0, r.doLater("a", order{Write: "first"})
		for ; len(last) > 0 && count < 20; count++ {
			last = r.doLater("a", order{Remind: fmt.Sprint(count), In: time.Hour, Send: map[string]string{"a": ""}, Delay: time.Hour, Pad: strings.Repeat("x", 400<<10)})
		}
		if stalled, words := r.Stats(t.Context()).Partitions.Stalled, len(r.look("a")); stalled == 0 || words != 2 {
			t.Errorf("after %d updates: got %d stalled commands and %d words, want some, and 2", count, stalled, words)
		}
		close(free)
		r.must(<-last)
	})
}

func TestFailedLoadRefusesItsRequestAndFailedWriteStopsTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := startHindered(t)
		defer time.Sleep(time.Second)
		defer r.crash()
		s.hinder(&s.reads, func() error { return host.ErrCorrupt })
		r.wantCode(r.do("a", order{Write: "lost"}), msg.CodeUnavailable)
		s.hinder(&s.reads, nil)
		s.hinder(&s.writes, func() error { return host.ErrCorrupt })
		r.doLater("a", order{Write: "kept"})
		if err := <-r.Failed(); !errors.Is(err, host.ErrCorrupt) {
			t.Errorf("got the failure %v, want that of the store", err)
		}
	})
}

func TestStopEndsLoadsThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := startHindered(t)
		defer time.Sleep(time.Second)
		s.hinder(&s.reads, func() error { <-s.closed; return fs.ErrClosed })
		reply := r.doLater("a", order{Write: "late"})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r.Close(ctx)
		r.host.Close()
		r.wantCode(<-reply, msg.CodeUnavailable)
		if words := r.start().look("a"); len(words) != 1 {
			t.Errorf("got %d words after the next start, want 1", len(words))
		}
		r.stop()
	})
}
