package quiesce

import (
	"context"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

type succeeding struct{}

func (succeeding) Perform(context.Context, *msg.TaskRun, func(msg.Payload)) *msg.TaskOutcome {
	return new(msg.TaskOutcome)
}

func TestHoldsTurnAwayTheirAttempts(t *testing.T) {
	all := []msg.Once{0, msg.OnceReady, msg.OnceBegun}
	for name, c := range map[string]struct {
		begin               func(*Hold)
		admitted, performed []msg.Once
	}{
		"no hold":      {func(*Hold) {}, all, all},
		"unrepeatable": {(*Hold).HoldUnrepeatable, []msg.Once{0, msg.OnceBegun}, []msg.Once{0}},
		"drain":        {(*Hold).Begin, []msg.Once{msg.OnceBegun}, nil},
	} {
		h := New(program.Description{Activities: []program.Activity{{Name: "wire"}}})
		c.begin(h)
		var admitted, performed []msg.Once
		for _, once := range all {
			run := &msg.TaskRun{Task: msg.Task{Activity: "wire", Once: once}}
			if len(h.Admit([]*msg.TaskRun{run})) > 0 {
				admitted = append(admitted, once)
			}
			if !h.Perform(t.Context(), succeeding{}, run, nil).Stopped {
				performed = append(performed, once)
			}
		}
		if !slices.Equal(admitted, c.admitted) || !slices.Equal(performed, c.performed) {
			t.Errorf("%s: admitted %v and performed %v, want %v and %v", name, admitted, performed, c.admitted, c.performed)
		}
	}
}
