package connect_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

const toTill = "signal/till/ring"

func runTill(ctx *holdfast.WorkflowContext, _ holdfast.Void) (holdfast.Void, error) {
	for {
		s, err := ring.Receive(ctx).Await(ctx)
		if err != nil || s.N < 0 {
			return holdfast.None, err
		}
		book.Send(ctx, ctx.ID(), &s)
	}
}

func (m *mill) askTill(id string, r msg.Request) {
	r.Target = msg.Ref{Kind: "till", Key: id}
	m.must(m.Do(m.client.Context(), &r).Err)
}

func (m *mill) openTills(ids ...string) {
	for _, id := range ids {
		m.askTill(id, msg.Request{Operation: msg.OperationSubmit, Mode: msg.ModeWorkflow, Handler: msg.HandlerRun})
	}
}

func TestSourceSignalsOnceAndInOrderInEveryWorld(t *testing.T) {
	for seed := range uint64(fulltest.Count(4, 40)) {
		if r := simulateSourceTo(seed, toTill); r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
}

func TestSignalThatNoRunTakesIsADeadLetterOfItsSource(t *testing.T) {
	play(t, connect.Limits{}, func(m *mill, ctx context.Context) {
		m.refused(m.operator.SetSource(ctx, "s", rule{From: "hook/shop", To: toTill}), "has no key")
		m.refused(m.operator.SetSource(ctx, "s", rule{From: "main/in", To: "signal/till/rign"}), toTill)
		m.openTills("ended", "open")
		m.set(rule{To: toTill})
		m.sell("ended", -1, 0)
		m.caughtUp()
		m.sell("", 1, 2)
		m.broker.Append("in", broker.Record{Key: []byte("open"), Value: []byte(`{"n":"two"}`)})
		m.sell("ended", 3, 4)
		m.sell("absent", 4, 5)
		m.sell("open", 5, 6)
		m.awaitProblem("their runs have not begun")
		m.wantSales("open", 5)
		m.must(m.operator.PauseSource(ctx, "s")) // the broker would be polled for a week
		m.client.Sleep(7 * 24 * time.Hour)
		m.check(m.caughtUp().DeadLetters == 4, "got %+v, want four letters", m.letters())
		for n, l := range m.letters() {
			want := []string{"has no key", "till/ring", "given up: the workflow has ended", "no run of"}[n]
			m.check(strings.Contains(l.Reason, want), "got the reason %q, want %q", l.Reason, want)
		}
		m.openTills("absent")
		_, err := m.operator.Redeliver(ctx, "s", 4)
		m.must(err)
		m.client.Sleep(time.Minute)
		m.wantSales("absent", 4)
	})
}

func TestSignalOfAPausedRunGetsItsReceiptAfterEachRemedy(t *testing.T) {
	for operation, letters := range map[msg.Operation]int{msg.OperationResume: 0, msg.OperationRestart: 0, msg.OperationTerminate: 1} {
		play(t, connect.Limits{}, func(m *mill, _ context.Context) {
			m.openTills("a")
			m.client.Sleep(time.Second)
			m.askTill("a", msg.Request{Operation: msg.OperationPause})
			m.sell("a", 0, 1)
			m.set(rule{To: toTill})
			m.awaitProblem("paused or parked")
			m.askTill("a", msg.Request{Operation: operation, Restart: msg.RestartDropSignals | msg.RestartForce})
			m.check(m.caughtUp().DeadLetters == letters, "%v: got %+v, want %d letters", operation, m.letters(), letters)
		})
	}
}
