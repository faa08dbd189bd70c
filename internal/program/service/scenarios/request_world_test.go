//go:build integration

package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: under all faults, each caller of a request gets an answer, the same for one key, and it is true. Method: two
// clients send each request to a run that makes tail calls, ends early, and is cancelled, terminated, restarted or
// replaced. The run enters each request that it receives in a book, which is compared with the answers at the end.

var (
	tills     = holdfast.NewWorkflow[till, void]("till")
	ringUp    = holdfast.NewRequest[int, int](tills, "ring")
	tillBooks = holdfast.NewEntity[[]int]("book")
	enterSale = holdfast.NewUpdate[int, int](tillBooks, "enter")

	errNoSale = holdfast.NewError("no_sale", holdfast.Denied)
)

// till is the input of a run: the requests that it still serves.
type till struct{ Left int }

// serveTill treats a request by its number. It makes a tail call after every third one.
func serveTill(ctx *holdfast.WorkflowContext, in till) (void, error) {
	for ; in.Left > 0; in.Left-- {
		asked, err := ringUp.Receive(ctx).Await(ctx)
		if err != nil {
			return void{}, err
		}
		switch n := asked.In; n % 5 {
		case 0:
			asked.Reply(ctx, 0, errNoSale)
		case 1: // never replies
			enterSale.Send(ctx, "book", n)
		case 2:
			if _, err := enterSale.Call(ctx, "book", n); err != nil {
				return void{}, err
			}
			asked.Reply(ctx, -n, nil)
		default:
			enterSale.Send(ctx, "book", n)
			asked.Reply(ctx, -n, nil)
		}
		if in.Left%3 == 0 {
			return tills.Tail(ctx, ctx.ID(), till{in.Left - 1})
		}
	}
	return void{}, nil
}

func salesApp() *holdfast.App {
	return holdfast.NewApp("tills", tills.Handle(serveTill),
		enterSale.Handle(func(ctx *holdfast.UpdateContext[[]int], n int) (int, error) {
			ctx.State = append(ctx.State, n)
			return 0, nil
		}))
}

// sales has the answers of one world, by the number of the request.
type sales struct {
	answers map[int]string
	counts  map[string]int // of all worlds, by answer
}

const (
	saleCount = 12
	sold      = "sold"
)

func (s *sales) ring(w *holdfasttest.World, c *holdfast.ClientContext, start till, n int) {
	w.Sleep(c, time.Duration(w.Rand().IntN(2000))*time.Millisecond)
	got, err := ringUp.CallWith(w.UntilAnswered(c), "t", n, tills.OrStart(start), holdfast.IdempotencyKey(fmt.Sprint(n)))
	answer := sold
	switch failure, _ := errors.AsType[*holdfast.Error](err); {
	case errors.Is(err, holdfast.ErrConflict): // the start, after the run was replaced
		return
	case errors.Is(err, errNoSale), errors.Is(err, holdfast.ErrUnhandled), errors.Is(err, holdfast.ErrUnanswered):
		answer = failure.Code
	case err != nil || got != -n:
		w.Fatalf("request %d: got %d and %v", n, got, err)
	}
	if earlier, known := s.answers[n]; known && earlier != answer {
		w.Fatalf("request %d has got the answers %s and %s", n, earlier, answer)
	}
	s.answers[n] = answer
	s.counts[answer]++
}

// disturbTill stops the run in one of several ways. In the end it terminates a run that still waits for requests.
func disturbTill(w *holdfasttest.World, c *holdfast.ClientContext) {
	w.Sleep(c, time.Duration(w.Rand().IntN(2500))*time.Millisecond)
	operator := w.UntilAnswered(c)
	switch w.Rand().IntN(8) { // each command may come before the start or after the end
	case 0:
		_ = tills.Cancel(operator, "t")
	case 1:
		_ = tills.Terminate(operator, "t")
	case 2:
		_ = tills.RestartWith(operator, "t", holdfast.RestartOptions{Force: true})
	case 3:
		_ = tills.RestartWith(operator, "t", holdfast.RestartOptions{From: 1 + uint64(w.Rand().IntN(3)), Force: true})
	case 4:
		_, _ = tills.Submit(operator, "t", till{saleCount + 1}, holdfast.OnConflict(holdfast.Replace))
	}
	for ended := false; !ended; {
		w.Sleep(c, time.Minute)
		ended = !errors.Is(tills.Terminate(operator, "t"), holdfast.ErrNotFound)
	}
}

func (s *sales) world(w *holdfasttest.World) {
	s.answers = map[int]string{}
	start := till{1 + w.Rand().IntN(saleCount)}
	for n := range 2 * saleCount {
		w.Do(func(c *holdfast.ClientContext) { s.ring(w, c, start, 1+n/2) })
	}
	w.Do(func(c *holdfast.ClientContext) { disturbTill(w, c) })
	w.Finally("the answers are true", func(state holdfasttest.State) bool {
		book, _, _ := tillBooks.Inspect(state.ClientContext, "book") // without any sale there is none
		for n := 1; n <= saleCount; n++ {
			entered := slices.Contains(book, n)
			if answer := s.answers[n]; answer == sold && !entered || answer == holdfast.ErrUnhandled.Code && entered {
				w.Fatalf("request %d has got the answer %s, but the book has %v", n, answer, book)
			}
		}
		return true
	})
}

func TestAnswersToRequestsAreTrueUnderAllFaults(t *testing.T) {
	s := &sales{counts: map[string]int{}}
	holdfasttest.Run(t, salesApp(), s.world, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(16, 300)))
	t.Log(s.counts)
	for _, answer := range []string{sold, errNoSale.Code, holdfast.ErrUnhandled.Code, holdfast.ErrUnanswered.Code} {
		if s.counts[answer] == 0 {
			t.Errorf("no caller has got the answer %s", answer)
		}
	}
}

func TestAnswersToRequestsAreTrueOnACluster(t *testing.T) {
	s := &sales{counts: map[string]int{}}
	holdfasttest.Run(t, salesApp(), s.world, holdfasttest.AllFaults(), holdfasttest.Nodes(3), holdfasttest.Seeds(fulltest.Count(2, 40)))
	t.Log(s.counts)
}
