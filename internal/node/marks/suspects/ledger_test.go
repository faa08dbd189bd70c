package suspects

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks"
)

func TestRunsWaitForTheirMarksFromTheSecondCrashOn(t *testing.T) {
	var l Ledger
	l.TakeOver(1, 1)
	early, wait := l.Begin(1, 3, msg.Fingerprint{1}, msg.Trial{})
	if _, _, ok := l.Marks(); wait || ok {
		t.Fatalf("after one crash: got wait %v and marks %v, want neither", wait, ok)
	}
	l.TakeOver(2, 2)
	late, wait := l.Begin(2, 4, msg.Fingerprint{2}, msg.Trial{Deaths: 1})
	memory, covered, _ := l.Marks()
	found, blamed := Judge(marks.Read(memory))
	want := []Suspect{{4, msg.Fingerprint{2}, 2}, {3, msg.Fingerprint{1}, 1}}
	if !wait || covered != late || !slices.Equal(found, want) || len(blamed) > 0 {
		t.Fatalf("got wait %v, ticket %d, suspects %v, blamed %v; want true, %d, %v, none", wait, covered, found, blamed, late, want)
	}
	if _, _, ok := l.Marks(); ok {
		t.Error("got the same marks twice")
	}
	l.End(early)
	memory, _, _ = l.Marks()
	if _, blamed := Judge(marks.Read(memory)); len(blamed[4]) != 1 {
		t.Errorf("got blamed %v, want the run that is left", blamed)
	}
}

func TestEachOfManyRunsIsMarkedWhenItStarts(t *testing.T) {
	var l Ledger
	l.TakeOver(1, 2)
	const runs = 2*storedMax + 1
	for n := range runs {
		l.Begin(1, msg.Partition(n+1), msg.Fingerprint{}, msg.Trial{})
	}
	for started := Ticket(0); started < runs; {
		memory, covered, ok := l.Marks()
		found := marks.Read(memory)
		if !ok || len(found) > storedMax {
			t.Fatalf("after %d runs: got %d marks, %v", started, len(found), ok)
		}
		for ; started < covered; started++ {
			if !slices.Contains(found, marks.Found{Partition: msg.Partition(started + 1)}) {
				t.Fatalf("run %d starts without a mark", started+1)
			}
		}
	}
}

func TestNodeIsCalmWhenTheRunsOfItsFirstMinuteHaveEnded(t *testing.T) {
	var l Ledger
	l.TakeOver(0, 1)
	if l.Calm(after(0, CalmAfter-time.Second)) {
		t.Error("calm within the first minute")
	}
	slow, _ := l.Begin(1, 0, msg.Fingerprint{1}, msg.Trial{})
	later := after(0, 2*CalmAfter)
	l.Begin(later, 0, msg.Fingerprint{2}, msg.Trial{})
	if l.Calm(later) {
		t.Error("calm while an early run is in progress")
	}
	if endless := l; !endless.Calm(after(0, calmMax)) {
		t.Error("not calm after an hour")
	}
	if l.End(slow); !l.Calm(later) || l.Calm(later) || l.Active() {
		t.Error("want calm once after the early run has ended")
	}
}

func TestGateKeepsTheSuspectsOfEachLogGroup(t *testing.T) {
	g := NewGate[int](1, nil)
	found := []Suspect{{0, msg.Fingerprint{1}, 1}, {1, msg.Fingerprint{2}, 1}, {2, msg.Fingerprint{3}, 1}}
	for own := range msg.Partition(2) {
		g.Inherit(1, found, func(p msg.Partition) bool { return p == own })
	}
	for _, s := range found {
		if got, want := g.Passes(func() msg.Fingerprint { return s.Input }), s.Partition == 2; got != want {
			t.Errorf("input of partition %d: got passes %v, want %v", s.Partition, got, want)
		}
	}
}

func TestSurvivorLosesItsDeathsAndDoesNotDelayTheCalm(t *testing.T) {
	var l Ledger
	l.TakeOver(1, 2)
	l.Begin(1, 3, msg.Fingerprint{1}, msg.Trial{Deaths: 4})
	other, _ := l.Begin(1, 4, msg.Fingerprint{2}, msg.Trial{Deaths: 4})
	l.Marks()
	l.Survive(msg.Fingerprint{1})
	memory, _, _ := l.Marks()
	found, _ := Judge(marks.Read(memory))
	if want := []Suspect{{4, msg.Fingerprint{2}, 5}, {3, msg.Fingerprint{1}, 1}}; !slices.Equal(found, want) {
		t.Errorf("got suspects %v, want %v", found, want)
	}
	if l.Calm(after(1, CalmAfter)) {
		t.Error("the node is calm beside a run that has not survived")
	}
	l.End(other)
	if !l.Calm(after(1, CalmAfter)) {
		t.Error("the node is not calm, although only the survivor runs")
	}
}
