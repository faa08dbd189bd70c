//go:build integration

package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: each kind of request that the holder of a lock can make takes effect before the next holder begins, and
// children exclude each other. Method: runs that read, wait and write compete in simulated worlds with crashes.

// errand is the input of the workflows of a depository. Its keys are those of tills.
type errand struct {
	Do                      string
	Locks, Shares, Requires []string
}

// relay is the input of an update that adds to a till, and passes the opposite amount on with a tail call.
type relay struct {
	Amount int
	Next   []string
	Then   *errand // the last tail call starts this workflow
}

type chore func(d *depository, ctx *holdfast.WorkflowContext) (int, error)

// depository has tills, a turnstile that defers coins until it is opened, and a workflow that does chores.
type depository struct {
	tills     holdfast.Entity[string, int]
	add       holdfast.Update[string, int, relay, int]
	set       holdfast.Update[string, int, int, int]
	get       holdfast.Read[string, int, void, int]
	raised    holdfast.Event[[]string]
	turnstile holdfast.Machine[string, int]
	coin      holdfast.Message[string, int, void]
	open      holdfast.Message[string, int, void]
	run       holdfast.Workflow[errand, int]
	progress  holdfast.Query[void, int]
	proceed   holdfast.Signal[void]
	parts     holdfast.Parts
}

func newDepository(chores map[string]chore) *depository {
	branch := holdfast.NewAffinity[string]("branch")
	d := &depository{tills: holdfast.NewEntityIn[int](branch, "till"), turnstile: holdfast.NewMachineIn[int](branch, "turnstile")}
	d.add = holdfast.NewUpdate[relay, int](d.tills, "add")
	d.set = holdfast.NewUpdate[int, int](d.tills, "set")
	d.get = holdfast.NewRead[void, int](d.tills, "get")
	d.raised = holdfast.NewEvent("raised", d.refs)
	d.coin = holdfast.NewMessage[void](d.turnstile, "coin")
	d.open = holdfast.NewMessage[void](d.turnstile, "open")
	d.run = holdfast.NewWorkflow[errand, int]("errand")
	d.progress = holdfast.NewQuery[void, int](d.run, "progress")
	d.proceed = holdfast.NewSignal[void](d.run, "proceed")
	closed, opened := d.turnstile.State("closed"), d.turnstile.State("opened")
	d.parts = holdfast.Parts{
		d.add.Handle(d.addAndRelay),
		d.set.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
			ctx.State = n
			return n, nil
		}),
		d.get.Handle(func(ctx *holdfast.ReadContext[int], _ void) (int, error) { return ctx.State, nil }),
		holdfast.On(d.tills, d.raised, func(ctx *holdfast.EventContext[int], _ []string) error {
			ctx.State++
			return nil
		}),
		d.turnstile.Handle(
			closed.When(d.coin.Defer(), d.open.Do(func(m *holdfast.MachineContext[int], _ void) error {
				m.Goto(opened)
				return nil
			})),
			opened.When(d.coin.Do(func(m *holdfast.MachineContext[int], _ void) error {
				d.add.Send(m, "coins", relay{Amount: 1})
				return nil
			}))),
		d.run.Handle(func(ctx *holdfast.WorkflowContext, e errand) (int, error) { return chores[e.Do](d, ctx) }).
			Locks(func(e errand) []holdfast.Ref { return d.refs(e.Locks) }).
			Shares(func(e errand) []holdfast.Ref { return d.refs(e.Shares) }).
			Requires(func(e errand) []holdfast.Ref { return d.refs(e.Requires) }),
	}
	return d
}

func (d *depository) refs(keys []string) (refs []holdfast.Ref) {
	for _, key := range keys {
		refs = append(refs, d.tills.Ref(key))
	}
	return refs
}

func (d *depository) addAndRelay(ctx *holdfast.UpdateContext[int], r relay) (int, error) {
	ctx.State += r.Amount
	switch {
	case len(r.Next) > 0:
		return d.add.Tail(ctx, r.Next[0], relay{-r.Amount, r.Next[1:], r.Then})
	case r.Then != nil:
		return d.run.Tail(ctx, "then", *r.Then)
	}
	return ctx.State, nil
}

func locking(do string, keys ...string) errand { return errand{Do: do, Locks: keys} }

