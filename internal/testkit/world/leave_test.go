//go:build integration

package world_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/node/cluster/watch"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: nodes that leave together hand over their log groups in time, and a death among them costs no more than it does
// without moves. Method: long activities make each move use its two seconds, and payments run beside them.

const (
	exodusGroups  = 32
	exodusLeavers = 3   // the first machines
	exodusChores  = 100 // they reach nearly all log groups
	// exodusTime is the part of the default shutdown timeout after which a node holds its remaining log groups.
	exodusTime = 10 * time.Second
	// exodusSample is the precision of the measured times.
	exodusSample = 10 * time.Millisecond
)

// exodus is a cluster of which three nodes leave.
type exodus struct {
	*world.World
	nodes          int
	wire           []holdfast.ActivityOption
	over           bool
	longestPayment time.Duration
}

func (e *exodus) program(int) program.Program {
	job := func(ctx *holdfast.WorkflowContext, what string) (int, error) {
		if what == "chore" {
			return kioskChore.Call(ctx, what)
		}
		if _, err := kioskWire.Call(ctx, what); err != nil {
			return 0, err
		}
		return bookCash.Call(ctx, ctx.ID(), holdfast.None)
	}
	chore := func(ctx context.Context, _ string) (_ int, err error) {
		for !e.over && err == nil {
			err = world.Sleep(ctx, 5*time.Second)
		}
		return 1, err
	}
	wire := func(ctx context.Context, _ string) (int, error) { return 1, world.Sleep(ctx, 300*time.Millisecond) }
	book := func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (int, error) {
		ctx.State++
		return ctx.State, nil
	}
	return holdfast.NewApp("exodus", kioskJob.Handle(job), kioskChore.Handle(chore), kioskWire.Handle(wire, e.wire...), bookCash.Handle(book)).Program()
}

// run lets an operator act on a busy cluster.
func (e *exodus) run(seed uint64, operate func(*world.Client)) world.Result {
	e.World = world.New(world.Config{
		Seed: seed, Program: e.program(0), NewProgram: e.program, Nodes: e.nodes, Partitions: exodusGroups,
	})
	e.Go("operator", func(c *world.Client) {
		awaitSettled(e.World, c)
		for n := range exodusChores {
			if _, err := kioskJob.Submit(holdfast.NewClient(c.Conn()).With(c.Context()), fmt.Sprint("chore-", n), "chore"); err != nil {
				e.Fail("start chore %d: %v", n, err)
			}
		}
		for n := range 4 {
			e.Go(fmt.Sprint("payer ", n), func(c *world.Client) { e.pay(c, n) })
		}
		c.Sleep(time.Second + time.Duration(c.Random.Int64N(int64(time.Second))))

		operate(c)
		e.over = true
	})
	return e.Run()
}

func (e *exodus) pay(c *world.Client, payer int) {
	for n := 0; !e.over; n++ {
		began, id := e.Clock(), fmt.Sprint("payment-", payer, "-", n)
		if got, err := kioskJob.Call(holdfast.NewClient(c.Conn()).With(c.Within(time.Hour)), id, "wire"); got != 1 || err != nil {
			e.Fail("%s: got %d, %v, want one booking", id, got, err)
		}
		e.longestPayment = max(e.longestPayment, e.Clock()-began)
	}
}

// leave sends SIGTERM to the leavers, with a pause after each.
func (e *exodus) leave(c *world.Client, pause time.Duration) {
	for machine := range exodusLeavers {
		e.Stop(machine)
		c.Sleep(pause)
	}
}

// longestPause watches the cluster for a time, and returns the longest for which no node has served some log group.
func (e *exodus) longestPause(c *world.Client, during time.Duration) (longest time.Duration) {
	var pauses [exodusGroups]time.Duration
	for range during / exodusSample {
		c.Sleep(exodusSample)
		for group := range pauses {
			pauses[group] += exodusSample
			for machine := range e.nodes {
				if e.Serves(machine, group) {
					pauses[group] = 0
				}
			}
			longest = max(longest, pauses[group])
		}
	}
	return longest
}

