//go:build integration

package embedding

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a loop that takes Select for a selector is parked, and a right loop gets its result. Method: the
// activity sleeps for as many seconds as its input says, and returns that number.

var (
	Quote = holdfast.NewActivity[int, int]("quote")

	quoting = Quote.Handle(func(_ context.Context, seconds int) (int, error) {
		time.Sleep(time.Duration(seconds) * time.Second)
		return seconds, nil
	})
)

func sumAsReady(ctx *holdfast.WorkflowContext, parts []*holdfast.Future[int]) (sum int, err error) {
	var open []holdfast.Awaitable
	for _, part := range parts {
		open = append(open, part)
	}
	for len(open) > 0 {
		first, err := holdfast.Select(ctx, open...)
		if err != nil {
			return 0, err
		}
		open = slices.DeleteFunc(open, func(part holdfast.Awaitable) bool { return part == first })

		n, err := first.(*holdfast.Future[int]).Await(ctx)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

func sumInStrands(ctx *holdfast.WorkflowContext, parts []*holdfast.Future[int]) (sum int, err error) {
	var strands []*holdfast.Future[holdfast.Void]
	for _, part := range parts {
		strands = append(strands, holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
			n, err := part.Await(ctx)
			sum += n // This runs as soon as the part is ready.
			return holdfast.None, err
		}))
	}
	_, err = holdfast.All(ctx, strands...)
	return sum, err
}

func startQuotes(ctx flow) []*holdfast.Future[int] {
	return []*holdfast.Future[int]{Quote.Start(ctx, 1), Quote.Start(ctx, 20), Quote.Start(ctx, 30)}
}

// firstOf returns the result of the quote that Select returns.
func firstOf(ctx flow, of ...holdfast.Awaitable) int {
	return must(must(holdfast.Select(ctx, of...)).(*holdfast.Future[int]).Await(ctx))
}

// thrice adds the results of three rounds.
func thrice(round func(n int) int) int { return round(0) + round(1) + round(2) }

// lateIn returns 1 if a timer wins against other futures, and otherwise 0.
func lateIn(ctx flow, late holdfast.Awaitable, others ...holdfast.Awaitable) int {
	if must(holdfast.Select(ctx, append(others, late)...)) == late {
		return 1
	}
	return 0
}

