package workflow_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// Goal: after a deployment, each call of NewID, Rand and Patch returns what it has returned, or the run is parked.
// Method: a script is the code of a workflow, and each of its letters is a call.

// play returns the code of a script. An upper-case letter keeps a value of take under that name, "." is a step, "w" waits
// for a signal, and "p" asks for a patch and keeps the answer. Seen gets the values of the last execution.
func play(script string, take func(*workflow.Context) string, seen map[rune]string) function {
	return func(x *workflow.Context, _ string) (string, *msg.Error) {
		for _, call := range script {
			switch call {
			case '.':
				get(x, activity(x, "in"))
			case 'w':
				get(x, x.Receive("go"))
			case 'p':
				seen[call] = fmt.Sprint(x.Patch("p"))
			default:
				seen[call] = take(x)
			}
		}
		return "", nil
	}
}

var takers = map[string]func(*workflow.Context) string{
	"NewID": (*workflow.Context).NewID,
	"Rand":  func(x *workflow.Context) string { return fmt.Sprint(x.Rand().Uint64()) },
}

// deploy runs the first script up to its wait, and continues with a signal for each further script. It returns the values
// of each script, and the reason for which the run is parked.
func deploy(t testing.TB, take func(*workflow.Context) string, scripts ...string) (seen []map[rune]string, reason string) {
	s := serve(t, nil)
	e := s.engine()
	i := e.Start("w", "1", "")
	for n, script := range scripts {
		seen = append(seen, map[rune]string{})
		s.functions["w"] = play(script, take, seen[n])
		s.runtime.Evict()
		if n > 0 {
			e.Signal(i, "go", "")
		}
		e.Run()
	}
	return seen, i.Parked
}

func TestDeploymentKeepsDrawnValuesOrParksTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		scripts []string
		reason  string
	}{
		"the same code":                   {[]string{"AB.CwD", "AB.CwD"}, ""},
		"a call before another one":       {[]string{"A.w.", "XA.w."}, "step 1 came after 1 "},
		"a call less before another one":  {[]string{"XA.wB", "A.wB"}, "step 1 came after 2 "},
		"a call before the wait":          {[]string{".Aw", ".XAw"}, "step 2 came after 1 "},
		"a call before a step without":    {[]string{".A.wB", "X.A.wB"}, ""},
		"the only call before a step":     {[]string{"X.A.wB", ".A.wB"}, ""},
		"a call that moves behind a step": {[]string{"A..w", ".A.w"}, "step 2 came after 0 "},
		"a call behind a patch":           {[]string{"pXA.wB", "XA.wB"}, ""},
		"an added call stays":             {[]string{".Aww", "X.Aww", "X.Aww"}, ""},
		"a call before an added one":      {[]string{".Aww", "X.Aww", "YX.Aww"}, "came after 1 "},
	} {
		for source, take := range takers {
			t.Run(name+" of "+source, func(t *testing.T) {
				seen, reason := deploy(t, take, c.scripts...)
				if c.reason != "" {
					if !strings.Contains(reason, c.reason) || !strings.Contains(reason, source) || strings.Contains(reason, "accept") {
						t.Errorf("got %q, want the run parked for good with %q", reason, c.reason)
					}
					return
				}
				if reason != "" {
					t.Fatalf("the run is parked: %s", reason)
				}
				wantOneValueForEachCall(t, seen)
			})
		}
	}
}

func wantOneValueForEachCall(t testing.TB, seen []map[rune]string) {
	t.Helper()
	values, calls := map[rune]string{}, map[string]rune{}
	for _, execution := range seen {
		for call, value := range execution {
			if old, known := values[call]; known && old != value {
				t.Errorf("call %c got %s, and later %s", call, old, value)
			}
			if other, known := calls[value]; known && other != call {
				t.Errorf("calls %c and %c both got %s", other, call, value)
			}
			values[call], calls[value] = value, call
		}
	}
}

func TestNoSingleEditGivesACallAnotherValue(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		var script []rune
		for n := range seedtest.In(t, 1, 8) {
			script = append(script, []rune{'.', rune('A' + n)}[seedtest.In(t, 0, 1)])
		}
		edited, at := slices.Clone(script), seedtest.In(t, 0, len(script)-1)
		if script[at] == '.' || seedtest.In(t, 0, 1) == 0 {
			edited = slices.Insert(edited, at, 'X')
		} else {
			edited = slices.Delete(edited, at, at+1)
		}
		if seen, reason := deploy(t, takers["NewID"], string(script)+"wZ", string(edited)+"wZ"); reason == "" {
			wantOneValueForEachCall(t, seen)
		}
	})
}

