package pace

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/census"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: each rule for the room of an admission queue has the effect for which it exists. Method: the test makes the looks, and
// plays the loops and the executors between them.

const milli = time.Millisecond

type stepped struct {
	*AdmissionQueue
	now      time.Duration
	arrivals int // of released calls at the loops
	warnings int
}

func (s *stepped) Command(msg.Partition, msg.Command) { s.arrivals++ }

// newStepped returns a closed admission queue with a long line of calls, whose turns take some time.
func newStepped(form msg.Form, turn time.Duration) *stepped {
	g := NewGate([]msg.Kind{{Name: "order", Form: form}}, new(script), slog.New(slog.DiscardHandler))
	s := &stepped{AdmissionQueue: g.AdmissionQueue("order")}
	s.active.Store(true)
	s.closed.Store(true)
	for key := range 5000 {
		s.calls.add(&call{to: s, request: &msg.Request{Target: msg.Ref{Key: fmt.Sprint(key)}}})
	}
	for range 200 {
		s.Took(turn)
	}
	return s
}

// release makes a look after some time, and returns the number of released calls.
func (s *stepped) release(after time.Duration, quiet bool) int {
	var out released
	s.now += after
	s.arrivals = 0
	s.look(s.now, quiet, &out)
	s.warnings += len(out.warnings)
	return s.arrivals
}

func (s *stepped) execute(turns int) {
	for range turns {
		s.Queued(&msg.Turn{Awaited: true})
		s.Taken()
	}
}

// serve makes looks whose calls get their turns at once, and returns the numbers of those.
func (s *stepped) serve(looks int, every time.Duration, quiet bool) (counts []int) {
	for range looks {
		counts = append(counts, s.release(every, quiet))
		s.execute(s.arrivals)
	}
	return counts
}

func wantCounts(t *testing.T, what string, got []int, want ...int) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: the looks have released %v, want %v", what, got, want)
	}
}

func TestLookReleasesAsMuchAsFitsIntoItsShareOfTheProcessor(t *testing.T) {
	const turn = 49 * time.Microsecond
	wantCounts(t, "updates of 1 ms", newStepped(msg.FormEntity, milli).serve(2, milli, false), 10, 10)
	wantCounts(t, "updates of 5 ms", newStepped(msg.FormEntity, 5*milli).serve(2, milli, false), 2, 2)
	wantCounts(t, "runs", newStepped(msg.FormWorkflow, turn).serve(2, milli, false), 10, 10)
	wantCounts(t, "runs beside other work", newStepped(msg.FormWorkflow, turn).serve(2, 100*milli, false), 40, 40)
}

func TestSlowTurnsAreSpacedOnlyIfTheyCompute(t *testing.T) {
	wantCounts(t, "busy processors", newStepped(msg.FormEntity, 90*milli).serve(4, 50*milli, false), 0, 1, 0, 1)
	wantCounts(t, "a free processor", newStepped(msg.FormEntity, 90*milli).serve(4, 50*milli, true), 1, 2, 3, 4)
}

type counter struct{ turns int }

func (c *counter) Release(*msg.Turn) { c.turns++ }

func TestGateAsksWhetherSlowTurnsWait(t *testing.T) {
	for count, all := range map[census.Count]bool{{Waiting: 5}: true, {Computing: 5}: false} {
		synctest.Test(t, func(t *testing.T) {
			g := NewGate([]msg.Kind{{Name: "order", Form: msg.FormWorkflow}}, &script{lag: 20 * milli, count: count}, slog.New(slog.DiscardHandler))
			defer g.Stop()
			l, executors := g.AdmissionQueue("order"), new(counter)
			g.mu.Lock()
			l.close()
			g.mu.Unlock()
			for range 200 {
				l.Took(time.Second)
				l.Hold(executors, &msg.Turn{Message: new(msg.Message)})
			}
			time.Sleep(time.Second)
			if got := g.Stats()[0].Runs; (got == 0) != all {
				t.Errorf("with %+v, %d of 200 runs are held after a second", count, got)
			}
		})
	}
}

func TestWaveOfTurnsDelaysNewWorkForAWhile(t *testing.T) {
	s := newStepped(msg.FormEntity, milli)
	s.execute(10_000)
	got := s.serve(40, milli, false)
	wantCounts(t, "after the wave", got[:3], 1, 1, 1)
	wantCounts(t, "later", got[38:], 10, 10)
	s.execute(10_000)
	for range 5 {
		s.arrived.Add(int32(s.release(milli, true)))
	}
	wantCounts(t, "after a free processor", s.serve(1, milli, false), 10)
}

func TestCallsThatHaveNoTurnYetHoldOthersBackForAWhile(t *testing.T) {
	for _, every := range []time.Duration{10 * milli, 200 * milli} {
		s := newStepped(msg.FormEntity, 99*time.Microsecond)
		var got []int
		for range 11 {
			got = append(got, s.release(every, false))
		}
		if slices.Max(got[2:7]) > 0 || slices.Max(got[7:]) == 0 {
			t.Errorf("looks every %v have released %v, want a pause that ends", every, got)
		}
	}
}