// look reads a till, and lets a second pass.
func (d *depository) look(ctx *holdfast.WorkflowContext, key string) (int, error) {
	n, err := d.get.Call(ctx, key, holdfast.None)
	return n, errors.Join(err, ctx.Sleep(time.Second))
}

// increment loses an update unless it has till a for itself.
func increment(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
	n, err := d.look(ctx, "a")
	if err != nil {
		return 0, err
	}
	return d.set.Call(ctx, "a", n+1)
}

// startAll returns a chore that starts children, and returns the sum of their results.
func startAll(children ...errand) chore {
	return func(d *depository, ctx *holdfast.WorkflowContext) (sum int, err error) {
		var started []*holdfast.Future[int]
		for _, child := range children {
			started = append(started, d.run.Start(ctx, "", child))
		}
		results, err := holdfast.All(ctx, started...)
		for _, n := range results {
			sum += n
		}
		return sum, err
	}
}

// contest has runs that start at once. The results are sorted, and an error counts as -1.
type contest struct {
	chores  map[string]chore
	runs    []errand
	results []int
	tills   map[string]int
}

func (c contest) check(t *testing.T) {
	c.chores["increment"] = increment
	d := newDepository(c.chores)
	world := func(w *holdfasttest.World) {
		var results []int
		var failures error
		for n, e := range c.runs {
			w.Do(func(client *holdfast.ClientContext) {
				result, err := d.run.Call(w.UntilAnswered(client), fmt.Sprint("r", n), e)
				if err != nil {
					result, failures = -1, errors.Join(failures, err)
				}
				results = append(results, result)
				if slices.Sort(results); len(results) == len(c.runs) && !slices.Equal(results, c.results) {
					w.Fatalf("got the results %v, want %v; errors: %v", results, c.results, failures)
				}
				w.Sleep(client, 10*time.Second) // for the timers of work that outlives the run
			})
		}
		for key, want := range c.tills {
			w.Finally(fmt.Sprintf("till %s has %d", key, want), func(s holdfasttest.State) bool {
				got, err := d.get.Call(s, key, holdfast.None)
				return err == nil && got == want
			})
		}
	}
	holdfasttest.Run(t, holdfast.NewApp("depository", d.parts...), world, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(3, 20)))
}

// fillOnce returns a chore that fills till b if it is empty, and returns the content that it has seen.
func fillOnce(fill chore) map[string]chore {
	return map[string]chore{"fill": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		if n, err := d.look(ctx, "b"); err != nil || n != 0 {
			return n, err
		}
		return fill(d, ctx)
	}}
}

func TestRequestsOfAHolderPrecedeTheNextHolder(t *testing.T) {
	toB := relay{Amount: -5, Next: []string{"b"}}
	for name, c := range map[string]struct {
		fill    chore
		results []int
	}{
		"a message": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.add.Send(ctx, "b", relay{Amount: 5})
			return 0, nil
		}, []int{0, 5}},
		"a message to an address": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			to := d.add.To("b")
			to.Affinity = "before a move"
			to.Send(ctx, relay{Amount: 5})
			return 0, nil
		}, []int{0, 5}},
		"a message, and then a call": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.add.Send(ctx, "b", relay{Amount: 5})
			return d.get.Call(ctx, "b", holdfast.None)
		}, []int{5, 5}},
		"a message of a compensation": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
				d.add.Send(ctx, "b", relay{Amount: 5})
				return nil
			})
			return 0, holdfast.ErrConflict
		}, []int{-1, 5}},
		"the tail call of a call": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.add.Call(ctx, "a", toB)
		}, []int{5, 5}},
		"a tail call that returns from another key": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.add.Call(ctx, "a", relay{Amount: 5, Next: []string{"c", "b"}})
		}, []int{5, 5}},
		"the tail call of a message": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.add.Send(ctx, "a", toB)
			return 0, nil
		}, []int{0, 5}},
		"its own tail call": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.add.Tail(ctx, "b", relay{Amount: 5})
		}, []int{5, 5}},
		"the tail call of its tail call": {func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			return d.add.Tail(ctx, "a", toB)
		}, []int{5, 5}},
	} {
		t.Run(name, contest{fillOnce(c.fill), []errand{locking("fill", "a", "b"), locking("fill", "a", "b")}, c.results, map[string]int{"b": 5}}.check)
		t.Run(name+" in a child", func(t *testing.T) {
			chores := fillOnce(c.fill)
			chores["parent"] = startAll(locking("fill", "a", "b"))
			contest{chores, []errand{locking("parent", "a", "b"), locking("parent", "a", "b")}, c.results, map[string]int{"b": 5}}.check(t)
		})
	}
}

