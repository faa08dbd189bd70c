package suspects

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// TestWithdrawnTaskDoesNotStart also checks that a withdrawn task which has started does not
// keep the gate closed.
func TestWithdrawnTaskDoesNotStart(t *testing.T) {
	suspect, other := msg.Fingerprint{1}, msg.Fingerprint{2}
	g := NewGate[string](1, []Suspect{{Input: suspect, Deaths: 1}})
	task := func(input msg.Fingerprint) Run[string] { return Run[string]{Input: input, Task: true} }
	g.Submit(task(other))
	g.Submit(task(suspect))
	if begun := g.Begin(2); len(begun) != 1 || begun[0].Input != suspect {
		t.Fatalf("started %v, want the suspect", begun)
	}
	g.Withdraw(other)
	g.Withdraw(suspect)
	if begun := g.Begin(3); len(begun) > 0 || !g.Open() {
		t.Errorf("started %v, open is %v; want none, and true", begun, g.Open())
	}
}

func TestAbsentSuspectDelaysOtherRunsOnlyShortly(t *testing.T) {
	g := NewGate[string](1, []Suspect{{Input: msg.Fingerprint{1}, Deaths: 1}})
	g.Submit(Run[string]{Input: msg.Fingerprint{2}})
	if begun := g.Begin(2); len(begun) > 0 || g.Next() != after(1, arriveMax) {
		t.Fatalf("started %v, next at %d; want none, next after arriveMax", begun, g.Next())
	}
	if begun := g.Begin(g.Next()); len(begun) != 1 || !g.Open() || passes(g) {
		t.Errorf("started %v, open is %v; want the other run, and true", begun, g.Open())
	}
	if g.Begin(after(1, knownMax+time.Second)); !passes(g) {
		t.Error("the suspect is not forgotten")
	}
}

func TestNewGateWaitsLongerOnlyWhileASuspectOfSeveralDeathsIsAbsent(t *testing.T) {
	for deaths, want := range map[uint8]time.Duration{1: arriveMax, 2: 200 * time.Millisecond, 4: 800 * time.Millisecond, 5: time.Second} {
		g := NewGate[string](1, []Suspect{{Input: msg.Fingerprint{1}, Deaths: deaths}, {Input: msg.Fingerprint{2}, Deaths: 1}})
		absent := time.Duration(g.Next() - 1)
		g.Submit(Run[string]{Input: msg.Fingerprint{1}})
		if arrived := time.Duration(g.Next() - 1); absent != want || arrived != arriveMax {
			t.Errorf("%d deaths: the gate waits for %v, and after the arrival for %v; want %v and %v", deaths, absent, arrived, want, arriveMax)
		}
	}
}

// A suspect arrives after the gate of a new process has stopped waiting for it.
func TestLateSuspectStartsSoonInAnIdleProcess(t *testing.T) {
	for _, idle := range []time.Duration{arriveMax, time.Hour} {
		for deaths := range uint8(2 * CompanyMax) {
			g := NewGate[string](1, []Suspect{{Input: msg.Fingerprint{1}, Deaths: deaths + 1}})
			arrived := after(1, idle)
			g.Begin(arrived)
			g.Submit(Run[string]{Input: msg.Fingerprint{1}})
			now := arrived
			for len(g.Begin(now)) == 0 {
				now = g.Next()
			}
			if waited, most := time.Duration(now-arrived), min(idle, closedMax)+drainMax; waited > most {
				t.Errorf("%d deaths, idle for %v: the suspect waited for %v, want at most %v", deaths+1, idle, waited, most)
			}
		}
	}
}

func TestPauseEndsWithTheLastSuspectOnTrial(t *testing.T) {
	first, second := msg.Fingerprint{1}, msg.Fingerprint{2}
	g := NewGate[string](1, []Suspect{{Input: first, Deaths: 5}, {Input: second, Deaths: 5}})
	g.Submit(Run[string]{Input: first})
	g.Submit(Run[string]{Input: second})
	g.Begin(1)
	opened := g.Next()
	if g.Begin(opened); g.Next() != after(opened, pause) {
		t.Errorf("the next search begins after %v while the first suspect runs, want %v", time.Duration(g.Next()-opened), pause)
	}
	if look := g.Ended(first); !look || g.Next() != after(opened, closedMax) {
		t.Errorf("got %v, and the next search after %v; want true and %v", look, time.Duration(g.Next()-opened), closedMax)
	}
}

// passes reports whether the suspect passes the gate.
func passes(g *Gate[string]) bool {
	return g.Passes(func() msg.Fingerprint { return msg.Fingerprint{1} })
}
