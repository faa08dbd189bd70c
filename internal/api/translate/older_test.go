package translate

import (
	"context"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// mixedDoor is the Door of a deployment with an older member. It takes no request.
type mixedDoor struct {
	Door
	refusal *msg.Error
}

func (d mixedDoor) Describe() program.Description {
	return program.Description{Older: func(context.Context) *msg.Error { return d.refusal }}
}

func TestRemedyOfAnErasureNamesTheOlderMembers(t *testing.T) {
	for want, refusal := range map[string]*msg.Error{
		": upgrade replica 2, and erase again": msg.Errorf(msg.CodeConflict, "upgrade replica 2"),
		": upgrade all nodes, and erase again": msg.Errorf(msg.CodeUnavailable, "no answer"),
	} {
		left := LeftInDoubt(t.Context(), mixedDoor{refusal: refusal}, &scan.Sum{LacksDoubts: true})
		if len(left) != 1 || !strings.HasSuffix(left[0].Remedy, want) {
			t.Errorf("got %+v, want the remedy %q", left, want)
		}
	}
}
