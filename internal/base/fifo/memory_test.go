package fifo

import (
	"math/rand/v2"
	"testing"
)

// TestQueueKeepsMemoryOnlyForItsItems pushes and pops at random, so that the queue is
// hardly ever empty. Its memory stays bounded, and popped items are not kept.
func TestQueueKeepsMemoryOnlyForItsItems(t *testing.T) {
	const itemsMax, placesMax = 50, 256
	random := rand.New(rand.NewPCG(1, 2))
	var q Queue[*int]
	for range 100_000 {
		if q.Len() > 0 && (random.IntN(2) == 0 || q.Len() == itemsMax) {
			q.Pop()
		} else {
			q.Push(new(int))
		}
	}
	if q.Places() > placesMax {
		t.Errorf("got %d places for at most %d items, want at most %d", q.Places(), itemsMax, placesMax)
	}
	kept := 0
	for _, item := range q.items[:cap(q.items)] {
		if item != nil {
			kept++
		}
	}
	if kept != q.Len() {
		t.Errorf("the memory has %d items, want %d", kept, q.Len())
	}
}

func TestDropFrontRemovesTheItemsOfFrontAndLeavesZeros(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var q Queue[int]
	added, dropped := 0, 0
	for range 1000 {
		for range random.IntN(100) {
			added++
			*q.Add() += added
		}
		n := random.IntN(q.Len() + 1)
		for _, item := range q.Front(n) {
			dropped++
			if item != dropped {
				t.Fatalf("got item %d, want %d", item, dropped)
			}
		}
		q.DropFront(n)
		if q.Len() != added-dropped {
			t.Fatalf("got %d items, want %d", q.Len(), added-dropped)
		}
	}
}

func TestAddReturnsAZeroItemAtTheEnd(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var q Queue[int]
	for n := 1; n < 100_000; n++ {
		switch choice := random.IntN(6); {
		case choice == 0:
			q.PushFront(n)
		case choice < 3 || q.Len() == 0:
			item := q.Add()
			if *item != 0 || item != q.At(q.Len()-1) {
				t.Fatalf("step %d: got item %d, want the last one with 0", n, *item)
			}
			*item = n
		case choice == 3:
			q.Remove(random.IntN(q.Len()))
		default:
			q.Drop()
		}
	}
}
