package engine

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a crash does not change the order at a lock. Method: runs, clients and entities join the line of a held key at
// random, with crashes in between, and with one more while the line is served. Each has to be served in its turn.

// lineRig has the line at one entity.
type lineRig struct {
	*rig
	at msg.Ref
}

// newLineRig returns a rig whose holder has locked an entity. The state of the entity lists its callers.
func newLineRig(r *rig, at msg.Ref) lineRig {
	r.program["add"] = func(t *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Root: new(body(string(t.State.Root.Body) + string(t.Message.Payload.Body) + " ")), Version: 1}
	}
	r.program["go"] = func(t *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Sends: []msg.Outgoing{{Target: at, Handler: "add", Payload: body(t.Message.Target.Key)}}}
	}
	r.program[msg.HandlerRun] = func(t *msg.Turn) *msg.Outcome {
		o := interpret(t)
		for n := range o.Sends {
			o.Sends[n].Target, o.Sends[n].Payload = at, body(t.Message.Target.Key)
		}
		return o
	}
	r.submitFlow("holder", lockRefs(at), awaitPing)
	return lineRig{r, at}
}

// join adds a caller to the line, in one of four ways.
func (r lineRig) join(name string, way int) {
	switch way {
	case 0:
		r.submitFlow(name, lockRefs(r.at), under("call", ""))
	case 1: // it comes from an earlier key of the same partition
		first := msg.Ref{Kind: r.at.Kind, Key: name}
		for r.place(first) != r.place(r.at) {
			first.Key += "+"
		}
		r.submitFlow(name, lockRefs(first, r.at), under("call", ""))
	case 2:
		r.mustCall(name, "go")
	default:
		want(r.t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: r.at, Handler: "add", Payload: body(name)}), "")
	}
}

func TestCrashesKeepTheOrderAtALock(t *testing.T) {
	for seed := range uint64(fulltest.Count(20, 400)) {
		random := rand.New(rand.NewPCG(seed, 0))
		base := newLockRig(t, Limits{})
		if seed%3 == 0 {
			base.withRoom()
		}
		r := newLineRig(base, msg.Ref{Kind: []string{"thing", "room"}[seed%2], Key: "z"})
		var order strings.Builder
		for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
			way := random.IntN(4)
			r.join(fmt.Sprint(name, way), way)
			fmt.Fprint(&order, name, way, " ")
			switch random.IntN(4) {
			case 0:
				r.restart(nil)
			case 1:
				r.advance(2 * time.Second)
			}
		}
		r.crashAfter = 1 + random.IntN(30)
		r.signalOnce("holder", "go")
		r.advance(time.Minute)
		if got := string(r.instance(r.at).root.Body); got != order.String() {
			t.Errorf("seed %d: %s has served %q, want %q", seed, r.at, got, order.String())
		}
		r.wantHolders("")
		r.sameAfterReplay()
	}
}
