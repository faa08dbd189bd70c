package clientwire

// waitingSlots take 32 KiB. With half as many callers, few requests find their slot taken.
const waitingSlots = OpenMax / 2

// Waiting maps the numbers of requests without an answer to their waiters. A client counts its requests,
// so nearly all find a slot without a hash. The zero value is empty. It is not safe for concurrent use.
type Waiting[T any] struct {
	count  int
	others map[uint64]*T // their slot was taken
	slots  [waitingSlots]struct {
		number uint64
		waiter *T
	}
}

// Len returns the number of waiters.
func (w *Waiting[T]) Len() int { return w.count }

// Find returns the waiter of a number, or nil.
func (w *Waiting[T]) Find(number uint64) *T {
	if s := &w.slots[number%waitingSlots]; s.waiter != nil && s.number == number {
		return s.waiter
	}
	return w.others[number]
}

// Add adds the waiter of a number that has none.
func (w *Waiting[T]) Add(number uint64, waiter *T) {
	w.count++
	if s := &w.slots[number%waitingSlots]; s.waiter == nil {
		s.number, s.waiter = number, waiter
		return
	}
	if w.others == nil {
		w.others = map[uint64]*T{}
	}
	w.others[number] = waiter
}

// Remove removes and returns the waiter of a number, or returns nil.
func (w *Waiting[T]) Remove(number uint64) *T {
	waiter := w.Find(number)
	if waiter == nil {
		return nil
	}
	w.count--
	if s := &w.slots[number%waitingSlots]; s.waiter != nil && s.number == number {
		s.waiter = nil
	} else {
		delete(w.others, number)
	}
	return waiter
}

// RemoveAll removes and returns all waiters, in no order.
func (w *Waiting[T]) RemoveAll() map[uint64]*T {
	all := w.others
	if all == nil {
		all = map[uint64]*T{}
	}
	for _, s := range &w.slots {
		if s.waiter != nil {
			all[s.number] = s.waiter
		}
	}
	*w = Waiting[T]{}
	return all
}