func TestTailCallOfAHolderPrecedesTheRunThatWaitsAtItsKey(t *testing.T) {
	chores := fillOnce(func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		return d.add.Tail(ctx, "b", relay{Amount: 5})
	})
	contest{chores, []errand{locking("fill", "b"), locking("fill", "b")}, []int{5, 5}, map[string]int{"b": 5}}.check(t)
}

// TestHolderDoesNotWaitForWorkThatNeedsItsEnd has messages that could wait for ever if their run waited for them.
func TestHolderDoesNotWaitForWorkThatNeedsItsEnd(t *testing.T) {
	sends := func(key string, r relay, opts ...holdfast.SendOption) chore {
		return func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			err := ctx.Sleep(time.Second)
			d.add.Send(ctx, key, r, opts...)
			return 0, err
		}
	}
	tails := func(key string, r relay) chore {
		return func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			if err := ctx.Sleep(time.Second); err != nil {
				return 0, err
			}
			return d.add.Tail(ctx, key, r)
		}
	}
	toA, toB := relay{Amount: -2, Next: []string{"a"}}, relay{Amount: -5, Next: []string{"b"}}
	then := relay{Amount: 5, Then: new(locking("increment", "a"))}
	one, crosswise := []errand{locking("x", "a")}, []errand{locking("x", "a"), locking("y", "b")}
	sharing := []errand{{Do: "x", Locks: []string{"a"}, Shares: []string{"b"}}}
	for name, c := range map[string]contest{
		"a delayed message":                  {map[string]chore{"x": sends("a", relay{Amount: 5}, holdfast.After(5*time.Second))}, one, []int{0}, map[string]int{"a": 5}},
		"a message to a shared key":          {map[string]chore{"x": sends("b", relay{Amount: 5})}, sharing, []int{0}, map[string]int{"b": 5}},
		"a message that goes on to one":      {map[string]chore{"x": sends("a", toB)}, sharing, []int{0}, map[string]int{"a": -5, "b": 5}},
		"a tail call that goes on to one":    {map[string]chore{"x": tails("a", toB)}, sharing, []int{5}, map[string]int{"a": -5, "b": 5}},
		"a message that starts a holder":     {map[string]chore{"x": sends("a", then)}, one, []int{0}, map[string]int{"a": 6}},
		"a tail call that starts a holder":   {map[string]chore{"x": tails("a", then)}, one, []int{6}, map[string]int{"a": 6}},
		"messages that cross to other locks": {map[string]chore{"x": sends("a", toB), "y": sends("b", toA)}, crosswise, []int{0, 0}, map[string]int{"a": -3, "b": 3}},
		"a message that a machine defers": {map[string]chore{
			"x": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
				d.coin.Send(ctx, "a", holdfast.None)
				d.coin.Send(ctx, "a", holdfast.None)
				d.open.Send(ctx, "a", holdfast.None, holdfast.After(time.Second))
				return 0, nil
			},
			"y": func(_ *depository, ctx *holdfast.WorkflowContext) (int, error) { return 0, ctx.Sleep(5 * time.Second) },
		}, []errand{locking("x", "a"), locking("y", "b")}, []int{0, 0}, map[string]int{"coins": 2}},
	} {
		t.Run(name, c.check)
	}
}

func TestCallOfAHolderWaitsForItsOwnEvent(t *testing.T) {
	keys := []string{"a", "b", "c", "d"}
	contest{map[string]chore{"x": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		raising := holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) { return 0, d.raised.Raise(ctx, keys) })
		all := []*holdfast.Future[int]{raising}
		for _, key := range keys {
			all = append(all, holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (int, error) { return d.add.Call(ctx, key, relay{Amount: 1}) }))
		}
		_, err := holdfast.All(ctx, all...)
		return 0, err
	}}, []errand{locking("x", keys...)}, []int{0}, map[string]int{"a": 2, "d": 2}}.check(t)
}

