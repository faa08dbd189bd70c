package share

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// worker is a desk with a goroutine. Each turn processes a few items, as a loop does.
type worker struct {
	desk    *Desk[item]
	done    chan struct{}
	ended   sync.WaitGroup
	working bool // a turn runs; without a lock, for the race detector
	budget  int  // items of one turn
	waiting []item
	taken   []item
	wait    time.Duration // result of turns; 0: none
	turns   int
	took    func() // called in a turn; nil: none
}

func newWorker(budget int) *worker {
	w := &worker{done: make(chan struct{}), budget: budget}
	w.desk = NewDesk[item](func() msg.Time { return msg.TimeOf(time.Now()) }, w.turn)
	return w
}

func (w *worker) turn() (ready bool, wait time.Duration) {
	if w.working {
		panic("two turns at once")
	}
	w.working = true
	defer func() { w.working = false }()
	w.turns++
	w.desk.Collect(func(i *item) { w.waiting = append(w.waiting, *i) })
	n := min(w.budget, len(w.waiting))
	w.taken, w.waiting = append(w.taken, w.waiting[:n]...), w.waiting[n:]
	if w.took != nil {
		w.took()
	}
	return len(w.waiting) > 0, w.wait
}

// start starts the desk's own goroutine.
func (w *worker) start() {
	w.ended.Go(func() {
		timer := time.NewTimer(time.Hour)
		for {
			if ready, wait := w.desk.Turn(); !ready && !w.desk.Wait(w.done, timer, wait) {
				return
			}
			w.desk.Gather()
		}
	})
}

func (w *worker) stop() {
	close(w.done)
	w.ended.Wait()
}

// TestDeskProcessesEachItemOnceInOrder sends items from many goroutines. Half of them
// use Drive, and so run turns themselves. Turns must not overlap.
func TestDeskProcessesEachItemOnceInOrder(t *testing.T) {
	const senders, each = 8, 3_000
	w := newWorker(3)
	w.start()
	var sending sync.WaitGroup
	for from := range senders {
		sending.Go(func() {
			for number := range each {
				if from%2 == 0 {
					w.desk.Drive(&item{from, number})
				} else {
					w.desk.Put(&item{from, number})
				}
			}
		})
	}
	sending.Wait()
	for deadline := time.Now().Add(time.Minute); ; {
		w.desk.Exclude(func() {
			if len(w.taken) == senders*each || time.Now().After(deadline) {
				deadline = time.Time{}
			}
		})
		if deadline.IsZero() {
			break
		}
	}
	w.stop()
	var next [senders]int
	for _, i := range w.taken {
		if i.number != next[i.from] {
			t.Fatalf("got item %d of %d, want %d", i.number, i.from, next[i.from])
		}
		next[i.from]++
	}
	if len(w.taken) != senders*each {
		t.Fatalf("%d items were taken, want %d", len(w.taken), senders*each)
	}
}

func TestDriveRunsTheTurnOfAnIdleDesk(t *testing.T) {
	w := newWorker(10)
	w.desk.Drive(&item{1, 1})
	if len(w.taken) != 1 || len(w.desk.Signal) > 0 {
		t.Fatalf("%d items were taken and %d signals set, want the item taken and the desk's goroutine asleep", len(w.taken), len(w.desk.Signal))
	}
}

// TestDriveWakesTheDeskForRemainingWork: the desk's goroutine wakes up for items that
// one call of Drive leaves, for items that arrive meanwhile, and for work that becomes due.
func TestDriveWakesTheDeskForRemainingWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorker(1)
		for n := range drivenMax {
			w.desk.Put(&item{0, n})
		}
		<-w.desk.Signal
		w.desk.Drive(&item{0, drivenMax})
		if len(w.taken) != drivenMax || len(w.desk.Signal) == 0 {
			t.Fatalf("%d of %d items were taken, and the signal for the others is not set", len(w.taken), drivenMax+1)
		}
		<-w.desk.Signal

		w.took = func() { w.took = nil; w.desk.Drive(&item{0, 3}) } // as another goroutine might
		w.desk.Drive(&item{0, 2})
		if len(w.desk.Signal) == 0 {
			t.Fatal("an item arrived during a turn, and the signal is not set")
		}
		w.start()
		synctest.Wait()
		if want := drivenMax + 3; len(w.taken) != want {
			t.Fatalf("%d items were taken, want %d", len(w.taken), want)
		}

		w.desk.Exclude(func() { w.wait = time.Hour })
		w.desk.Drive(&item{0, 4})
		synctest.Wait()
		turns := w.turns
		w.desk.Exclude(func() { w.wait = 0 })
		time.Sleep(time.Hour + time.Second)
		synctest.Wait()
		if w.turns != turns+1 {
			t.Errorf("%d turns when work was due after an hour, want 1", w.turns-turns)
		}
		w.stop()
	})
}

func TestNoTurnRunsDuringExclude(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorker(1)
		w.start()
		excluded := false
		w.desk.Exclude(func() {
			w.desk.Drive(&item{0, 1})
			excluded = len(w.taken) == 0
		})
		synctest.Wait()
		if !excluded || len(w.taken) != 1 {
			t.Errorf("a turn ran during Exclude: %v; %d items after it, want 1", !excluded, len(w.taken))
		}
		w.stop()
	})
}

func TestIfIdleOvertakesNoItemAndNoTurn(t *testing.T) {
	w, calls := newWorker(1), 0
	try := func() { w.desk.IfIdle(func() { calls++ }) }
	w.took = try
	w.desk.Put(&item{0, 1})
	try()
	if w.desk.Turn(); calls != 0 {
		t.Fatalf("got %d calls at a busy desk, want none", calls)
	}
	if try(); calls != 1 {
		t.Errorf("got %d calls at an idle desk, want 1", calls)
	}
}

// TestTurnIsNeverEarlierThanItsItems has items that are their times of arrival. Each turn brings the next.
func TestTurnIsNeverEarlierThanItsItems(t *testing.T) {
	var desk *Desk[msg.Time]
	clock := msg.Time(1)
	desk = NewDesk[msg.Time](func() msg.Time { return clock }, func() (bool, time.Duration) {
		var arrived msg.Time
		if now := desk.Collect(func(at *msg.Time) { arrived = *at }); now < arrived {
			t.Errorf("a turn at %d has an item of %d", now, arrived)
		}
		clock++
		desk.Put(&clock)
		return true, 0
	})
	desk.Drive(&clock)
	desk.Turn()
}

// TestExpectedCallersShareTurns wakes all callers at once, as a sync does. Without Gather, nearly each
// item has a turn of its own.
func TestExpectedCallersShareTurns(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		const rounds = 100
		w, items := newWorker(1000), 0
		w.start()
		for round := range rounds {
			callers := 32 + round
			w.desk.Expect(callers)
			for from := range callers {
				go w.desk.Put(&item{from, round})
			}
			items += callers
			synctest.Wait()
		}
		w.stop()
		if len(w.taken) != items || w.turns > items/2 {
			t.Errorf("%d turns took %d of %d items, want all in at most half as many turns", w.turns, len(w.taken), items)
		}
	})
}

func TestDeskStopsYieldingWithoutACrowd(t *testing.T) {
	desk := newWorker(1).desk
	desk.Expect(crowdMin)
	desk.Gather()
	desk.Expect(1)
	if desk.crowded.Load() {
		t.Error("the desk is crowded after a yield in vain and one answer")
	}
}
