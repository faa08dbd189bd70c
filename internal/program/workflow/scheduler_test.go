package workflow

import (
	"runtime"
	"testing"
)

func newScheduler(t *testing.T) *scheduler {
	s := &scheduler{stacks: new(stacks)}
	t.Cleanup(func() {
		s.discard()
		s.unwind()
		s.stacks.trim(0)
	})
	return s
}

func runEntry(s *scheduler) {
	s.begin()
	for !s.suspended {
		if s.runNext() == nil {
			return
		}
	}
}

func TestSuspendedCoroutineContinuesFirstAndAWokenOneWaitsForTheNextRound(t *testing.T) {
	s := newScheduler(t)
	order := ""
	early := s.spawn(func() {
		order += "a"
		s.current.block()
		order += "A"
	})
	s.spawn(func() {
		order += "b"
		early.wake()
		s.suspend()
		order += "B"
	})
	s.spawn(func() { order += "c" })
	s.spawnFirst(func() { order += "0" })
	runEntry(s)
	order += "|"
	runEntry(s)
	if want := "0ab|BcA"; order != want {
		t.Errorf("got %s, want %s", order, want)
	}
}

func TestBrokenCoroutineIsHeldWithItsPanic(t *testing.T) {
	s := newScheduler(t)
	if c := s.runNow(func() { panic("broken") }); !c.held || c.crash.text != "broken" {
		t.Errorf("after a panic: got %+v", c)
	}
	if c := s.runNow(runtime.Goexit); !c.held || c.crash != nil {
		t.Errorf("after Goexit: got %+v", c)
	}
	s.wakeAll()
	if s.runNext() != nil || s.others() != 0 {
		t.Error("a broken coroutine can still run")
	}
}