func TestChildrenHaveTheKeysOfTheirParentForThemselves(t *testing.T) {
	child, parent := locking("increment", "a"), []errand{locking("parent", "a")}
	sharer := errand{Do: "steady", Shares: []string{"a"}}
	requiring := errand{Do: "middle", Requires: []string{"a"}}
	steady := func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		before, err := d.look(ctx, "a")
		after, again := d.look(ctx, "a")
		return 100 * (after - before), errors.Join(err, again)
	}
	for name, c := range map[string]contest{
		"one child":      {map[string]chore{"parent": startAll(child)}, parent, []int{1}, map[string]int{"a": 1}},
		"three children": {map[string]chore{"parent": startAll(child, child, child)}, parent, []int{6}, map[string]int{"a": 3}},
		"grandchildren": {map[string]chore{"parent": startAll(locking("middle", "a"), locking("middle", "a")), "middle": startAll(child, child)},
			parent, []int{10}, map[string]int{"a": 4}},
		"children that share and lock": {map[string]chore{"parent": startAll(sharer, child, sharer, child), "steady": steady}, parent, []int{3}, map[string]int{"a": 2}},
		"children that require and lock": {map[string]chore{"parent": startAll(child, errand{Do: "increment", Requires: []string{"a"}}, child)},
			parent, []int{6}, map[string]int{"a": 3}},
		"children of siblings that require": {map[string]chore{"parent": startAll(requiring, requiring), "middle": startAll(child, child)},
			parent, []int{10}, map[string]int{"a": 4}},
		"children of siblings at two depths": {map[string]chore{"parent": startAll(requiring, errand{Do: "upper", Requires: []string{"a"}}),
			"upper": startAll(requiring), "middle": startAll(child, child)}, parent, []int{10}, map[string]int{"a": 4}},
		"children that share and require": {map[string]chore{"parent": startAll(sharer, errand{Do: "increment", Requires: []string{"a"}}, sharer),
			"steady": steady}, parent, []int{1}, map[string]int{"a": 1}},
		"earlier requests of the parent": {map[string]chore{"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.add.Send(ctx, "a", relay{Amount: 10})
			d.add.Send(ctx, "a", relay{Amount: 50, Next: []string{"b", "a"}})
			return startAll(child, child)(d, ctx)
		}}, []errand{locking("parent", "a", "b")}, []int{223}, map[string]int{"a": 112}},
		"a child that a failed parent waits for": {map[string]chore{"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
				_, err := d.add.Call(ctx, "a", relay{Amount: 100})
				return err
			})
			d.add.Send(ctx, "a", relay{Amount: 10})
			d.run.Start(ctx, "", child, holdfast.OnParentClose(holdfast.WaitForChild))
			return 0, holdfast.ErrConflict
		}}, parent, []int{-1}, map[string]int{"a": 111}},
		"abandoned children": {map[string]chore{"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.run.Start(ctx, "", child, holdfast.OnParentClose(holdfast.AbandonChild))
			d.run.Start(ctx, "", child, holdfast.OnParentClose(holdfast.AbandonChild))
			return 0, nil
		}}, []errand{locking("parent", "a"), locking("parent", "a")}, []int{0, 0}, map[string]int{"a": 4}},
		"a child that hands over": {map[string]chore{"parent": startAll(locking("middle", "a"), child),
			"middle": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) { return d.run.Tail(ctx, "next", child) },
		}, parent, []int{3}, map[string]int{"a": 2}},
		"a compensation": {map[string]chore{"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
				_, err := d.set.Call(ctx, "a", -7)
				return err
			})
			d.run.Start(ctx, "", child)
			d.add.Send(ctx, "a", relay{Amount: 10})
			d.add.Send(ctx, "a", relay{Amount: 1, Next: []string{"b"}})
			d.run.Start(ctx, "", child)
			return 0, holdfast.ErrConflict
		}}, parent, []int{-1}, map[string]int{"a": -7, "b": -1}},
		"two starts of one id": {map[string]chore{"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			results, err := holdfast.All(ctx, d.run.Start(ctx, "same", child), d.run.Start(ctx, "same", child))
			return len(results), err
		}}, parent, []int{2}, map[string]int{"a": 1}},
	} {
		t.Run(name, c.check)
	}
}

// awaitSignal increments till a after a signal.
func awaitSignal(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
	if _, err := d.proceed.Receive(ctx).Await(ctx); err != nil {
		return 0, err
	}
	return increment(d, ctx)
}

