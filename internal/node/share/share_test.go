package share

// Goal: no item is lost, doubled or forgotten between goroutines. Method: many
// goroutines send to one, under the race detector; then single cases.

import (
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type item struct{ from, number int }

func TestMailboxYieldsEachItemOnceInOrder(t *testing.T) {
	const senders, each = 8, 5_000
	box, done := NewMailbox[item](), make(chan struct{})
	for from := range senders {
		go func() {
			for number := range each {
				box.Put(&item{from, number})
			}
		}()
	}
	var next [senders]int
	timer := time.NewTimer(time.Hour)
	for taken := 0; taken < senders*each; {
		if !box.Wait(done, timer, time.Minute) {
			t.Fatal("Wait returned false, and done is open")
		}
		box.Take(func(i *item) {
			if i.number != next[i.from] {
				t.Fatalf("got item %d of %d, want %d", i.number, i.from, next[i.from])
			}
			next[i.from]++
			taken++
		})
	}
}

func TestItemPutDuringTakeIsTakenByTheNextTake(t *testing.T) {
	box := NewMailbox[int]()
	box.Put(new(1))
	var got []int
	take := func() {
		box.Take(func(n *int) {
			got = append(got, *n)
			if *n < 3 {
				box.Put(new(*n + 1))
			}
		})
	}
	take()
	if len(got) != 1 || len(box.Signal) != 1 {
		t.Fatalf("got %v and %d signals, want [1] and one", got, len(box.Signal))
	}
	take()
	take()
	take()
	if len(got) != 3 {
		t.Fatalf("got %v, want [1 2 3]", got)
	}
}

func TestSetSignalEndsTheNextWait(t *testing.T) {
	signal, timer := NewSignal(), time.NewTimer(time.Hour)
	signal.Set()
	signal.Set()
	if !signal.Wait(nil, timer, 0) {
		t.Fatal("Wait returned false without done")
	}
	if len(signal) != 0 {
		t.Fatal("two calls of Set have ended two waits")
	}
}

func TestWaitEndsAtItsLimit(t *testing.T) {
	timer := time.NewTimer(time.Hour)
	began := time.Now()
	for range 3 {
		if !NewSignal().Wait(nil, timer, time.Millisecond) {
			t.Fatal("Wait returned false without done")
		}
	}
	if took := time.Since(began); took < 3*time.Millisecond || took > time.Minute {
		t.Fatalf("three waits of 1 ms took %v", took)
	}
}

func TestWaitReturnsFalseWhenDoneIsClosed(t *testing.T) {
	done := make(chan struct{})
	close(done)
	for _, wait := range []func(<-chan struct{}, *time.Timer, time.Duration) bool{NewSignal().Wait, NewMailbox[int]().Wait} {
		if wait(done, time.NewTimer(time.Hour), 0) {
			t.Error("Wait returned true, and done is closed")
		}
	}
}

func TestMailboxHoldsABurstInSmallBlocks(t *testing.T) {
	const burst = 10*blockItems + 1
	m := NewMailbox[int]()
	for range 3 { // the later bursts begin in spare memory
		for n := range burst {
			m.Put(&n)
		}
		taken := 0
		m.Take(func(n *int) {
			if *n != taken {
				t.Fatalf("got item %d, want %d", *n, taken)
			}
			taken++
		})
		if places := cap(m.items) + cap(m.spare); taken != burst || places > 3*blockItems || m.Take(nil) {
			t.Fatalf("got %d items and %d remaining places, want %d and at most %d", taken, places, burst, 3*blockItems)
		}
	}
}
