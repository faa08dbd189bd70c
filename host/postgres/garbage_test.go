package postgres

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// TestOldOwnerDeletesNoFrames lets an old owner trim, and waits until its garbage is old enough
// to be deleted. The frames belong to the next owner.
func TestOldOwnerDeletesNoFrames(t *testing.T) {
	address := newURLInEachRun(t)
	var clock clock
	old := join(t, address, clock.set)
	if err := old.acquire(); err != nil {
		t.Fatal(err)
	}
	for n := range uint64(5) {
		if err := old.append(n); err != nil {
			t.Fatal(err)
		}
	}
	next := join(t, address, clock.set)
	if err := next.acquire(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := old.log.Trim(4); !errors.Is(err, host.ErrFenced) {
			t.Errorf("trim of an old owner: got %v, want ErrFenced", err)
		}
		clock.pass()
	}
	check(t, next.log, old)
	if err := next.log.Trim(4); err != nil {
		t.Fatal(err)
	}
	clock.pass()
	if err := next.log.Trim(4); err != nil {
		t.Fatal(err)
	}
	for f, err := range next.log.Frames(1) {
		if err != nil || f.Number < 4 {
			t.Fatalf("after the owner trimmed: got frame %d, %v, want frames 4 and 5", f.Number, err)
		}
	}
}

// clock is the clock of nodes, which a test advances.
type clock struct{ ahead atomic.Int64 }

func (c *clock) set(config *Config) {
	config.sweepEvery = time.Hour
	config.Now = func() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }
}

// pass makes all garbage old enough.
func (c *clock) pass() { c.ahead.Add(int64(garbageAge)) }

// checkpoint writes two slices.
func (w *writer) checkpoint(t *testing.T) []host.Published {
	t.Helper()
	s, err := w.group().Create(0)
	must(t, err)
	must(t, errors.Join(s.Write(make([]byte, w.padding)), s.Write(nil), s.Sync()))
	index := msg.Index(w.last.Number)
	return []host.Published{{Checkpoint: host.Checkpoint{Start: index, End: index, Frame: w.last.Number}, Writer: s}}
}

func (w *writer) load(c host.Checkpoint) error {
	for _, err := range w.group().Slices(c) {
		if err != nil {
			return err
		}
	}
	return nil
}

func TestFollowerLoadsAReplacedCheckpointUntilItIsDeleted(t *testing.T) {
	address := newURLInEachRun(t)
	var clock clock
	owner := own(t, address, clock.set)
	must(t, owner.group().Publish(owner.checkpoint(t)))
	follower := join(t, address)
	listed, err := follower.group().Current()
	must(t, errors.Join(err, owner.append(1)))
	must(t, owner.group().Publish(owner.checkpoint(t)))
	must(t, owner.group().sweep())
	must(t, follower.load(listed[0]))
	clock.pass()
	must(t, owner.group().sweep())
	if err := follower.load(listed[0]); !errors.Is(err, host.ErrTrimmed) {
		t.Errorf("got %v, want ErrTrimmed", err)
	}
}

func TestCheckpointWithoutItsLastSliceIsNeitherLoadedNorPublished(t *testing.T) {
	w := own(t, newURLInEachRun(t))
	first, second := w.checkpoint(t), w.checkpoint(t)
	must(t, w.group().Publish(first))
	w.run(t, `DELETE FROM slice WHERE n = 1`)
	if err := w.load(first[0].Checkpoint); !errors.Is(err, host.ErrCorrupt) {
		t.Errorf("load: got %v, want ErrCorrupt", err)
	}
	if err := w.group().Publish(second); err == nil {
		t.Error("publish: got no error")
	}
}
