package survey

import (
	"context"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestRunsThatCallEachOtherAreRestartedOnce(t *testing.T) {
	var got []msg.Ref
	a, b := msg.ParseRef("w/a"), msg.ParseRef("w/b")
	order := restartOrder{runs: map[msg.Ref]*failedRun{}, do: func(row *msg.Row, _ []msg.Ref) (answer.Bulk, *msg.Error) {
		got = append(got, row.Ref)
		return answer.Bulk{}, nil
	}}
	both := []msg.Ref{a, b}
	for _, ref := range both {
		order.runs[ref] = &failedRun{row: &msg.Row{Place: msg.Place{Ref: ref}}, callees: both}
	}
	for _, ref := range both {
		order.link(order.runs[ref])
		_, _ = order.runs[ref].restart()
	}
	if !slices.Equal(got, []msg.Ref{b, a}) {
		t.Errorf("got %v, want b and then a", got)
	}
}

// failingDoor fails each request.
type failingDoor struct {
	translate.Door
	err *msg.Error
}

func (d failingDoor) Do(context.Context, *msg.Request) msg.Reply { return msg.Reply{Err: d.err} }

func TestRunWhoseChildrenAreUnknownIsNotRestarted(t *testing.T) {
	for code, restarts := range map[string]bool{msg.CodeUnavailable: false, msg.CodeDeadlineExceeded: false, msg.CodeFailed: true} {
		order := restartOrder{do: func(*msg.Row, []msg.Ref) (answer.Bulk, *msg.Error) { return answer.Bulk{Done: 1}, nil }}
		door := failingDoor{err: msg.Errorf(code, "no history")}
		run := readFailedRun(t.Context(), door, &msg.Row{Place: msg.Place{Ref: msg.ParseRef("w/parent")}}, &msg.Request{})

		order.link(run)
		result, err := run.restart()

		if (result.Done == 1) != restarts || (err == nil) != restarts {
			t.Errorf("after %s: got %+v, %v; want a restart: %t", code, result, err, restarts)
		}
	}
}
