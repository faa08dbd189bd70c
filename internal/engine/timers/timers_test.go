package timers

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestTimersFireInOrderOfTimeAndArming(t *testing.T) {
	s := New[*[]int]()
	note := func(n int) func(*[]int) { return func(fired *[]int) { *fired = append(*fired, n) } }
	s.Arm(20, note(3))
	s.Arm(10, note(1))
	taken := s.Arm(10, note(9))
	s.Arm(10, note(2))
	s.Arm(30, note(4))
	s.Disarm(taken)
	s.Disarm(s.Arm(5, note(8))) // the first one
	s.Disarm(nil)
	var fired []int
	for now := range msg.Time(26) {
		for a := s.Pop(now); a != nil; a = s.Pop(now) {
			a.Fire(&fired)
		}
	}
	if !slices.Equal(fired, []int{1, 2, 3}) || s.Next() != 30 || s.Len() != 1 {
		t.Errorf("got fired timers %v, and %d as the next of %d, want 1, 2 and 3, and 30 as the only one", fired, s.Next(), s.Len())
	}
}