func TestParentUsesAKeyWhileItsChildWaitsForIt(t *testing.T) {
	parent := func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		child := d.run.Start(ctx, "c", locking("child", "a"))
		d.add.Send(ctx, "a", relay{Amount: 10})
		_, incrementErr := increment(d, ctx)
		if err := errors.Join(incrementErr, d.raised.Raise(ctx, []string{"a"})); err != nil {
			return 0, err
		}
		d.proceed.Send(ctx, "c", holdfast.None)
		return child.Await(ctx)
	}
	chores := map[string]chore{"parent": parent, "child": awaitSignal}
	contest{chores, []errand{locking("parent", "a")}, []int{13}, map[string]int{"a": 13}}.check(t)
}

func TestChildIsNotKeptFromWorkThatNeedsIt(t *testing.T) {
	greeter := func(id string) chore {
		return func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			n, err := increment(d, ctx)
			d.proceed.Send(ctx, id, holdfast.None)
			return n, err
		}
	}
	parent := []errand{locking("parent", "a")}
	for name, c := range map[string]contest{
		"an earlier sibling": {map[string]chore{"wait": awaitSignal, "greet": greeter("first"),
			"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
				first := d.run.Start(ctx, "first", locking("wait", "a"))
				d.run.Start(ctx, "second", locking("greet", "a"))
				return first.Await(ctx)
			}}, parent, []int{2}, map[string]int{"a": 2}},
		"an earlier call": {map[string]chore{"greet": greeter("then"),
			"wait": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
				_, err := d.proceed.Receive(ctx).Await(ctx)
				return 7, err
			},
			"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
				call := d.add.Start(ctx, "a", relay{Then: &errand{Do: "wait"}})
				d.run.Start(ctx, "second", locking("greet", "a"))
				return call.Await(ctx)
			}}, parent, []int{7}, map[string]int{"a": 1}},
	} {
		t.Run(name, c.check)
	}
}

func TestChildThatAwaitsASiblingWithItsKeyIsADeadlock(t *testing.T) {
	second := locking("increment", "a")
	chores := map[string]chore{
		"join": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.proceed.Send(ctx, "r0", holdfast.None) // an effect, so it keeps the key
			if _, err := d.proceed.Receive(ctx).Await(ctx); err != nil {
				return 0, err
			}
			return d.run.Call(ctx, "second", second)
		},
		"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			first := d.run.Start(ctx, "first", locking("join", "a"))
			if _, err := d.proceed.Receive(ctx).Await(ctx); err != nil {
				return 0, err
			}
			later := d.run.Start(ctx, "second", second)
			if err := ctx.Sleep(time.Hour); err != nil {
				return 0, err
			}
			d.proceed.Send(ctx, "first", holdfast.None)
			if _, err := holdfast.All(ctx, first, later); !errors.Is(err, holdfast.ErrWouldDeadlock) {
				return 0, err
			}
			return 1, nil
		}}
	contest{chores, []errand{locking("parent", "a")}, []int{1}, nil}.check(t)
}

func TestChildThatSharesAKeyCannotUpdateIt(t *testing.T) {
	d := newDepository(map[string]chore{"parent": startAll(errand{Do: "try", Shares: []string{"a"}}),
		"try": func(d *depository, ctx *holdfast.WorkflowContext) (refused int, err error) {
			_, setErr := d.set.Call(ctx, "a", 1)
			for _, err := range []error{setErr, d.raised.Raise(ctx, []string{"a"}), d.tills.Delete(ctx, "a")} {
				if errors.Is(err, holdfast.ErrConflict) {
					refused++
				}
			}
			_, err = d.get.Call(ctx, "a", holdfast.None)
			return refused, err
		}})
	p := newPlant(t, 0, d.parts...)
	if reply := p.request(d.errandOf(msg.OperationCall, "p", locking("parent", "a"))); string(reply.Payload.Body) != "3" {
		t.Errorf("got %s refusals and error %v, want 3", reply.Payload.Body, reply.Err)
	}
}

// settle runs everything that needs no time to pass.
func (p *plant) settle() { p.runUntil(func() bool { return len(p.work) == 0 }) }

