//go:build integration

package scenarios

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a journal fits its code after a move has changed the affinity of a kind. Method: a run on the real engine,
// which is started again with the other affinity. The run stays in its partition, and uses no entity afterwards.

// parcel is an input with addresses. With a long note or many addresses, a journal keeps only its outline.
type parcel struct {
	Note    string
	Replies []holdfast.Address[int]
}

// counterOf returns an app whose kinds desk and shelf are in an affinity, unless that is empty. Its run locks a
// desk if it has no addresses to pass on.
func counterOf(affinity string, note, addresses int, key string) []holdfast.Part {
	desks, shelves := holdfast.NewEntity[int]("desk"), holdfast.NewEntity[int]("shelf")
	if affinity != "" {
		in := holdfast.NewAffinity[string](affinity)
		desks, shelves = holdfast.NewEntityIn[int](in, "desk"), holdfast.NewEntityIn[int](in, "shelf")
	}
	done, stock := holdfast.NewUpdate[int, int](desks, "done"), holdfast.NewUpdate[int, int](shelves, "stock")
	take := holdfast.NewUpdate[parcel, int](holdfast.NewEntity[int]("office"), "take")
	post, count := holdfast.NewWorkflow[void, int]("post"), holdfast.NewWorkflow[void, int]("count")
	onward, counted := holdfast.NewSignal[int](post, "onward"), holdfast.NewQuery[void, int](count, "counted")
	echo := func(_ *holdfast.UpdateContext[int], n int) (int, error) { return n, nil }
	return []holdfast.Part{done.Handle(echo), stock.Handle(echo),
		take.Handle(func(*holdfast.UpdateContext[int], parcel) (int, error) { return 0, nil }),
		post.Handle(func(ctx *holdfast.WorkflowContext, _ void) (int, error) {
			p := parcel{Note: strings.Repeat("n", note)}
			for range addresses {
				p.Replies = append(p.Replies, done.To(key))
			}
			if _, err := take.Call(ctx, "o", p); err != nil {
				return 0, err
			}
			return onward.Receive(ctx).Await(ctx)
		}),
		count.Handle(func(ctx *holdfast.WorkflowContext, _ void) (n int, err error) {
			counted.Answer(ctx, func(void) (int, error) { return n, nil })
			if n, err = done.Call(ctx, key, 3); err != nil {
				return 0, err
			}
			more, _ := stock.Call(ctx, key, 4) // refused unless the lock of the desk covers the shelf
			n += more
			return n, nil
		}).Locks(func(void) []holdfast.Ref { return []holdfast.Ref{desks.Ref(key)} }),
	}
}

var affinityChanges = [][2]string{{"", "customer"}, {"customer", ""}, {"customer", "tenant"}}

func (p *plant) deploy(parts []holdfast.Part) {
	p.app = holdfast.NewApp("app", parts...)
	p.start()
}

// postAfter deploys other code while a run waits, and returns the run's description after its signal.
func postAfter(t *testing.T, before, after []holdfast.Part) msg.Reply {
	p, run := newPlant(t, 0, before...), holdfast.Ref{Kind: "post", Key: "p"}
	p.request(ask(msg.OperationSubmit, run, msg.HandlerRun, ""))
	p.runUntil(func() bool { return len(p.work) == 0 })
	p.deploy(after)
	p.request(ask(msg.OperationSubmit, run, "onward", "7"))
	p.runUntil(func() bool { return len(p.work) == 0 })
	return p.request(ask(msg.OperationDescribe, run, "", ""))
}

func TestRunThatHasPassedAnAddressContinuesWithAnotherAffinity(t *testing.T) {
	for _, change := range affinityChanges {
		for _, size := range [][2]int{{0, 1}, {2000, 1}, {5000, 1}, {0, 200}} {
			t.Run(fmt.Sprint(change, size), func(t *testing.T) {
				before := counterOf(change[0], size[0], size[1], "k")
				if got := postAfter(t, before, counterOf(change[1], size[0], size[1], "k")); string(got.Workflow.Output.Body) != "7" {
					t.Errorf("got %s, parked %v, want 7", got.Workflow.Status, got.Parked)
				}
				if got := postAfter(t, before, counterOf(change[1], size[0], size[1], "other")); len(got.Parked) == 0 {
					t.Errorf("with another key: got %s, want a parked run", got.Workflow.Status)
				}
			})
		}
	}
}

func TestEndedRunWithLocksAnswersQueriesWithAnotherAffinity(t *testing.T) {
	for _, change := range affinityChanges {
		p, run := newPlant(t, 0, counterOf(change[0], 0, 0, "k")...), holdfast.Ref{Kind: "count", Key: "c"}
		want := p.request(ask(msg.OperationCall, run, msg.HandlerRun, "")).Payload.Body
		p.runUntil(func() bool { return len(p.work) == 0 })
		p.deploy(counterOf(change[1], 0, 0, "k"))
		if got := p.request(ask(msg.OperationCall, run, "counted", "")); len(want) == 0 || string(got.Payload.Body) != string(want) {
			t.Errorf("%q: got %s and error %v, want %s", change, got.Payload.Body, got.Err, want)
		}
	}
}
