//go:build integration

package world_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// This file has the programs of the worlds in operator_test.go. The input of each handler, run and activity is a
// plot, whose seed decides what the code does. So each world has other programs.

type plot struct {
	Seed  uint64
	Depth int // of the work that may still follow
}

func (p plot) random() *rand.Rand { return rand.New(rand.NewPCG(p.Seed, uint64(p.Depth))) }

func (p plot) next(r *rand.Rand) plot { return plot{r.Uint64N(1 << 40), p.Depth - 1} }

func (p plot) ticket() holdfast.Ticket {
	return holdfast.Ticket{Key: fmt.Sprint("tenant", p.Seed%3), Priority: int(p.Seed / 3 % 2)}
}

func (p plot) cell() string { return fmt.Sprint("c", p.Seed/7%3) }

func (p plot) cells() []holdfast.Ref {
	return []holdfast.Ref{booths.Ref(p.cell()), booths.Ref(fmt.Sprint("c", p.Seed/21%3))}
}

// cast returns the workflow and the id of a run. A few ids are shared, most of them with one input, so that runs join
// and refuse each other.
func (p plot) cast() (n int, id string, in plot) {
	r := p.random()
	n = []int{0, 0, 1, 1, 1, 2, 2, 2, 3, 4, 5}[r.IntN(11)]
	if r.IntN(6) > 0 {
		return n, fmt.Sprint("r", p.Seed), p
	}
	shared := r.Uint64N(2)
	return n, fmt.Sprint("shared", shared), plot{shared + uint64(10*n+r.IntN(6)/5*100), 1}
}

type (
	play   = holdfast.Workflow[plot, int]
	labour = holdfast.Activity[plot, int]
)

var (
	playNames = []string{"roam", "north", "south", "vault", "crypt", "relic"}
	plays     = each(playNames, func(name string) play { return holdfast.NewWorkflow[plot, int](name) })
	cues      = each(plays, func(w play) holdfast.Signal[int] { return holdfast.NewSignal[int](w, "cue") })
	labours   = each([]string{"sweep", "haul", "ship", "polish"}, func(name string) labour { return holdfast.NewActivity[plot, int](name) })
	booths    = holdfast.NewEntity[int]("cell")
	fossils   = holdfast.NewEntity[int]("fossil")
	pokes     = []holdfast.Update[string, int, plot, int]{holdfast.NewUpdate[plot, int](booths, "poke"), holdfast.NewUpdate[plot, int](fossils, "poke")}
	tremor    = holdfast.NewEvent("tremor", plot.cells)
	lineNames = []string{"upper", "lower", "carts"}
	lines     = each(lineNames, holdfast.NewQueue)
	errFumble = errors.New("fumbled")
)

func each[T, U any](of []T, convert func(T) U) (list []U) {
	for _, one := range of {
		list = append(list, convert(one))
	}
	return list
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func upTo(r *rand.Rand, most time.Duration) time.Duration {
	return 1 + time.Duration(r.Int64N(int64(most)))
}

// medley returns the app of a seed. Without relics it lacks a workflow, an activity and a kind of entities.
func medley(seed uint64, relics bool) *holdfast.App {
	r := plot{Seed: seed}.random()
	limits := func() holdfast.QueueOptions {
		return holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: pick(r, 1, 1, 2, 3), Backlog: pick(r, 0, 1, 2, 6)},
			PerKey: holdfast.Limits{Concurrency: pick(r, 0, 0, 1), Debounce: pick(r, 0, 0, 0, 200*time.Millisecond)}}
	}
	bind := func(n int) *holdfast.WorkflowBinding[plot] {
		return plays[n].Handle(func(ctx *holdfast.WorkflowContext, p plot) (int, error) { return perform(ctx, p, n) })
	}
	parts := []holdfast.Part{
		lines[0].Options(limits()), lines[1].Options(limits()), lines[2].Options(limits()),
		bind(0), bind(1), bind(2),
		bind(3).Locks(plot.cells), bind(4).Locks(plot.cells),
		plays[1].InQueue(lines[0], plot.ticket), plays[2].InQueue(lines[1], plot.ticket), plays[4].InQueue(lines[1], plot.ticket),
		labours[0].Handle(doLabour), labours[1].Handle(doLabour), labours[2].Handle(doLabour, holdfast.Pool("docks")),
		labours[1].InQueue(lines[2], plot.ticket), labours[2].InQueue(lines[2], plot.ticket),
		pokes[0].Handle(func(ctx *holdfast.UpdateContext[int], p plot) (int, error) { return react(ctx, p, 0) }),
		holdfast.On(booths, tremor, func(ctx *holdfast.EventContext[int], p plot) error {
			if ctx.State++; p.Seed%5 == 0 && ctx.Key() != p.cell() {
				return errFumble
			}
			return nil
		}),
	}
	if relics {
		parts = append(parts, bind(5), plays[5].InQueue(lines[0], plot.ticket), labours[3].Handle(doLabour), labours[3].InQueue(lines[2], plot.ticket),
			pokes[1].Handle(func(ctx *holdfast.UpdateContext[int], p plot) (int, error) { return react(ctx, p, 1) }))
	}
	return holdfast.NewApp("medley", parts...)
}

