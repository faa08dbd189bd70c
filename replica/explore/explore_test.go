package explore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// toy is a component whose behaviour a test provides.
type toy struct {
	*replica.Context
	link    *replica.Link[int]
	store   *replica.Store[int]
	timer   *replica.Timer
	deliver func(int)
	value   int
}

// The inputs of a toy that are not messages.
const asked, fired = -1, -2

// toys returns two nodes, of which n1 gets one request.
func toys(react func(t *toy, in int)) *Model[int, int] {
	m := &Model[int, int]{Nodes: 2, System: replica.NewSystem(func(c *replica.Context, deliver func(int)) *toy {
		c = c.In("toy")
		t := &toy{Context: c, deliver: deliver}
		t.link = replica.NewLink(c, func(_ replica.ID, in int) { react(t, in) })
		t.store = replica.NewStore(c, func(value int) { t.value = value })
		t.timer = replica.NewTimer(c, func() { react(t, fired) })
		c.Bound("things", 1000, func() int { return t.value })
		return t
	}, react)}
	m.Ask(1, asked)
	return m
}

// sending makes n1 send messages to n2.
func sending(receive func(*toy, int), messages ...int) *Model[int, int] {
	return toys(func(t *toy, in int) {
		if in != asked {
			receive(t, in)
			return
		}
		for _, m := range messages {
			t.link.Send(2, m)
		}
	})
}

