package share

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Desk is a mailbox with the function that processes its items, in turns. The
// desk's own goroutine runs most turns; a goroutine that brings an item to an idle
// desk may run them, too. It is safe for concurrent use. Make it with NewDesk.
type Desk[T any] struct {
	*Mailbox[T]

	now  func() msg.Time
	turn func() (ready bool, wait time.Duration)

	crowded atomic.Bool // see Expect

	working sync.Mutex // held during a turn
	at      msg.Time   // the last result of Collect; 0 before the first in a call of Turn or Drive
	due     msg.Time   // when the desk's own goroutine wakes up by itself; 0: never
}

// NewDesk returns a desk. The turn function takes items with Collect. It
// reports whether another turn has something to do now, and returns how long the
// desk may wait otherwise; 0 is for ever.
func NewDesk[T any](now func() msg.Time, turn func() (ready bool, wait time.Duration)) *Desk[T] {
	return &Desk[T]{Mailbox: NewMailbox[T](), now: now, turn: turn}
}

// Collect is Take for the turn function. It returns the time of the turn, which is not before the arrival of
// any item: an item may say how long ago something happened, and an earlier time would date that too early.
func (d *Desk[T]) Collect(take func(*T)) msg.Time {
	if d.Take(take) || d.at == 0 {
		d.at = d.now()
	}
	return d.at
}

// Exclude calls a function during which no turn runs.
func (d *Desk[T]) Exclude(do func()) {
	d.working.Lock()
	defer d.working.Unlock()
	do()
}

// IfIdle is Exclude if no turn runs and the mailbox is empty. Otherwise it does nothing.
func (d *Desk[T]) IfIdle(do func()) {
	if d.length.Load() > 0 || !d.working.TryLock() {
		return
	}
	defer d.working.Unlock()
	do()
}

// Turn runs a turn on the desk's own goroutine, after those of others. It returns
// the results of the turn function.
func (d *Desk[T]) Turn() (ready bool, wait time.Duration) {
	d.working.Lock()
	defer d.working.Unlock()
	d.at = 0
	ready, wait = d.turn()
	d.due = after(d.at, wait)
	return ready, wait
}

// Expect notes that a turn has woken a number of goroutines, which may soon bring items.
func (d *Desk[T]) Expect(woken int) {
	if woken >= crowdMin {
		d.crowded.Store(true)
	}
}

// crowdMin is the number of goroutines whose turns cost more than a yield in vain.
const crowdMin = 4

// Gather lets expected goroutines bring their items. The desk's own goroutine calls it after Wait: Go runs
// a woken goroutine before all others that are runnable, so each item would get a turn of its own.
// Once Gather has yielded in vain, it returns at once until the next Expect.
func (d *Desk[T]) Gather() {
	if !d.crowded.Swap(false) {
		return
	}
	before := d.length.Load()
	runtime.Gosched()
	if d.length.Load() != before {
		d.crowded.Store(true)
	}
}

// drivenMax bounds the turns that one call of Drive runs: a turn may put an item
// into its own mailbox.
const drivenMax = 4

// Drive adds an item and runs turns, unless one is running. It wakes the desk's own
// goroutine if work is left, or due before that goroutine wakes up by itself.
func (d *Desk[T]) Drive(item *T) {
	d.add(func(place *T) { *place = *item }) // without a signal: the item is taken here, or Set is called below
	if !d.working.TryLock() {
		d.Set()
		return
	}
	defer d.working.Unlock()
	d.at = 0
	ready, wait := d.turn()
	for n := 1; ready && n < drivenMax; n++ {
		ready, wait = d.turn()
	}
	if due := after(d.at, wait); ready || due > 0 && (d.due == 0 || due < d.due) {
		d.Set()
	}
}

// after returns when a wait ends; 0 if it has no end.
func after(now msg.Time, wait time.Duration) msg.Time {
	if wait == 0 {
		return 0
	}
	return now.Add(wait)
}
