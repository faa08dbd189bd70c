//go:build integration

package holdfasttest_test

// Goal: checks see the state that a reader could see, and mistakes are reported at once.
// Method: programs whose states are correct only together, and programs that would hang
// the simulator.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// purse holds money. The sum of all purses never changes.
type purse struct{ Coins int }

type gift struct{ From, To string }

func (g gift) purses() []holdfast.Ref {
	return []holdfast.Ref{purses.Ref(g.From), purses.Ref(g.To)}
}

var (
	purses = holdfast.NewEntity[purse]("purse")
	share  = holdfast.NewEvent("share", func(shares map[string]int) (refs []holdfast.Ref) {
		for _, key := range slices.Sorted(maps.Keys(shares)) {
			refs = append(refs, purses.Ref(key))
		}
		return refs
	})
	put    = holdfast.NewUpdate[int, holdfast.Void](purses, "put")
	coins  = holdfast.NewRead[holdfast.Void, int](purses, "coins")
	carry  = holdfast.NewWorkflow[gift, holdfast.Void]("carry")
	nobody = holdfast.NewError("nobody", holdfast.Failed)
)

func treasury(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("treasury", append(parts,
		holdfast.On(purses, share, func(ctx *holdfast.EventContext[purse], shares map[string]int) error {
			ctx.State.Coins += shares[ctx.Key()]
			return nil
		}),
		put.Handle(func(ctx *holdfast.UpdateContext[purse], n int) (holdfast.Void, error) {
			ctx.State.Coins += n
			return holdfast.None, nil
		}),
		coins.Handle(func(ctx *holdfast.ReadContext[purse], _ holdfast.Void) (int, error) { return ctx.State.Coins, nil }))...)
}

const pursesMax = 8

// keepsTheSum has clients that move coins, and checks their sum at every moment.
func keepsTheSum(t *testing.T, app *holdfast.App, move func(*holdfast.ClientContext, gift) error) {
	moments := 0
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		for n := range 8 {
			w.Do(func(c *holdfast.ClientContext) {
				for step := range 10 {
					g := gift{fmt.Sprint("p", (n+step)%pursesMax), fmt.Sprint("p", (n+3*step+1)%pursesMax)}
					if g.From == g.To {
						continue
					}
					if err := move(w.UntilAnswered(c), g); err != nil {
						w.Fatalf("move %v: %v", g, err)
					}
				}
			})
		}
		w.Always("no coin is lost or made", func(s holdfasttest.State) bool {
			sum := 0
			for n := range pursesMax {
				held, err := coins.Call(s, fmt.Sprint("p", n), holdfast.None)
				if err != nil {
					return false
				}
				sum += held
			}
			moments++
			return sum == 0
		})
	}, holdfasttest.Seeds(10))
	if moments < 10 {
		t.Errorf("the sum was looked at %d times, want 10 and more", moments)
	}
}

func TestAlwaysSeesAnEventAtAllEntitiesOrNone(t *testing.T) {
	keepsTheSum(t, treasury(), func(c *holdfast.ClientContext, g gift) error {
		return share.Raise(c, map[string]int{g.From: -1, g.To: 1})
	})
}

func TestAlwaysSeesNoPartOfALockedRun(t *testing.T) {
	carries := carry.Handle(func(ctx *holdfast.WorkflowContext, g gift) (v holdfast.Void, err error) {
		if v, err = put.Call(ctx, g.From, -1); err != nil {
			return v, err
		}
		return put.Call(ctx, g.To, 1)
	}).Locks(gift.purses)
	keepsTheSum(t, treasury(carries), func(c *holdfast.ClientContext, g gift) error {
		_, err := carry.Call(c, "", g)
		return err
	})
}

func TestCodeThatBlocksIsNamedWithItsLine(t *testing.T) {
	never, silence := make(chan int), holdfast.NewWorkflow[holdfast.Void, int]("silence")
	quiet := holdfast.NewApp("quiet", silence.Handle(holdfast.NoInput(func(*holdfast.WorkflowContext) (int, error) { return <-never, nil })))
	begun := time.Now()
	r := recorded(t, quiet, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) { _, _ = silence.Call(c, "s-1", holdfast.None) })
	})
	wants(t, r.failure, "workflow silence/s-1 blocks for 1s of real time at ", "reader_test.go:", "(chan receive)", "HOLDFAST_SEED=1 go test -run '^TestThis$' .")
	if took := time.Since(begun); took > 30*time.Second {
		t.Errorf("it takes %v to say so", took)
	}
	r = recorded(t, counting(func(*holdfast.UpdateContext[tally], holdfast.Void) (int, error) { return <-never, nil }), counts)
	wants(t, r.failure, "tally/one count blocks for 1s of real time at ", "reader_test.go:", "even through ctx.Done", "RetryAfter")
}

