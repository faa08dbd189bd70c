package fair

import (
	"iter"

	"github.com/holdfast-io/holdfast/internal/base/chain"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Link is the place of an item in a line. It is a field of the item. Outside of a line, the item may use the
// embedded link for another list.
type Link[T any] struct {
	chain.Link[T]
	entry *entry // nil: the item has no permit, or is in no line
}

// Line has items that wait, each for an attempt. The zero value is empty.
type Line[T any] struct {
	plain, permitted chain.List[T] // in the order of arrival
	turns            turns         // orders permitted
	plainIsNext      bool
}

// Queue returns the queue whose permit an attempt has, or "".
func Queue(r *msg.TaskRun) string {
	if r.Ticket == nil {
		return ""
	}
	return r.Ticket.Queue
}

// Since returns the time from which an attempt could have begun.
func Since(r *msg.TaskRun) msg.Time { return max(r.Task.Asked, r.Task.Due) }

// Len returns the number of items.
func (l *Line[T]) Len() int { return l.plain.Len() + l.permitted.Len() }

// Push adds an item.
func (l *Line[T]) Push(link *Link[T], item T, r *msg.TaskRun) {
	if Queue(r) == "" {
		l.plain.Push(&link.Link, item)
		return
	}
	l.permitted.Push(&link.Link, item)
	link.entry = l.turns.add(item, r)
}

// Return adds an item that has had its turn in vain. It waits for no other round.
func (l *Line[T]) Return(link *Link[T], item T, r *msg.TaskRun) {
	l.plainIsNext = Queue(r) == ""
	if l.plainIsNext {
		l.plain.PushFront(&link.Link, item)
		return
	}
	l.permitted.PushFront(&link.Link, item)
	link.entry = l.turns.add(item, r)
	l.turns.advance(link.entry.key)
}

// First returns the item whose turn it is, or the zero value.
func (l *Line[T]) First() T {
	if l.permitted.Len() == 0 || (l.plainIsNext && l.plain.Len() > 0) {
		return l.plain.First()
	}
	return l.turns.first().item.(T)
}

// Best returns the first item with a permit, or the zero value.
func (l *Line[T]) Best() (item T) {
	if l.permitted.Len() > 0 {
		item = l.turns.first().item.(T)
	}
	return item
}

// Fronts returns the items without and with a permit that have waited longest, or zero values.
func (l *Line[T]) Fronts() (plain, permitted T) { return l.plain.First(), l.permitted.First() }

// Plain yields the items without a permit, the oldest first.
func (l *Line[T]) Plain() iter.Seq[T] { return l.plain.All() }

// Take removes the item of First, and ends its turn.
func (l *Line[T]) Take(link *Link[T]) {
	l.plainIsNext = link.entry != nil
	if l.plainIsNext {
		l.turns.charge(link.entry)
	}
	l.Remove(link)
}

// Remove removes an item, if it is in the line.
func (l *Line[T]) Remove(link *Link[T]) {
	if link.entry == nil {
		l.plain.Remove(&link.Link)
		return
	}
	l.permitted.Remove(&link.Link)
	l.turns.remove(link.entry)
	link.entry = nil
}
