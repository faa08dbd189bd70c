package replica_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/explore"
	"github.com/holdfast-io/holdfast/replica/sim"
)

type events []replica.Event[int]

func (e events) Events() []replica.Event[int] { return e }

// exchange is a register whose write returns the old value. The request 0 only reads.
func exchange(value, request int) (next, result int) {
	if request == 0 {
		return value, value
	}
	return request, value
}

// randomHistory returns a history with random results, also in the form of porcupine.
func randomHistory(r *rand.Rand) (all events, operations []porcupine.Operation) {
	open := map[replica.ID][]int{}
	for at := range int64(12) {
		switch id, value, choice := replica.ID(r.IntN(3)+1), r.IntN(3), r.IntN(10); {
		case choice == 0:
			all, open[id] = append(all, replica.Event[int]{Kind: replica.Crashed, Node: id}), nil
		case choice < 7 && len(open[id]) > 0:
			o := &operations[open[id][0]]
			o.Output, o.Return, open[id] = value, at, open[id][1:]
			all = append(all, replica.Event[int]{Kind: replica.Delivered, Node: id, Delivery: value})
		default:
			open[id], operations = append(open[id], len(operations)), append(operations, porcupine.Operation{Input: value, Call: at, Return: math.MaxInt64})
			all = append(all, replica.Event[int]{Kind: replica.Asked, Node: id, Request: value})
		}
	}
	return all, operations
}

func TestLinearizableAgreesWithPorcupine(t *testing.T) {
	model := porcupine.Model{Init: func() any { return 0 }, Step: func(state, in, out any) (bool, any) {
		next, result := exchange(state.(int), in.(int))
		return out == nil || out == result, next
	}}
	r, verdicts := rand.New(rand.NewPCG(1, 2)), map[bool]int{}
	for range 2000 {
		all, operations := randomHistory(r)
		err, want := replica.Linearizable(replica.History[int]{Order: all}, 0, exchange), porcupine.CheckOperations(model, operations)
		if verdicts[want]++; (err == nil) != want {
			t.Fatalf("%+v: got %v, want linearizable: %t", all, err, want)
		}
	}
	if min(verdicts[true], verdicts[false]) < 200 {
		t.Errorf("got the verdicts %v, want many of both", verdicts)
	}
}

func TestLinearizableNamesAHistoryThatItCannotJudge(t *testing.T) {
	for want, all := range map[string]events{
		"n1 delivers 4 without a request":                    {{Node: 1, Request: 1}, {Kind: replica.Crashed, Node: 1}, {Kind: replica.Delivered, Node: 1, Delivery: 4}},
		"apply takes int, but the requests are of type bool": {{Node: 1, Request: true}},
	} {
		if err := replica.Linearizable(replica.History[int]{Order: all}, 0, exchange); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// echo delivers each request when a message to the next node has returned.
type echo struct {
	link *replica.Link[int]
	next replica.ID
}

var echoes = replica.NewSystem(func(c *replica.Context, deliver func(int)) *echo {
	e := &echo{next: c.Self()%2 + 1}
	e.link = replica.NewLink(c, func(from replica.ID, n int) {
		if n > 0 {
			e.link.Send(from, -n)
		} else {
			deliver(-n)
		}
	})
	return e
}, func(e *echo, n int) { e.link.Send(e.next, n) })

func orderText(h replica.History[int]) (text string) {
	for _, e := range h.Order.Events() {
		text += [...]string{replica.Asked: fmt.Sprint("?", e.Request), replica.Delivered: fmt.Sprint("!", e.Delivery), replica.Crashed: "x"}[e.Kind]
	}
	return text
}

// All six orders of two requests and their results lead to the same states of the nodes.
func TestExploreMergesOrdersOnlyIfTheClaimIgnoresThem(t *testing.T) {
	m := explore.Model[int, int]{System: echoes, Nodes: 2, Check: func(replica.History[int]) error { return nil }}
	m.Ask(1, 1)
	m.Ask(2, 2)
	merged, mergedErr := m.Run()
	var got []string
	m.Check = func(h replica.History[int]) error {
		if h.Quiet { // the search is almost over at its first read
			got = append(got, orderText(h))
		}
		return nil
	}
	apart, err := m.Run()
	if err = errors.Join(err, mergedErr); err != nil || merged.Quiet != 1 || merged.Ordered || !apart.Ordered || !apart.Complete() {
		t.Errorf("got %+v and %+v, %v, want one quiet state without the order", merged, apart, err)
	}
	want := []string{"?1!1?2!2", "?1?2!1!2", "?1?2!2!1", "?2!2?1!1", "?2?1!1!2", "?2?1!2!1"}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	m.Faults.PowerLosses = 1
	if _, err := m.Run(); err != nil || !slices.Contains(got, "?1xx?2!2") {
		t.Errorf("got %v, %v, want a request that a power loss has ended", got, err)
	}
}

func TestSimHasTheOrderOfRealTime(t *testing.T) {
	w := sim.New(echoes, sim.Config{Nodes: 2})
	w.Ask(2, 2)
	w.After(time.Second, func() { w.Ask(1, 1) })
	w.After(2*time.Second, func() {
		w.Ask(1, 3)
		w.Crash(1)
		w.Ask(1, 4) // it is lost
	})
	if err := w.Run(3 * time.Second); err != nil || orderText(w.History()) != "?2!2?1!1?3x" {
		t.Errorf("got %s, %v", orderText(w.History()), err)
	}
}
