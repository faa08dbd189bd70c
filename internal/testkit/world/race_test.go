//go:build integration

package world_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Races are workflows that may start with a delay, and make a tail call after each leg. Their
// clients check that each acknowledged request takes effect.

// course is the input of a race.
type course struct {
	Name  string
	Legs  []bool // for each tail call: it goes to another id
	Inner bool   // the legs are run by a child
}

var (
	races  = holdfast.NewWorkflow[course, string]("race")
	baton  = holdfast.NewSignal[string](races, "baton")
	finish = holdfast.NewSignal[string](races, "finish")
)

// legTime ends a leg that gets no baton.
const legTime = 50 * time.Millisecond

func doRace(ctx *holdfast.WorkflowContext, c course) (string, error) {
	if c.Inner {
		c.Inner = false
		child := races.Start(ctx, ctx.ID()+" child", c)
		ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
			_, _ = child.Await(ctx) // the race ends only if the cancellation has reached the last leg
			return nil
		})
		return child.Await(ctx)
	}
	if len(c.Legs) == 0 {
		return finish.Receive(ctx).Await(ctx)
	}
	if _, err := holdfast.Select(ctx, baton.Receive(ctx), ctx.Timer(legTime)); err != nil {
		return "", err
	}
	id := ctx.ID()
	if c.Legs[0] {
		id += "+"
	}
	c.Legs = c.Legs[1:]
	return races.Tail(ctx, id, c)
}

// race is a race as its client knows it.
type race struct {
	course
	world  *world.World
	client *world.Client
	door   *holdfast.ClientContext
}

// do repeats a request until it succeeds. It reports false if the request is refused as a conflict.
func (r *race) do(what string, request func() error) (done bool) {
	insist(r.world, r.client, what+" of race "+r.Name, func() error {
		err := request()
		if done = err == nil; errors.Is(err, holdfast.ErrConflict) {
			return nil
		}
		return err
	})
	return done
}

func (r *race) status() (s holdfast.WorkflowStatus) {
	r.do("status", func() (err error) { s, err = races.Status(r.door, r.Name); return err })
	return s
}

// end waits for the end of the race. The world reports a race that never ends.
func (r *race) end(want string) {
	s := r.status()
	for ; s.EndedAt.IsZero(); s = r.status() {
		r.client.Sleep(time.Second)
	}
	if s.Status != want {
		r.world.Fail("race %s is %s, want %s: %v", r.Name, s.Status, want, s.Error)
	}
}

// race starts a race, and lets it finish or cancels it at a random time.
func (l *ledger) race(w *world.World, c *world.Client, door *holdfast.ClientContext) {
	l.tokens++
	r := &race{course{Name: fmt.Sprint("r", l.tokens), Inner: c.Random.IntN(4) == 0}, w, c, door}
	for range 1 + c.Random.IntN(3) {
		r.Legs = append(r.Legs, c.Random.IntN(2) == 0)
	}
	delay := holdfast.After(time.Duration(c.Random.IntN(2)*c.Random.IntN(1000)) * time.Millisecond)
	r.do("start", func() error { _, err := races.Submit(door, r.Name, r.course, delay); return err })
	if r.do("other start", func() error { _, err := races.Submit(door, r.Name, course{}, delay); return err }) {
		w.Fail("race %s was started with two inputs", r.Name)
	}
	c.Sleep(time.Duration(c.Random.Int64N(int64(2 * legTime))))
	if r.Inner || c.Random.IntN(3) > 0 {
		r.cancel()
		return
	}
	key := holdfast.IdempotencyKey("finish")
	if !r.do("finish", func() error { return finish.Submit(door, r.Name, r.Name, key) }) {
		w.Fail("race %s has refused a signal", r.Name)
	}
	r.end("completed")
	var result string
	if r.do("result", func() (err error) { result, err = races.Result(door, r.Name); return err }); result != r.Name {
		w.Fail("race %s has the result %q", r.Name, result)
	}
}

// cancel cancels a race. With a pause, a baton and the cancellation arrive in one turn.
func (r *race) cancel() {
	paused := r.client.Random.IntN(2) == 0 && r.do("pause", func() error { return races.Pause(r.door, r.Name) })
	early := paused && r.status().Status == "scheduled"
	if paused && !early {
		r.do("baton", func() error { return baton.Submit(r.door, r.Name, "") })
	}
	r.do("cancel", func() error { return races.Cancel(r.door, r.Name) })
	if paused {
		r.do("resume", func() error { return races.Resume(r.door, r.Name) })
	}
	if r.end("cancelled"); early && r.client.Random.IntN(2) == 0 {
		r.client.Sleep(time.Second) // until its time has passed
		if r.status().Status != "cancelled" {
			r.world.Fail("race %s has begun after its cancellation", r.Name)
		}
	}
}

func TestAcknowledgedRequestsToRunsTakeEffect(t *testing.T) {
	for seed := uint64(1); seed <= uint64(fulltest.Count(3, 30)); seed++ {
		c, clients, _ := mixed(seed)
		if r := runOf((*ledger).race, c, clients, 6); r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
}