// statuses returns the status of each of some runs.
func (d *depository) statuses(p *plant, ids ...string) string {
	var got []string
	for _, id := range ids {
		status := msg.WorkflowNone
		if w := p.request(ask(msg.OperationDescribe, d.run.Ref(id), "", "")).Workflow; w != nil {
			status = w.Status
		}
		got = append(got, status.String())
	}
	return strings.Join(got, " ")
}

// errandOf returns the request that starts a run of a depository.
func (d *depository) errandOf(op msg.Operation, id string, e errand) msg.Request {
	body, _ := json.Marshal(e) // strings always have a JSON form
	q := ask(op, d.run.Ref(id), msg.HandlerRun, string(body))
	q.Identity.IdempotencyKey = id
	return q
}

func TestChildrenThatDoNotExcludeEachOtherRunAtOnce(t *testing.T) {
	a, b := []string{"a"}, []string{"b"}
	for name, children := range map[string][]errand{
		"other keys": {{Do: "nap", Locks: a}, {Do: "nap", Locks: b}},
		"Shares":     {{Do: "nap", Shares: a}, {Do: "nap", Shares: a}},
		"Requires":   {{Do: "nap", Requires: a}, {Do: "nap", Requires: a}},
	} {
		d := newDepository(map[string]chore{"parent": startAll(children...),
			"nap": func(_ *depository, ctx *holdfast.WorkflowContext) (int, error) { return 1, ctx.Sleep(time.Hour) }})
		p := newPlant(t, 0, d.parts...)
		begun := p.now
		reply := p.request(d.errandOf(msg.OperationCall, "p", locking("parent", "a", "b")))
		if took := time.Duration(p.now - begun); string(reply.Payload.Body) != "2" || took != time.Hour {
			t.Errorf("%s: got %s and error %v after %v, want 2 after an hour", name, reply.Payload.Body, reply.Err, took)
		}
	}
}

func TestCancelledParentLetsOnlyItsAbandonedChildrenUseTheKey(t *testing.T) {
	d := newDepository(map[string]chore{"increment": increment, "parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
		d.run.Start(ctx, "first", locking("increment", "a"))
		d.run.Start(ctx, "second", locking("increment", "a"))
		d.add.Send(ctx, "a", relay{Amount: 10})
		return d.run.Call(ctx, "third", locking("increment", "a"), holdfast.OnParentClose(holdfast.AbandonChild))
	}})
	p := newPlant(t, 0, d.parts...)
	p.request(d.errandOf(msg.OperationSubmit, "p", locking("parent", "a")))
	p.settle()
	p.request(ask(msg.OperationCancel, d.run.Ref("p"), "", ""))
	p.runUntil(func() bool { return p.workflows() == 0 })
	output := p.request(ask(msg.OperationDescribe, d.run.Ref("third"), "", "")).Workflow.Output.Body
	got := d.statuses(p, "p", "first", "second", "third") + " " + string(output)
	if want := "cancelled cancelled cancelled completed 11"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCancellationReachesAPostponedChildThatItsParentWaitsFor(t *testing.T) {
	for first, want := range map[string]string{"wait": "cancelled cancelled cancelled", "return": "cancelled completed cancelled"} {
		d := newDepository(map[string]chore{
			"wait":   awaitSignal,
			"return": func(*depository, *holdfast.WorkflowContext) (int, error) { return 0, nil },
			"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
				d.run.Start(ctx, "first", locking(first, "a"))
				d.add.Send(ctx, "a", relay{Amount: 1})
				return d.run.Call(ctx, "second", locking("wait", "a"), holdfast.OnParentClose(holdfast.WaitForChild))
			}})
		p := newPlant(t, 0, d.parts...)
		p.request(d.errandOf(msg.OperationSubmit, "p", locking("parent", "a")))
		p.settle()
		p.request(ask(msg.OperationCancel, d.run.Ref("p"), "", ""))
		p.settle()
		if got := d.statuses(p, "p", "first", "second"); got != want {
			t.Errorf("the first child does %s: got %s, want %s", first, got, want)
		}
	}
}