// TestFailureIsPrintedAtOnce reads stderr: a test that times out prints no log.
func TestFailureIsPrintedAtOnce(t *testing.T) {
	file, err := os.CreateTemp(t.TempDir(), "stderr")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	stderr, worlds, printed := os.Stderr, 0, ""
	os.Stderr = file
	defer func() { os.Stderr = stderr }()
	r := recorded(t, counting(doCount), func(w *holdfasttest.World) {
		if worlds++; worlds == 2 {
			b, _ := os.ReadFile(file.Name())
			printed = string(b)
		}
		counts(w)
		w.Always("it is never five", func(s holdfasttest.State) bool { return totalOf(s, "one") != 5 })
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(1))
	wants(t, printed, "TestThis: seed 1: not always: it is never five", "HOLDFAST_SEED=1 go test -run '^TestThis$' .")
	wants(t, r.failure, "it is never five")
}

var (
	tell   = holdfast.NewActivity[string, int]("tell")
	telled = holdfast.NewWorkflow[string, int]("telling")
)

// telling is an app whose workflow waits for an activity.
func telling(activity func(context.Context, string) (int, error)) *holdfast.App {
	return holdfast.NewApp("telling", count.Handle(doCount), ask.Handle(doAsk), total.Handle(doTotal), tell.Handle(activity),
		telled.Handle(func(ctx *holdfast.WorkflowContext, key string) (int, error) { return tell.Call(ctx, key) }))
}

func TestRequestsOfAnActivityAreDoneOnceDespiteRetries(t *testing.T) {
	app := telling(func(ctx context.Context, key string) (int, error) {
		return count.Call(holdfast.ClientFrom(ctx), key, holdfast.None)
	})
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		for n := range 3 {
			w.Do(func(c *holdfast.ClientContext) {
				if _, err := telled.Call(w.UntilAnswered(c), fmt.Sprint("t-", n), "one"); err != nil {
					w.Fatalf("telling: %v", err)
				}
			})
		}
		w.Finally("each activity has counted once", func(s holdfasttest.State) bool { return totalOf(s, "one") == 3 })
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(10), thoroughly())
}

func TestATraceListsAttemptsWithTheirErrors(t *testing.T) {
	r := recorded(t, telling(func(context.Context, string) (int, error) { return 0, nobody.Withf("nobody is at home") }), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			_, err := telled.Call(c, "t-1", "one")
			w.Fatalf("telling: %v", err)
		})
	}, holdfasttest.Seeds(1))
	wants(t, r.failure, "attempt 1 of activity tell for telling/t-1 takes ", ": nobody: nobody is at home")
}

func TestUntilAnsweredRepeatsARequestThatCountsOnce(t *testing.T) {
	holdfasttest.Run(t, counting(doCount), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			for range 10 {
				if _, err := count.Call(w.UntilAnswered(c), "one", holdfast.None); err != nil {
					w.Fatalf("count: %v", err)
				}
			}
		})
		w.Finally("each request is done once", func(s holdfasttest.State) bool { return totalOf(s, "one") == 10 })
	}, holdfasttest.Faults(holdfasttest.Vanish, holdfasttest.LostAnswer, holdfasttest.Crash, holdfasttest.Pause),
		holdfasttest.Rate(holdfasttest.Pause, 0.05), holdfasttest.Rate(holdfasttest.Vanish, 0.3))
}

func TestAClientMayAddClientsAndACheckMayNot(t *testing.T) {
	ended := 0
	holdfasttest.Run(t, counting(doCount), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			w.Do(func(c *holdfast.ClientContext) {
				_, err := count.Call(c, "one", holdfast.None)
				if ended++; err != nil && !errors.Is(err, holdfast.ErrUnavailable) {
					w.Fatalf("count: %v", err)
				}
			})
		})
	}, holdfasttest.Seeds(3))
	if ended != 3 {
		t.Errorf("%d clients have ended, want 3", ended)
	}
	r := recorded(t, counting(doCount), func(w *holdfasttest.World) {
		counts(w)
		w.Finally("all is well", func(holdfasttest.State) bool { w.Do(func(*holdfast.ClientContext) {}); return true })
	}, holdfasttest.Seeds(1))
	wants(t, r.failure, `the check "all is well" adds a client`, "in another client")
}
