package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The timers have fired before the crash, and have waited behind a handler. The request precedes the first tick.
func TestRequestAfterAStartFollowsTheOverdueTimers(t *testing.T) {
	for _, operation := range []msg.Operation{msg.OperationCall, msg.OperationSubmit} {
		for _, evicts := range []bool{false, true} {
			t.Run(fmt.Sprint(operation, evicts), func(t *testing.T) {
				r := newRig(t, 1, Limits{}, thing("remind", "note"))
				if !evicts {
					r.withRoom()
				}
				r.program["remind"] = func(turn *msg.Turn) *msg.Outcome {
					return &msg.Outcome{Remind: []msg.Reminder{{Name: "soon", Handler: "note", Payload: body("1"), Due: turn.Now.Add(time.Second)}}}
				}
				r.program["note"] = func(turn *msg.Turn) *msg.Outcome {
					return become(string(turn.State.Root.Body) + string(turn.Message.Payload.Body))
				}
				r.mustCall("a", "remind")
				r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "note", Payload: body("2"), NotBefore: r.now.Add(2 * time.Second)})
				r.holding["note"] = true
				r.advance(3 * time.Second)

				r.queue, r.runs = nil, nil
				p := r.rebuild(0)
				r.partitions[0] = p
				r.out.Reset()
				p.Recover(r.now, 1, nil, &r.out)
				r.dispatch(p)
				r.request(msg.Request{Operation: operation, Target: ref("a"), Handler: "note", Payload: body("3")})
				r.finishHeld("note")
				r.wantRoot("a", "123")
			})
		}
	}
}