// doLabour succeeds, fails once, fails for good, or fails until an operator ends it.
func doLabour(ctx context.Context, p plot) (int, error) {
	r := p.random()
	if err := world.Sleep(ctx, upTo(r, 300*time.Millisecond)); err != nil {
		return 0, err
	}
	switch n := r.IntN(12); {
	case n == 0:
		return 0, holdfast.RetryAfter(errFumble, 20*time.Second)
	case n == 1:
		return 0, holdfast.ErrInvalidArgument
	case n < 4 && holdfast.AttemptFrom(ctx).Number == 1:
		return 0, errFumble
	}
	return 1, nil
}

// dispatch sends any kind of work, and does not wait for it.
func dispatch(from holdfast.Sender, p plot) {
	r := rand.New(rand.NewPCG(p.Seed, 99))
	var delay []holdfast.SendOption
	if r.IntN(5) == 0 {
		delay = append(delay, holdfast.After(pick(r, time.Second, time.Second, 3*time.Second, 48*time.Hour)))
	}
	switch n, id, in := p.cast(); r.IntN(8) {
	case 0, 1:
		pokes[r.IntN(5)/4].Send(from, p.cell(), p, delay...)
	case 2:
		pick(r, labours...).Send(from, p, delay...)
	case 3:
		cues[n].Send(from, pick(r, id, "shared0", "shared1"), 1, delay...)
	case 4:
		tremor.Send(from, p)
	default:
		plays[n].Send(from, id, in, delay...)
	}
}

// react is the handler of both kinds of entities.
func react(ctx *holdfast.UpdateContext[int], p plot, kind int) (int, error) {
	r := p.random()
	if ctx.State++; p.Depth <= 0 {
		return ctx.State, nil
	}
	switch next := p.next(r); r.IntN(10) {
	case 0:
		return 0, errFumble
	case 1, 2:
		pokes[kind].Remind(ctx, pick(r, "a", "b"), holdfast.After(upTo(r, 3*time.Second)), next)
	case 3:
		pokes[kind].Remind(ctx, pick(r, "a", "b"), holdfast.Every(30*time.Second), plot{Seed: next.Seed})
	case 4:
		ctx.CancelReminder("a")
	case 5:
		n, id, in := next.cast()
		return plays[n].Tail(ctx, id, in)
	default:
		dispatch(ctx, next)
	}
	return ctx.State, nil
}

// perform is the function of all workflows. It goes on after most errors.
func perform(ctx *holdfast.WorkflowContext, p plot, own int) (int, error) {
	r := p.random()
	for range 1 + r.IntN(3) {
		var err error
		if p.Depth > 0 && r.IntN(4) > 0 {
			err = delegate(ctx, r, p.next(r), own == 3 || own == 4)
		} else {
			err = linger(ctx, r, p, own)
		}
		if errors.Is(err, holdfast.ErrCancelled) || err != nil && r.IntN(4) == 0 {
			return 0, err
		}
	}
	if p.Depth <= 0 || r.IntN(6) > 0 {
		return 1, nil
	}
	next := p.next(r)
	if r.IntN(4) == 0 {
		return pokes[0].Tail(ctx, next.cell(), next)
	}
	n, id, in := next.cast()
	return plays[n].Tail(ctx, pick(r, id, id, ctx.ID()), in)
}

// linger takes a step that starts no other run.
func linger(ctx *holdfast.WorkflowContext, r *rand.Rand, p plot, own int) (err error) {
	switch leaf := (plot{Seed: r.Uint64N(1 << 40)}); r.IntN(12) {
	case 0:
		_, err = cues[own].Receive(ctx).Await(ctx)
	case 1, 2, 3:
		_, err = pick(r, labours...).Call(ctx, leaf)
	case 4:
		_, err = holdfast.Select(ctx, pick(r, labours...).Start(ctx, leaf), ctx.Timer(100*time.Millisecond))
	case 5, 6:
		_, err = pokes[0].Call(ctx, p.cell(), leaf)
	default:
		err = ctx.Sleep(upTo(r, time.Second))
	}
	return err
}

// delegate takes a step that may start other work.
func delegate(ctx *holdfast.WorkflowContext, r *rand.Rand, next plot, locked bool) (err error) {
	n, id, in := next.cast()
	options := []holdfast.CallOption{holdfast.OnParentClose(pick(r, holdfast.CancelChild, holdfast.AbandonChild, holdfast.WaitForChild)),
		holdfast.OnConflict(pick(r, holdfast.Attach, holdfast.Attach, holdfast.Reject, holdfast.Replace))}
	switch r.IntN(10) {
	case 0, 1, 2:
		_, err = plays[n].Call(ctx, id, in, options...)
	case 3, 4:
		plays[n].Start(ctx, id, in, options...)
	case 5:
		_, err = pokes[r.IntN(5)/4].Call(ctx, next.cell(), next)
	case 6:
		err = tremor.Raise(ctx, next)
	case 7:
		if !locked { // it must not send an event
			dispatch(ctx, next)
		}
	default:
		plays[n].Send(ctx, id, in)
		err = ctx.Finish()
	}
	return err
}