func TestNodesThatLeaveTogetherHandOverBeforeTheyHoldTheirRuns(t *testing.T) {
	for name, test := range map[string]struct {
		nodes int
		pause time.Duration
	}{
		"one receiver":    {4, time.Microsecond},
		"three receivers": {6, time.Microsecond},
		"receivers leave": {4, 400 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			var stop, payment time.Duration
			ordeal(func(seed uint64, _ bool) world.Result {
				e := &exodus{nodes: test.nodes, wire: []holdfast.ActivityOption{holdfast.AtMostOnce()}}
				r := e.run(seed, func(c *world.Client) {
					e.leave(c, test.pause)
					began := e.Clock()
					for machine := range exodusLeavers {
						for e.IsStopping(machine) {
							c.Sleep(exodusSample)
						}
					}
					stop = max(stop, e.Clock()-began)
				})
				payment = max(payment, e.longestPayment)
				return r
			}).pass(t)

			t.Logf("the longest stop took %v, and the longest payment %v", stop, payment)
			if stop < 2*time.Second || stop > exodusTime || payment > 5*time.Second {
				t.Errorf("want a stop of 2s to %v, and payments of at most 5s", exodusTime)
			}
		})
	}
}

func TestDeathDuringParallelMovesDoesNotProlongTheFailover(t *testing.T) {
	const owner, receiver = 0, exodusLeavers
	// The others need a beat to see the last one of the victim, one to bury it, and one to find its log groups vacant.
	const beats = 3 * watch.BeatEvery
	kill := (*world.World).Kill
	freeze := func(w *world.World, machine int) { w.Pause(machine, exodusTime) }

	for name, test := range map[string]struct {
		moves    bool
		end      func(*world.World, int)
		victim   int
		pauseMax time.Duration
	}{
		"kill without moves":   {false, kill, owner, watch.Gone + beats},
		"kill of an owner":     {true, kill, owner, watch.Gone + beats},
		"kill of a receiver":   {true, kill, receiver, watch.Gone + beats},
		"freeze without moves": {false, freeze, owner, watch.Silent + beats},
		"freeze of an owner":   {true, freeze, owner, watch.Silent + beats},
		"freeze of a receiver": {true, freeze, receiver, watch.Silent + beats},
	} {
		t.Run(name, func(t *testing.T) {
			var longest time.Duration
			ordeal(func(seed uint64, _ bool) world.Result {
				e := &exodus{nodes: exodusLeavers + 2}
				return e.run(seed, func(c *world.Client) {
					if test.moves {
						e.leave(c, time.Microsecond)
					}
					c.Sleep(time.Duration(c.Random.Int64N(int64(2 * time.Second))))
					test.end(e.World, test.victim)
					longest = max(longest, e.longestPause(c, exodusTime))
				})
			}).pass(t)

			t.Logf("the longest pause was %v", longest)
			if longest < time.Second || longest > test.pauseMax {
				t.Errorf("want a failover of 1s to %v", test.pauseMax)
			}
		})
	}
}

func TestParallelMovesAmongFaultsHaveOneEffectPerRequest(t *testing.T) {
	sum := ordeal(func(seed uint64, _ bool) world.Result {
		c, clients, _ := onNodes(seed, 2+int(seed%3))
		c.Groups, c.Partitions = 24, 24
		c.Calm, c.Bound = 30*time.Second, 3*time.Minute
		c.Rates = fault.Rates{
			fault.GracefulStop: 0.001, fault.Leave: 0.0005, fault.Crash: 0.0005, fault.PowerCut: 0.0002, fault.Move: 0.001,
			fault.LinkReset: 0.002, fault.LateCommit: 0.002, fault.LostCommit: 0.003,
		}
		return runOf(slowly((*ledger).errand), c, clients, 10)
	}).passAtLeast(t, 2)

	wantSome(t, "graceful stops", sum.faults[fault.GracefulStop])
	wantSome(t, "dead nodes", sum.Buried)
}
