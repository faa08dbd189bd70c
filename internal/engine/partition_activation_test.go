package engine

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The short way lacks the checks of Step, so held data would answer another application on it.
func TestInactivePartitionTakesNoShortWayForARead(t *testing.T) {
	r := newFlowRig(t, Limits{}).withRoom()
	r.mustCall("a", "add")
	p := r.partitions[r.place(ref("a"))]
	read := func() *msg.Turn {
		request := &msg.Request{Operation: msg.OperationCall, Target: ref("a"), Handler: "get", Remote: true}
		return p.Read(&msg.Command{Kind: msg.CommandRequest, Now: r.now, Request: request, Waiter: new(caller)})
	}
	if read() == nil {
		t.Fatal("got no turn from an active partition, want one")
	}

	p.AwaitActivation()
	if read() != nil {
		t.Error("got a turn from an inactive partition, want none")
	}
}
