package replica_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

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
