//go:build integration

package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: each record takes effect once, also when a deployment renames its source. Method: real servers add the
// cents of sales to one entity, which has no defence against a repeat.

var (
	takings    = holdfast.NewEntity[int64]("takings")
	addTakings = holdfast.NewUpdate[sale, holdfast.Void](takings, "add")
)

const wouldRepeat = "paused, because it would repeat source old"

// renameRig deploys sources with one origin on one directory.
type renameRig struct {
	*runningServer
	test      *testing.T
	from, dir string
	memory    brokertest.Memory
}

func newRenameRig(t *testing.T, from string) *renameRig {
	r := &renameRig{test: t, from: from, dir: t.TempDir()}
	r.sell(0)
	t.Cleanup(func() { r.mustEnd() })
	return r
}

// declare ends the server, and starts one that declares some sources. The one named other has another key.
func (r *renameRig) declare(names ...string) {
	if r.runningServer != nil {
		r.mustEnd()
	}
	parts := holdfast.Parts{addTakings.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[int64], s sale) error {
		ctx.State += s.Cents
		return nil
	}))}
	for _, name := range names {
		rule := holdfast.SourceRule{From: r.from, To: addTakings, Key: "data.cents"}
		if name == "other" {
			rule.Key = "data.order"
		}
		parts = append(parts, holdfast.Source(name, rule))
	}
	r.runningServer = startServer(r.test, Config{
		App: holdfast.NewApp("shop", parts), DataDir: r.dir, Partitions: 4,
		Hooks: []string{"shop=stripe:" + hookFile(r.test, "secret")}, Brokers: []string{"main=kafka://127.0.0.1:1"},
		Drivers: map[string]broker.Driver{"kafka": func(broker.Config) (broker.Conn, error) { return &r.memory, nil }},
	}).waitReady()
}

func (r *renameRig) sell(order int) {
	r.memory.Append("sales", broker.Record{Value: fmt.Appendf(nil, `{"order":"o%d","cents":7}`, order)})
}

func (r *renameRig) awaitSource(name, claim string, holds func(connect.Source) bool) {
	r.t.Helper()
	livetest.Eventually(r.t, name+" "+claim, func() bool {
		s, err := r.sources().Source(r.t.Context(), name)
		return err == nil && holds(s)
	})
}

func (r *renameRig) awaitTaken(name string, count uint64) {
	r.t.Helper()
	r.awaitSource(name, fmt.Sprint("has taken ", count), func(s connect.Source) bool { return s.Taken == count && s.Open == 0 })
}

func (r *renameRig) awaitPause(name string) {
	r.t.Helper()
	r.awaitSource(name, "is paused", func(s connect.Source) bool { return s.Paused && strings.Contains(s.Problem, wouldRepeat) })
}

// deliverAfterCheck gives the only source a delivery once it has looked for a twin. Until then it would need a verdict.
func (r *renameRig) deliverAfterCheck() {
	r.t.Helper()
	operator := r.sources()
	operator.Door = connect.DoorFunc(func(ctx context.Context, q *msg.Request) msg.Reply {
		if msg.HeaderOf(q.Headers, "verdict") != "" {
			return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the source still looks for a twin")}
		}
		return r.gate.Do(ctx, q)
	})
	livetest.Eventually(r.t, "a delivery without a verdict", func() bool {
		return operator.Receive(r.t.Context(), "shop", &broker.Record{ID: "before", Value: []byte(`{"order":"before","cents":7}`)}) == nil
	})
}

func (r *renameRig) wantSum(records int) {
	r.t.Helper()
	text := r.answerWith("entities/takings/7", "")
	fields := strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune("{,}\n", c) })
	if want := fmt.Sprint(7 * records); !slices.Contains(fields, want) && !slices.Contains(fields, `"state":`+want) {
		r.t.Errorf("got %s, want the state %s", text, want)
	}
}

func TestRenamedSourceOfABrokerStartsPaused(t *testing.T) {
	r := newRenameRig(t, "main/sales")
	r.declare("old")
	r.awaitTaken("old", 1)
	r.declare("new", "other")
	r.awaitPause("new")
	r.declare("new", "other")
	r.sell(1)
	r.awaitTaken("old", 2)
	r.awaitTaken("other", 2)
	r.awaitPause("new")
	r.wantSum(2)

	r.does("DELETE sources/old", `POST sources/new/seek {"to":"2"}`, "POST sources/new/resume")
	r.sell(2)
	r.awaitTaken("new", 1)
	r.awaitSource("new", "has no problem", func(s connect.Source) bool { return s.Problem == "" })
	r.wantSum(3)
}

func TestRenamedSourceOfAWebhookTakesOnlyWhatTheOldOneLacks(t *testing.T) {
	r := newRenameRig(t, "hook/shop")
	r.declare("old")
	r.deliverAfterCheck()
	r.declare("new")
	r.deliver("at-once", "secret", 0, 204)
	r.awaitPause("new")
	r.deliver("beside", "secret", 0, 204)
	r.awaitTaken("old", 3)

	r.does("DELETE sources/old")
	r.deliver("between", "secret", 0, 204)
	r.wantSum(3)
	r.does("POST sources/new/resume")
	for _, id := range []string{"at-once", "beside", "between", "after"} {
		r.deliver(id, "secret", 0, 204)
	}
	r.awaitTaken("new", 2)
	r.awaitSource("new", "counts the others", func(s connect.Source) bool { return s.Skipped == 2 })
	r.wantSum(5)
}

func TestDeliveryCountsOnceIfTheOldSourceIsDeletedRightAfterTakingIt(t *testing.T) {
	r := newRenameRig(t, "hook/shop")
	r.declare("old")
	r.deliverAfterCheck()
	r.declare("new")
	r.awaitPause("new")
	operator := r.sources()
	operator.Door = connect.DoorFunc(func(ctx context.Context, q *msg.Request) msg.Reply {
		isTaking := q.Target.Key == "old" && q.Operation != msg.OperationPeek
		reply := r.gate.Do(ctx, q)
		if isTaking {
			if reply.Err != nil {
				t.Fatal(reply.Err)
			}
			r.awaitTaken("old", 2)
			r.does("DELETE sources/old")
		}
		return reply
	})
	if err := operator.Receive(t.Context(), "shop", &broker.Record{ID: "d", Value: []byte(`{"order":"d","cents":7}`)}); err != nil {
		t.Fatal(err)
	}
	r.does("POST sources/new/resume")
	r.awaitSource("new", "has the delivery", func(s connect.Source) bool { return s.Skipped+s.Taken == 1 && s.Open == 0 })
	r.wantSum(2)
}

func TestTwinsThatAreBothDeclaredRun(t *testing.T) {
	r := newRenameRig(t, "main/sales")
	r.declare("one", "two")
	r.awaitTaken("one", 1)
	r.awaitTaken("two", 1)
}
