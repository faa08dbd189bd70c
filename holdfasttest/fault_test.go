//go:build integration

package holdfasttest_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// countsAndNotes adds a client that counts, and records the errors of its calls.
func countsAndNotes(failures map[string]int) func(*holdfasttest.World) {
	return func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			for range 30 {
				if _, err := count.Call(c, "a", holdfast.None); err != nil {
					var e *holdfast.Error
					if errors.As(err, &e) {
						failures[e.Code]++
					}
				}
			}
		})
	}
}

func TestFaultsAreChosen(t *testing.T) {
	app := counting(doCount)
	for _, c := range []struct {
		name     string
		options  []holdfasttest.Option
		crashes  bool
		failures string // code of the errors at clients, or ""
	}{
		{"none", nil, false, ""},
		{"crashes", []holdfasttest.Option{holdfasttest.Faults(holdfasttest.Crash), holdfasttest.Rate(holdfasttest.Crash, 0.02)}, true, ""},
		{"all but those that end the process", []holdfasttest.Option{holdfasttest.AllFaults(), holdfasttest.Without(holdfasttest.Crash, holdfasttest.PowerCut,
			holdfasttest.Relapse, holdfasttest.TornDisk, holdfasttest.TornPower, holdfasttest.FailedSync)}, false, ""},
		{"panics of calls", []holdfasttest.Option{holdfasttest.Faults(holdfasttest.CallPanic)}, false, "panic"},
	} {
		failures := map[string]int{}
		r := recorded(t, app, countsAndNotes(failures), append(c.options, holdfasttest.Seeds(20))...)
		if r.failure != "" {
			t.Errorf("%s: %s", c.name, r.failure)
		}
		if survived := !strings.Contains(r.logs.String(), "survived 0 crash points"); survived != c.crashes {
			t.Errorf("%s: %s", c.name, r.logs.String())
		}
		if c.failures == "" && len(failures) > 0 || c.failures != "" && failures[c.failures] == 0 {
			t.Errorf("%s: clients were told %v, want %q", c.name, failures, c.failures)
		}
	}
}

func TestInvalidFaultsPanic(t *testing.T) {
	for name, make := range map[string]func(){
		"unknown fault 200":      func() { holdfasttest.Run(&recorder{TB: t}, counting(doCount), counts, holdfasttest.Faults(200)) },
		"want 0 to 1":            func() { holdfasttest.Rate(holdfasttest.Crash, 2) },
		"the rate of crash is -": func() { holdfasttest.Rate(holdfasttest.Crash, -1) },
	} {
		func() {
			defer func() {
				if p, _ := recover().(string); !strings.Contains(p, name) {
					t.Errorf("got %q, want %q", p, name)
				}
			}()
			make()
		}()
	}
}

func TestAppRunsOnACluster(t *testing.T) {
	test := func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			for want := 1; want <= 30; want++ {
				if got, err := count.Call(w.UntilAnswered(c), "a", holdfast.None); err != nil || got != want {
					w.Fatalf("got %d, %v, want %d", got, err, want)
				}
			}
		})
	}
	holdfasttest.Run(t, counting(doCount), test, holdfasttest.Nodes(3), holdfasttest.AllFaults())
	t.Setenv("HOLDFAST_SEED", "1")
	r := recorded(t, counting(doCount), test, holdfasttest.Nodes(3))
	if joins := strings.Count(r.logs.String(), " joins"); joins != 2*3 {
		t.Errorf("%d nodes have joined, want 3 before and 3 after the last restart", joins)
	}
}
