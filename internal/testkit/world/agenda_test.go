//go:build integration

package world

import (
	"testing"
	"time"
)

func TestAgendaReturnsEventsInOrder(t *testing.T) {
	var a agenda
	var got []int
	for n, at := range []time.Duration{5, 1, 3, 1, 9, 3, 1} {
		a.plan(at, nil, func() { got = append(got, n) })
	}
	for e, ok := a.next(); ok; e, ok = a.next() {
		e.do()
	}
	want := []int{1, 3, 6, 2, 5, 0, 4}
	for n := range want {
		if got[n] != want[n] {
			t.Fatalf("got %v, want %v: by time, and then in the order of planning", got, want)
		}
	}
}
