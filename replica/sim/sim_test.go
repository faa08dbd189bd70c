package sim

// Each test has a claim that holds without a fault. The simulator must break it with that fault,
// and shrink the failure to it.

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// counter is a system in which n1 stores the numbers 1 to 20 and sends them to n2, which delivers them.
func counter(send func(*replica.Link[int], replica.ID, int)) replica.System[int, int] {
	return replica.NewSystem(func(c *replica.Context, deliver func(int)) (timer *replica.Timer) {
		count := 0
		store := replica.NewStore(c, func(n int) { count = n })
		link := replica.NewLink(c, func(_ replica.ID, n int) { deliver(n) })
		timer = replica.NewTimer(c, func() {
			if count++; c.Self() == 1 && count <= 20 {
				store.Append(count)
				send(link, 2, count)
				timer.Set(10 * time.Millisecond)
			}
		})
		timer.Set(10 * time.Millisecond)
		return timer
	}, func(*replica.Timer, int) {})
}

func scenario(faults replica.Faults, holds func(got []int, quiet bool) bool) Scenario[int, int] {
	return Scenario[int, int]{
		Config: Config{Nodes: 2, Faults: faults, Storm: 200 * time.Millisecond}, Calm: 10 * time.Millisecond,
		System: counter((*replica.Link[int]).Send),
		Check: func(h replica.History[int]) error {
			if !holds(h.Delivered[1], h.Quiet) {
				return errors.New("broken")
			}
			return nil
		},
	}
}

func complete(got []int, quiet bool) bool { return !quiet || len(got) == 20 }
func ordered(got []int, _ bool) bool      { return slices.IsSorted(got) }
func distinct(got []int, _ bool) bool {
	return len(slices.Compact(slices.Sorted(slices.Values(got)))) == len(got)
}

func wantFault(t *testing.T, s Scenario[int, int], kind FaultKind) {
	t.Helper()
	f, failed := errors.AsType[*Failure](s.Search(200))
	if !failed || len(f.Faults) != 1 || f.Faults[0].Kind != kind {
		t.Fatalf("got %#v, want a failure with one %s", f, kind)
	}
	var traces [2]strings.Builder
	for i := range traces {
		s.Trace = Print(&traces[i])
		if err := s.Repeat(f); err == nil || err.Error() != f.Error() {
			t.Errorf("%v repeats as %v, want %v", f.Faults, err, f)
		}
	}
	if a, b := traces[0].String(), traces[1].String(); a != b || !strings.HasPrefix(a, "    0.000ms n1 starts\n") {
		t.Errorf("got the traces\n%s\nand\n%s", a, b)
	}
}

func TestEachFaultBreaksItsClaim(t *testing.T) {
	for kind, s := range map[FaultKind]Scenario[int, int]{
		Loss:       scenario(replica.Faults{Loss: 0.3, Reordering: 0.3}, complete),
		Repetition: scenario(replica.Faults{Repetition: 0.3, Loss: 0.3, Crashes: 2}, distinct),
		Reordering: scenario(replica.Faults{Reordering: 0.3, Cuts: 3}, ordered),
		Cut:        scenario(replica.Faults{Cuts: 3}, complete),
		Stop:       scenario(replica.Faults{Stops: 1}, complete),
		PowerLoss:  scenario(replica.Faults{PowerLosses: 1}, complete),
		Skew:       scenario(replica.Faults{Skew: 0.5}, complete),
	} {
		wantFault(t, s, kind)
		s.Faults = replica.Faults{}
		if err := s.Search(20); err != nil {
			t.Errorf("without %s: %v", kind, err)
		}
	}
}

func TestCrashTakesWritesThatAreNotSynced(t *testing.T) {
	s := scenario(replica.Faults{Crashes: 3}, distinct)
	if err := s.Search(200); err != nil {
		t.Fatal(err)
	}
	s.Prepare = func(w *World[int, int]) { w.Replace(1, counter((*replica.Link[int]).SendNow)) }
	wantFault(t, s, Crash)
}

func TestFaultsEndWithTheStorm(t *testing.T) {
	s := scenario(replica.Faults{Crashes: 3, PowerLosses: 2, Cuts: 3, Loss: 1}, func(got []int, quiet bool) bool { return !quiet || slices.Contains(got, 11) })
	s.Storm, s.Calm = 100*time.Millisecond, time.Second
	if err := s.Search(200); err != nil {
		t.Error(err)
	}
}

func TestGlobalStateIsFound(t *testing.T) {
	s, global := scenario(replica.Faults{}, ordered), 0
	s.System = counter(func(l *replica.Link[int], to replica.ID, _ int) { global++; l.Send(to, global) })
	if err := s.Search(1); !errors.Is(err, ErrNotDeterministic) {
		t.Errorf("got %v, want ErrNotDeterministic", err)
	}
}

// BenchmarkSteps measures the simulator itself, with nodes that only return messages.
func BenchmarkSteps(b *testing.B) {
	w := New(replica.NewSystem(func(c *replica.Context, _ func(int)) (link *replica.Link[int]) {
		link = replica.NewLink(c, func(from replica.ID, n int) { link.Send(from, n) })
		return link
	}, func(link *replica.Link[int], n int) { link.Send(2, n) }), Config{})
	w.Ask(1, 0)
	for b.Loop() {
		_ = w.Run(time.Second)
	}
	b.ReportMetric(float64(w.Steps())/b.Elapsed().Seconds(), "steps/s")
}

func TestGuestsCrashButAreNotInTheNodes(t *testing.T) {
	w := New(replica.NewSystem(func(c *replica.Context, deliver func(int)) int {
		deliver(len(c.Nodes()))
		return 0
	}, func(int, int) {}), Config{Nodes: 2, Guests: 1, Faults: replica.Faults{Crashes: 30}})
	w.Add()
	err := w.Run(5 * time.Second)
	if h := w.History(); err != nil || len(h.Restarts[2]) == 0 || len(h.Restarts[3]) > 0 || h.Delivered[2][0] != 2 {
		t.Errorf("got %v, the restarts %v and the deliveries %v; want restarts of n3 but not of n4, and two nodes", err, h.Restarts, h.Delivered)
	}
}
