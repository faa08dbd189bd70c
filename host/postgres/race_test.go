//go:build integration

package postgres

// Goal: nothing that Append confirmed is lost, and no frame is stored twice, when connections
// break, the server restarts or the group changes hands. Method: writers count up
// in the payloads of frames while a test disturbs them; then the log is read.

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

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
