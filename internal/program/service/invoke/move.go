package invoke

import (
	"math"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Move returns the signal that moves a run to a deployment. The run keeps a protocol, unless that is 0. The signal is a
// batch that follows no other. See docs/design/services.md#moving-to-another-deployment.
func Move(id ID, run msg.Index, deployment string, protocol int) msg.Outgoing {
	b := Batch{Task: msg.TaskName{Run: run}, Number: math.MaxUint32, Deployment: deployment, Moves: true, Protocol: protocol}
	return msg.Outgoing{Target: id.Ref(), Handler: RunBatch, Payload: b.Payload()}
}