func TestPatchKeepsItsAnswerOrParksTheRun(t *testing.T) {
	for name, c := range map[string]struct{ before, after, reason string }{
		"a further call before it": {".pw", "p.pw", ""},
		"a further call after it":  {".p.w", ".p.pw", ""},
		"a call that moves down":   {"p.w", ".pw", ""},
		"a call that moves up":     {".pw", "p.w", "its result was true and is now false"},
	} {
		t.Run(name, func(t *testing.T) {
			seen, reason := deploy(t, nil, c.before, c.after)
			if c.reason != "" && !strings.Contains(reason, c.reason) || c.reason == "" && (reason != "" || seen[1]['p'] != "true") {
				t.Errorf("got the answer %s and the reason %q, want true or %q", seen[1]['p'], reason, c.reason)
			}
		})
	}
}

func TestNumbersOfALocalStepDoNotChangeThoseOfTheRun(t *testing.T) {
	inStep := func(x *workflow.Context) string {
		random := x.Rand()
		_, err := x.Local("roll", msg.Payload{}, &workflow.Options{}, func(context.Context, msg.Payload) workflow.Verdict {
			return workflow.Verdict{Output: text(fmt.Sprint(random.Uint64()))}
		})
		return fmt.Sprint(random.Uint64(), err)
	}
	seen, reason := deploy(t, inStep, "ABwC", "ABwC")
	if reason != "" {
		t.Fatalf("the run is parked: %s", reason)
	}
	wantOneValueForEachCall(t, seen)
}

func TestRepeatedTurnWithMoreInputsGivesALocalStepTheSameIDs(t *testing.T) {
	for name, wait := range map[string]func(x *workflow.Context, result *workflow.Future){
		"a signal in a Select": func(x *workflow.Context, result *workflow.Future) {
			futures := []*workflow.Future{x.Receive("go"), result}
			if chosen, err := x.Select(futures); err == nil {
				get(x, futures[chosen])
			}
		},
		"a signal for another strand": func(x *workflow.Context, result *workflow.Future) {
			get(x, x.Go(func(x *workflow.Context) *msg.Error { return x.Await(result) }))
		},
	} {
		t.Run(name, func(t *testing.T) {
			var ids []string
			e := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
				x.Go(func(x *workflow.Context) *msg.Error { return x.Await(x.Receive("other")) })
				wait(x, activity(x, "in"))
				token := x.NewID()
				_, err := x.Local("charge", msg.Payload{}, &workflow.Options{}, func(ctx context.Context, _ msg.Payload) workflow.Verdict {
					ids = append(ids, token+" "+workflow.AttemptOf(ctx).ID())
					return workflow.Verdict{}
				})
				return "", err
			}).engine()
			i := e.Start("w", "1", "")
			e.Deliver(i, 1)
			e.CompleteStep(i, 1, "", nil)
			e.Lose = func() bool { return len(ids) == 1 }
			for len(ids) == 0 {
				e.Deliver(i, len(i.Arrived))
			}
			e.Signal(i, "go", "late")
			e.Signal(i, "other", "late")
			e.Run()
			if len(ids) != 2 || ids[0] != ids[1] {
				t.Errorf("got the ids %q, want the same ones twice", ids)
			}
		})
	}
}

func TestActivityKeepsItsIDInACopyOfItsRunUntilASignalDiffers(t *testing.T) {
	// Each engine gives its first run the same seed, as a restore does.
	nonces := func(payer string, evicts bool) (list []uint64) {
		s := serve(t, play("w..", nil, nil))
		e := s.engine()
		e.Performed = func(task *msg.Task) {
			list = append(list, task.Nonce)
			if evicts {
				s.runtime.Evict()
			}
		}
		i := e.Start("w", "1", "")
		e.Run()
		e.Signal(i, "go", payer)
		e.Run()
		if len(list) != 2 {
			t.Fatalf("got %d attempts, want 2", len(list))
		}
		return list
	}
	lost := nonces("ann", false)
	if replayed := nonces("ann", true); !slices.Equal(replayed, lost) {
		t.Errorf("the same signal: got the nonces %v, want %v", replayed, lost)
	}
	if other := nonces("bob", false); other[0] == lost[0] || other[1] == lost[1] {
		t.Errorf("another signal: got the nonces %v, want others than %v", other, lost)
	}
}

func TestRunWithoutASeedHasTheValuesOfEarlierReleases(t *testing.T) {
	e := serve(t, func(x *workflow.Context, _ string) (string, *msg.Error) {
		return list(x.NewID(), fmt.Sprint(x.Rand().Uint64()), x.NewKey(), x.NewInvocationID()), nil
	}).engine()
	e.Seedless = true
	i := e.Start("w", "1", "")
	e.Run()
	ended(t, i, "[68bf571ef5b073370fbf4058dfd09170 1124398687743876556 eaa0621ea34208d2c9ecf0874f6093f1 68bf571ef5b073370fbf4058dfd09170]")
	if entry, err := msg.DecodeEntry(i.Journal[0]); err != nil || len(entry.Draws) > 0 {
		t.Errorf("got %+v, %v; want an entry that earlier releases can read", entry, err)
	}
}