func TestWorkTricklesWhileLoopsOrExecutorsAreBehind(t *testing.T) {
	s := newStepped(msg.FormEntity, milli)
	s.gate.NoteBehind(true)
	wantCounts(t, "a loop", s.serve(4, 15*milli, false), 0, 10, 0, 10)
	s = newStepped(msg.FormEntity, milli)
	s.queued.Store(1000)
	wantCounts(t, "the executors", s.serve(4, 150*milli, false), 0, 1, 0, 1)
}

func TestRunsTrickleWhileTheLogStallsButNotIfItIsAlwaysSlow(t *testing.T) {
	for _, c := range []struct {
		form  msg.Form
		usual time.Duration
		want  []int
	}{
		{msg.FormWorkflow, milli, []int{1, 0, 1, 0}},
		{msg.FormWorkflow, 100 * milli, []int{1, 1, 1, 1}},
		{msg.FormEntity, milli, []int{10, 10, 10, 10}}, // a call needs no turn after the write
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStepped(c.form, milli)
			for range 50 {
				s.gate.Write(func() { time.Sleep(c.usual) })
			}
			time.Sleep(time.Second) // an idle log does not stall
			s.now = s.gate.now()
			s.lookedAt = s.now
			s.gate.Write(func() { wantCounts(t, "during a write", s.serve(4, 15*milli, false), c.want...) })
			wantCounts(t, "after it", s.serve(2, milli, false), c.want[0], c.want[0])
		})
	}
}

func TestKindBeginsSlowlyAfterItsActivitiesWerePaced(t *testing.T) {
	s := newStepped(msg.FormWorkflow, time.Microsecond)
	s.gate.paced = []string{"order"}
	s.release(milli, false)
	s.gate.paced = nil
	wantCounts(t, "runs", s.serve(3, milli, false), 1, 2, 3)
}

func TestLongWaitIsLoggedOnceAMinute(t *testing.T) {
	s := newStepped(msg.FormEntity, milli)
	for _, c := range []struct{ seconds, want int }{{5, 0}, {55, 1}, {10, 2}} {
		if s.serve(c.seconds, time.Second, false); s.warnings != c.want {
			t.Errorf("got %d warnings after %v, want %d", s.warnings, s.now, c.want)
		}
	}
}

func TestOnlyALongLineOrALongWaitHoldsWork(t *testing.T) {
	for _, c := range []struct {
		queued int32
		waited time.Duration
		turn   msg.MessageKind
		holds  bool
	}{
		{100, 60 * milli, 0, true},
		{100, 40 * milli, 0, false},
		{10, 300 * milli, 0, true},
		{10, 200 * milli, 0, false},
		{5, time.Second, 0, false},
		{100, 0, msg.MessageSend, true},
		{10, 0, msg.MessageSend, false},
		{10, 0, msg.MessageTimer, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := NewGate([]msg.Kind{{Name: "order", Form: msg.FormWorkflow}}, new(script), slog.New(slog.DiscardHandler))
			defer g.Stop()
			l := g.AdmissionQueue("order")
			l.queued.Store(c.queued)
			l.Waited(c.waited)
			holds := !g.IsOpen()
			if c.waited == 0 {
				holds = l.Hold(new(counter), &msg.Turn{Message: &msg.Message{Kind: c.turn}})
			}
			if holds != c.holds {
				t.Errorf("%+v: holds is %v", c, holds)
			}
		})
	}
}

func TestHastyCallersDoNotProlongShedding(t *testing.T) {
	l := newCallLine(nil)
	l.noteGivenUp(new(call), 2*time.Second, 0)
	l.noteGivenUp(new(call), 10*milli, time.Second)
	if l.isShedding(2 * time.Second) {
		t.Error("shedding has not lapsed")
	}
}

func TestOnlyCallersThatGiveUpInARowAreAFlood(t *testing.T) {
	for gap, want := range map[time.Duration]uint64{milli: 1, 1500 * milli: 0} {
		l, now := newCallLine(map[msg.Waiter]*call{}), time.Duration(0)
		for range 300 {
			now += gap
			l.noteGivenUp(new(call), 2*time.Second, now)
		}
		l.add(&call{to: new(stepped), request: new(msg.Request), since: now, limit: 2 * time.Second})
		if l.shed(now+200*milli, new(released)); l.shedCount != want {
			t.Errorf("with gaps of %v, %d calls were shed after a tenth of their time, want %d", gap, l.shedCount, want)
		}
	}
}

func TestTurnsThatWaitCauseNoWarning(t *testing.T) {
	s := newStepped(msg.FormEntity, time.Second)
	if s.serve(10, time.Second, true); s.warnings > 0 {
		t.Errorf("got %d warnings", s.warnings)
	}
}