func wantResult(t *testing.T, m *Model[int, int], parts ...string) {
	t.Helper()
	result, err := m.Run()
	for _, want := range parts {
		if got := fmt.Sprintf("^%v\n%v", result, err); !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestAllOrdersAndLossesAreTried(t *testing.T) {
	for faults, want := range map[replica.Faults]int{{}: 24, {Loss: 0.1}: 1 + 4 + 12 + 24 + 24, {Cuts: 1}: 65} {
		m := sending(func(t *toy, in int) { t.deliver(in) }, 1, 2, 3, 4)
		m.Faults = faults
		if r, err := m.Run(); err != nil || !r.Complete() || r.Quiet != want {
			t.Errorf("%+v: got %v with %d quiet states, %v; want %d", faults, r, r.Quiet, err, want)
		}
	}
}

func TestTraceIsShortestAndNamesTheComponent(t *testing.T) {
	m := sending(func(t *toy, in int) { t.value += in * t.Choose(3) }, 100, 200, 300, 501)
	wantResult(t, m, "^n1 is asked -1\nn2 toy ← n1 501\n       chooses [2]\n", "complete: false\nn2 toy: 1002 things exceed")
}

func TestMessageThatMattersOnlyLaterIsKept(t *testing.T) {
	for _, chain := range [][]int{{1, 2}, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}} { // the second has too many wrong guesses
		wantResult(t, sending(func(t *toy, in int) {
			if in == t.value+1 {
				t.value = in
			}
			t.Check(t.value < len(chain), "all in order")
		}, chain...), "all in order")
	}
}

func TestMessagesThatNeverMatterCostNoStates(t *testing.T) {
	wantResult(t, sending(func(t *toy, _ int) { t.value = 1 }, 1, 2, 3, 4, 5, 6, 7, 8), "^5 states, complete: true")
}

func TestAnswersToRepeatedMessagesEnd(t *testing.T) {
	m := sending(func(t *toy, in int) {
		if t.value = in; in == 1 {
			t.link.Send(1, 2)
		}
	}, 1)
	m.Faults.Repetition = 0.1
	wantResult(t, m, "complete: true")
}

func TestCrashTakesAWriteOnlyFromAnEarlyMessage(t *testing.T) {
	for _, faults := range []replica.Faults{{Crashes: 1}, {PowerLosses: 1}} {
		for want, send := range map[string]func(*replica.Link[int], replica.ID, int){
			"complete: true\nassumed: ": (*replica.Link[int]).Send,
			"writes 1\nn2 CRASHES\n":    (*replica.Link[int]).SendNow,
		} {
			m := sending(func(t *toy, in int) {
				switch in {
				case 1:
					t.value = 1
					t.store.Append(1)
					send(t.link, 1, 2)
				case 2:
					t.link.Send(2, 3)
				case 3:
					t.Check(t.value == 1, "broken promise")
				}
			}, 1)
			m.Faults = faults
			wantResult(t, m, want)
		}
	}
}

func TestTraceEndsWithTheMessagesThatACrashLoses(t *testing.T) {
	m := sending(func(t *toy, in int) { t.deliver(in) }, 1, 2)
	m.Check = func(h replica.History[int]) error {
		if h.Quiet && h.Up[1] && slices.Equal(h.Delivered[1], []int{2}) {
			return errors.New("only one")
		}
		return nil
	}
	wantResult(t, m, "complete: true")
	m.Faults.Stops = 1
	wantResult(t, m, "delivers 2\nn1 CRASHES\nn2 toy ← n1 1 LOST\n")
	m.Replace(1, sending(nil, 2).System)
	wantResult(t, m, "delivers 2\n", "only one")
	m.Ask(3, asked)
	wantResult(t, m, "there is no n3")
}

func TestEachLimitIsReported(t *testing.T) {
	for want, react := range map[string]func(*toy, int){
		"limit of fires\nnot checked: ": func(t *toy, _ int) { t.timer.Set(time.Second) },
		"after 200 inputs":              func(t *toy, _ int) { t.value++; t.timer.Set(0) },
		"combinations of choices":       func(t *toy, _ int) { t.Choose(1 << 30) },
		"limit of states":               func(t *toy, _ int) { t.value = t.Choose(1000) },
		"n1 toy: Now has no result":     func(t *toy, _ int) { t.Now() },
		"n1 toy: the node writes again": func(t *toy, _ int) { t.store.Replace(); t.link.Send(1, 0) },
	} {
		m := toys(react)
		m.Limits = Limits{States: 500, Fires: 3}
		wantResult(t, m, "complete: false", want)
	}
}

func TestStateOutsideOfFieldsIsReported(t *testing.T) {
	counts := map[*toy]int{}
	wantResult(t, sending(func(t *toy, _ int) {
		if counts[t]++; counts[t] == 3 {
			t.deliver(1)
		}
	}, 1, 2, 3), "complete: false", "\nn2 toy ← n1 ", ErrHiddenState.Error())
}

func TestWebOfPointersIsRefused(t *testing.T) {
	type peer struct{ others [20]*peer }
	wantResult(t, &Model[int, int]{System: replica.NewSystem(func(*replica.Context, func(int)) []peer {
		peers := make([]peer, 20)
		for i := range 20 * 20 {
			peers[i/20].others[i%20] = &peers[i%20]
		}
		return peers
	}, func([]peer, int) {})}, "complete: false", ErrLargeState.Error())
}

func TestFingerprintsDependOnContentsOnly(t *testing.T) {
	type ring struct {
		next  *ring
		value any
	}
	seen := map[fingerprint]int{}
	for round := range 2 {
		for i, value := range []any{
			nil, 0, uint(0), 0.5, 1i, true, false, []string{"a", "b"}, []string{"ab", ""}, []string{}, []string(nil), [1]int{1}, [1]int{2},
			map[int]int{1: 2, 3: 4, 5: 6}, map[int]int{1: 4, 3: 2, 5: 6}, new(1), new(2), strings.ToUpper, strings.ToLower,
		} {
			r := &ring{value: value}
			r.next = r
			if j, ok := seen[fingerprintOf(r)]; ok != (round == 1) || ok && j != i {
				t.Errorf("round %d, value %d: got known %t as %d", round, i, ok, j)
			}
			seen[fingerprintOf(r)] = i
		}
	}
}

func BenchmarkStates(b *testing.B) {
	m := toys(func(t *toy, in int) {
		if in == asked {
			t.link.Broadcast(1 << t.Self())
		} else {
			t.value |= in
		}
	})
	m.Nodes, m.Faults.Stops = 4, 1
	for id := range replica.ID(3) {
		m.Ask(id+2, asked)
	}
	states := 0
	for b.Loop() {
		r, _ := m.Run()
		states += r.States
	}
	b.ReportMetric(float64(states)/b.Elapsed().Seconds(), "states/s")
}
