// Package fifo implements a queue that also accepts items at its front.
//
// Invariants:
//
//  1. Pop returns the items in order, from the front.
//  2. A queue keeps no reference to a removed item, and an empty queue keeps the memory of
//     at most emptyMax items.
//
// A queue is not safe for concurrent use.
package fifo

import "slices"

// Queue is a queue without a limit. The zero value is empty.
type Queue[T any] struct {
	items []T
	head  int
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return len(q.items) - q.head }

// Places returns the number of items for which the queue has memory.
func (q *Queue[T]) Places() int { return cap(q.items) }

// At returns the item at a place. The front has place 0.
func (q *Queue[T]) At(i int) *T { return &q.items[q.head+i] }

// Push adds v at the end.
func (q *Queue[T]) Push(v T) { q.items = append(q.items, v) }

// Add adds a zero item at the end and returns it. Add, At and Drop pass a large item without a copy.
func (q *Queue[T]) Add() *T { return Extend(&q.items) }

// Extend makes a list one item longer and returns that item. It is zero if only Clear has shortened the list.
func Extend[T any](list *[]T) *T {
	n := len(*list)
	if n == cap(*list) {
		*list = slices.Grow(*list, 1)
	}
	*list = (*list)[:n+1]
	return &(*list)[n]
}

// Clear empties a list, and keeps its memory.
func Clear[T any](list *[]T) {
	if len(*list) > 0 {
		clear(*list)
		*list = (*list)[:0]
	}
}

// emptyMax is the number of places that an empty queue may keep. After a burst, the queue
// frees its memory.
const emptyMax = 1024

// PushFront adds v at the front.
func (q *Queue[T]) PushFront(v T) {
	if q.head == 0 {
		q.makeRoom()
	}
	q.head--
	q.items[q.head] = v
}

// makeRoom makes free places before the front. Their number grows with the queue, so that
// PushFront takes constant time on average.
func (q *Queue[T]) makeRoom() {
	room := 1 + len(q.items)/2
	items := make([]T, room+len(q.items))
	copy(items[room:], q.items)
	q.items, q.head = items, room
}

// Remove removes and returns the item at a place.
func (q *Queue[T]) Remove(place int) T {
	if place == 0 {
		return q.Pop()
	}
	var zero T
	v := *q.At(place)
	copy(q.items[q.head+place:], q.items[q.head+place+1:])
	q.items[len(q.items)-1] = zero
	q.items = q.items[:len(q.items)-1]
	return v
}

// Prepend adds a list before the front, in its order.
func (q *Queue[T]) Prepend(list []T) {
	if len(list) <= q.head {
		q.head -= len(list)
		copy(q.items[q.head:], list)
		return
	}
	q.items = slices.Concat(list, q.items[q.head:])
	q.head = 0
}

// Pop removes and returns the front. The queue must not be empty.
func (q *Queue[T]) Pop() T {
	v := q.items[q.head]
	q.Drop()
	return v
}

// Drop removes the front. The queue must not be empty.
func (q *Queue[T]) Drop() {
	var zero T
	q.items[q.head] = zero
	q.head++
	if q.head == len(q.items) || q.head >= shiftMin {
		q.shrink()
	}
}

// Front returns the first n items. They are valid until the queue changes.
func (q *Queue[T]) Front(n int) []T { return q.items[q.head:][:n] }

// DropFront removes the first n items.
func (q *Queue[T]) DropFront(n int) {
	clear(q.Front(n))
	q.head += n
	q.shrink()
}

// shiftMin is the number of free places before the front that are worth a move of the items.
const shiftMin = 64

// shrink reuses or frees the places before the front.
func (q *Queue[T]) shrink() {
	switch {
	case q.head == len(q.items) && cap(q.items) > emptyMax:
		q.items, q.head = nil, 0
	case q.head == len(q.items):
		q.items, q.head = q.items[:0], 0
	case q.head >= shiftMin && q.head*2 >= len(q.items):
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items, q.head = q.items[:n], 0
	}
}

// Emptied returns an empty queue that reuses the memory of q. The caller must not use q
// afterwards.
func Emptied[T any](q Queue[T]) Queue[T] {
	if cap(q.items) > emptyMax {
		return Queue[T]{}
	}
	clear(q.items)
	return Queue[T]{items: q.items[:0]}
}