// TestHolderTakesNewWaysOnlyInTheNewFormat has what release 0.4.0 could not continue: a message under the lock, a postponed
// child, and a wait for an abandoned one. After a restart that sees the other format, the run follows its journal.
func TestHolderTakesNewWaysOnlyInTheNewFormat(t *testing.T) {
	abandon := holdfast.OnParentClose(holdfast.AbandonChild)
	d := newDepository(map[string]chore{
		"nap": func(_ *depository, ctx *holdfast.WorkflowContext) (int, error) { return 0, ctx.Sleep(time.Hour) },
		"leave": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.run.Start(ctx, "first", locking("nap", "a"), abandon)
			return 0, nil
		},
		"order": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.add.Send(ctx, "a", relay{Amount: 5})
			d.run.Start(ctx, "first", locking("nap", "a"))
			d.run.Start(ctx, "second", locking("nap", "a"))
			return d.look(ctx, "a")
		}})
	for _, c := range []struct {
		do       string
		facts    bool
		statuses string
		result   string
	}{
		{"leave", false, "completed running none", "0"},
		{"leave", true, "running running none", "0"},
		{"order", false, "running running running", "0"},
		{"order", true, "running running running", "5"},
	} {
		p := newPlant(t, 0, d.parts...)
		p.marked = !c.facts
		p.request(d.errandOf(msg.OperationSubmit, "p", locking(c.do, "a")))
		p.settle()
		statuses := d.statuses(p, "p", "first", "second")
		p.marked = c.facts
		p.start()
		p.runUntil(func() bool { return p.workflows() == 0 })
		result := p.request(ask(msg.OperationDescribe, d.run.Ref("p"), "", "")).Workflow.Output.Body
		if statuses != c.statuses || string(result) != c.result {
			t.Errorf("%+v: got %s, and the result %s", c, statuses, result)
		}
	}
}

func TestEndedChildUnderTheLocksOfItsParentAnswersQueries(t *testing.T) {
	a := []string{"a"}
	for _, child := range []errand{{Do: "child", Locks: a}, {Do: "child", Requires: a}} {
		d := newDepository(map[string]chore{
			"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) { return d.run.Call(ctx, "c", child) },
			"child": func(d *depository, ctx *holdfast.WorkflowContext) (n int, err error) {
				d.progress.Answer(ctx, func(void) (int, error) { return n, nil })
				n, err = increment(d, ctx)
				return n, err
			}})
		p := newPlant(t, 0, d.parts...)
		p.request(d.errandOf(msg.OperationCall, "p", locking("parent", "a")))
		if reply := p.request(ask(msg.OperationCall, d.run.Ref("c"), "progress", "")); string(reply.Payload.Body) != "1" {
			t.Errorf("%+v: got %s and error %v, want 1", child, reply.Payload.Body, reply.Err)
		}
	}
}

// TestLockedRunOfAnEarlierReleaseContinues reads a log of release 0.4.0. Its run has sent a message outside of the lock,
// and has started two children with the same key at once. Never change the file, or the chores.
func TestLockedRunOfAnEarlierReleaseContinues(t *testing.T) {
	d := newDepository(map[string]chore{
		"nap": func(_ *depository, ctx *holdfast.WorkflowContext) (int, error) { return 1, ctx.Sleep(time.Hour) },
		"parent": func(d *depository, ctx *holdfast.WorkflowContext) (int, error) {
			d.set.Send(ctx, "a", 10)
			n, err := startAll(locking("nap", "b"), locking("nap", "b"))(d, ctx)
			d.add.Send(ctx, "a", relay{Amount: 5})
			return n, err
		}})
	p := newPlant(t, 0, d.parts...)
	golden, err := os.ReadFile("testdata/locked-0.4.0.json")
	if err == nil {
		err = json.Unmarshal(golden, &p.log)
	}
	if err != nil {
		t.Fatal(err)
	}
	p.start()
	if p.workflows() != 3 {
		t.Fatalf("got %d open runs, want 3", p.workflows())
	}
	q := d.errandOf(msg.OperationCall, "p", locking("parent", "a", "b"))
	q.Identity, p.requests = msg.Identity{}, 100
	if reply := p.request(q); string(reply.Payload.Body) != "2" {
		t.Fatalf("got %s and error %v, want 2", reply.Payload.Body, reply.Err)
	}
	p.runUntil(func() bool { return len(p.work) == 0 })
	at := msg.PartitionOf(msg.Ref{Key: "a"}, "branch", len(p.partitions))
	if state := p.partitions[at].State(msg.Ref{Kind: "till", Key: "a"}); string(state.Root.Body) != "15" {
		t.Errorf("till a has %s, want 15: both messages, in their order", state.Root.Body)
	}
}