var selections = map[string]struct {
	parks  string // the function that the reason names
	result int    // of a run that is not parked
	run    func(ctx flow) int
}{
	"same arguments": {"Select", 0, func(ctx flow) int {
		p := startQuotes(ctx)
		return thrice(func(int) int { return firstOf(ctx, p[0], p[1], p[2]) })
	}},
	"another order": {"Select", 0, func(ctx flow) int {
		p := startQuotes(ctx)
		return thrice(func(n int) int { return firstOf(ctx, p[n], p[(n+1)%3], p[(n+2)%3]) })
	}},
	"two in each round": {"Select", 0, func(ctx flow) int {
		p := startQuotes(ctx)
		return thrice(func(int) int { return firstOf(ctx, p[0], p[1]) + firstOf(ctx, Quote.Start(ctx, 1), p[2]) })
	}},
	"any": {"Any", 0, func(ctx flow) int {
		p := startQuotes(ctx)
		return thrice(func(int) int { return must(holdfast.Any(ctx, p...)) })
	}},
	"a reminder": {"Select", 0, func(ctx flow) int {
		slow, late := Quote.Start(ctx, 20), ctx.Timer(time.Second)
		return thrice(func(int) int { return lateIn(ctx, late, slow) })
	}},
	"a reminder in a strand": {"Select", 0, func(ctx flow) int {
		slow, late := Quote.Start(ctx, 20), ctx.Timer(time.Second)
		return must(holdfast.Go(ctx, func(ctx flow) (int, error) {
			return thrice(func(int) int { return lateIn(ctx, late, slow) }), nil
		}).Await(ctx))
	}},

	"the winner is removed": {"", 51, func(ctx flow) int { return must(sumAsReady(ctx, startQuotes(ctx))) }},
	"a strand for each":     {"", 51, func(ctx flow) int { return must(sumInStrands(ctx, startQuotes(ctx))) }},
	"a new timer in each round": {"", 3, func(ctx flow) int {
		slow := Quote.Start(ctx, 20)
		return thrice(func(int) int { return lateIn(ctx, ctx.Timer(time.Second), slow) })
	}},
	"one deadline for new work": {"", 3, func(ctx flow) int {
		late, stop := ctx.Timer(time.Second), next.Receive(ctx)
		return thrice(func(int) int { return lateIn(ctx, late, Quote.Start(ctx, 20), stop) })
	}},
	"one deadline for each signal": {"", 3, func(ctx flow) int {
		late := ctx.Timer(time.Second)
		return thrice(func(int) int { return lateIn(ctx, late, next.Receive(ctx)) })
	}},
	"one deadline for all work, and then for each": {"", 4, func(ctx flow) int {
		p, late := startQuotes(ctx), ctx.Timer(time.Millisecond)
		return lateIn(ctx, late, p[0], p[1], p[2]) + thrice(func(n int) int { return lateIn(ctx, late, p[n]) })
	}},
	"an approval before its reminder": {"", 1, func(ctx flow) int {
		yes, no := Quote.Start(ctx, 1), holdfast.NewPromise[int](ctx)
		day, deadline := ctx.Timer(time.Minute), ctx.Timer(2*time.Minute)
		return 100*lateIn(ctx, day, yes, no) + firstOf(ctx, yes, no, deadline)
	}},
	"an approval within a loop of reminders": {"", 1, func(ctx flow) int {
		yes, no := Quote.Start(ctx, 20), holdfast.NewPromise[int](ctx)
		return thrice(func(int) int { return lateIn(ctx, ctx.Timer(15*time.Second), yes, no) })
	}},
	"one deadline for the same work and each signal": {"", 3, func(ctx flow) int {
		slow, late := Quote.Start(ctx, 20), ctx.Timer(time.Second)
		return thrice(func(int) int { return lateIn(ctx, late, slow, next.Receive(ctx)) })
	}},
	"a further rival": {"", 2, func(ctx flow) int {
		p := startQuotes(ctx)
		return firstOf(ctx, p[0], p[1]) + firstOf(ctx, p[0], p[1], p[2])
	}},
	"a Select of one strand": {"", 21, func(ctx flow) int {
		only := holdfast.Go(ctx, func(ctx flow) (int, error) { return Quote.Call(ctx, 7) })
		return thrice(func(int) int { return firstOf(ctx, only) })
	}},
	"an Any of one future": {"", 21, func(ctx flow) int {
		only := Quote.Start(ctx, 7)
		return thrice(func(int) int { return must(holdfast.Any(ctx, only)) })
	}},
	"one race in each strand": {"", 3, func(ctx flow) int {
		p := startQuotes(ctx)
		return thrice(func(int) int {
			return must(holdfast.Go(ctx, func(ctx flow) (int, error) { return firstOf(ctx, p[0], p[1]), nil }).Await(ctx))
		})
	}},
}

func TestSelectParksALoopThatKeepsItsWinner(t *testing.T) {
	for name, c := range selections {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.start(appOf(quoting, job.Handle(func(ctx flow, _ string) (string, error) { return strconv.Itoa(c.run(ctx)), nil })))

				must(job.Submit(r.c, "a", ""))
				time.Sleep(5 * time.Minute)

				if c.parks == "" {
					equal(t, codeOf(job.Call(r.c, "a", "")), strconv.Itoa(c.result))
				} else {
					matches(t, must(job.Status(r.c, "a")).Parked, `select_test.go:\d+: an? `+c.parks+" has returned .*remove a ready future")
				}
			})
		})
	}
}
