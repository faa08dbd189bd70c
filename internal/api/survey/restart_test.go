package survey

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestRunsThatCallEachOtherAreRestartedOnce(t *testing.T) {
	var got []msg.Ref
	a, b := msg.ParseRef("w/a"), msg.ParseRef("w/b")
	order := restartOrder{runs: map[msg.Ref]*failedRun{}, do: func(row *msg.Row) (answer.Bulk, *msg.Error) {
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
