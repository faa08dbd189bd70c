package services

import (
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

func firstTurn(key string) *msg.Turn {
	in := invoke.Input{Target: invoke.Target{Service: "S", Handler: "h", Sort: invoke.SortService}}
	return &msg.Turn{Run: 5, Mode: msg.ModeWorkflow, Message: &msg.Message{Target: msg.Ref{Kind: invoke.Kind, Key: key}},
		Workflow: &msg.Workflow{Run: 7}, Deliveries: []msg.Delivery{{Kind: msg.DeliveryStart, Payload: in.Payload()}}}
}

func TestFoldIsUsedOnlyAfterItsOwnEntry(t *testing.T) {
	for _, c := range []struct {
		previous uint64
		run      msg.Index
		entries  uint32
		used     bool
	}{{5, 7, 1, true}, {0, 7, 1, false}, {4, 7, 1, false}, {5, 8, 1, false}, {5, 7, 2, false}} {
		p, turn := NewProgram(time.Hour, nil).(*served), firstTurn("a")
		p.Turn(t.Context(), turn)
		turn.Previous, turn.Workflow.Run, turn.Entries = c.previous, c.run, c.entries
		turn.State.Fields = msg.Journal{{0xff}} // only a new fold reads it, and fails
		turn.Deliveries = []msg.Delivery{{Kind: msg.DeliveryOutcome, Step: 1, Err: msg.Invalid("broken")}}
		if o := p.Turn(t.Context(), turn); o.Ended != c.used || len(p.kept) != 0 || p.bytes != 0 {
			t.Errorf("%+v: got %+v, with %d kept folds of %d bytes", c, o, len(p.kept), p.bytes)
		}
	}
}

func TestOldestFoldsLeaveAtTheBound(t *testing.T) {
	const runs = 20_000
	p := NewProgram(time.Hour, nil).(*served)
	for i := range runs {
		p.Turn(t.Context(), firstTurn(strconv.Itoa(i)))
	}
	if oldest := p.order.First().next.Target.Key; p.bytes > keptBytesMax || oldest == "0" || oldest != strconv.Itoa(runs-len(p.kept)) {
		t.Errorf("%d folds have %d bytes, and the oldest is %s", len(p.kept), p.bytes, oldest)
	}
}

func TestCallersCannotReachTheHandlersOfAnInvocation(t *testing.T) {
	d := NewProgram(time.Hour, nil).Describe()
	for operation, want := range map[msg.Operation]bool{msg.OperationCall: true, msg.OperationSubmit: true, msg.OperationPeek: true, msg.OperationRestart: false} {
		if err := d.Refuse(&msg.Request{Operation: operation, Target: invoke.ID{}.Ref()}); (err != nil) != want {
			t.Errorf("%v: got %v, want a refusal: %t", operation, err, want)
		}
	}
}
