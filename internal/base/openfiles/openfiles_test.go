package openfiles

import "testing"

// Package baddays tests processes that run out of files.
func TestReserveIsAQuarterWithinBounds(t *testing.T) {
	for limit, want := range map[int]int{40: 20, 200: 64, 1024: 256, 1 << 20: 1024} {
		if got := reserveOf(limit); got != want {
			t.Errorf("limit %d: got %d, want %d", limit, got, want)
		}
	}
}
