package engine

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the work of the engine grows with the number of things, not with its square. Method:
// each workload runs with n and with 10 n things, in processes that count the statements that
// they execute. Their rows stay in memory: each load of an instance costs its whole size.

// workVariable is the environment variable that holds n.
const workVariable = "HOLDFAST_ENGINE_WORK"

// workloads give one instance n things, and then end it or let it go on.
var workloads = map[string]func(t *testing.T, n int){
	"a run ends with open timers": func(t *testing.T, n int) {
		r := newUnverifiedRig(t)
		r.startFlow("w", append(started(n, action{Do: "sleep", For: time.Hour}), action{Do: "await"})...)
		want(t, r.signal("w", "end"), "")
	},
	"a run is terminated with open activities": func(t *testing.T, n int) {
		r := newUnverifiedRig(t)
		r.startFlow("w", append(started(n, action{Do: "activity", Name: "pay"}), action{Do: "await"})...)
		want(t, r.operate(msg.OperationTerminate, "w"), "")
	},
	"a run is restarted with open children": func(t *testing.T, n int) {
		r := newUnverifiedRig(t)
		actions := started(n, action{Do: "child", Sub: []action{{Do: "await"}}})
		for i := range actions {
			actions[i].Name = fmt.Sprint("child", i)
		}
		r.startFlow("w", append(actions, action{Do: "await"})...)
		r.restartFlow("w", "again", 0)
	},
	"activities end while their run is paused": func(t *testing.T, n int) {
		r := newUnverifiedRig(t)
		a := r.startFlow("w", append(started(n, action{Do: "activity", Name: "pay"}), action{Do: "gather"})...)
		want(t, r.operate(msg.OperationPause, "w"), "")
		for range n {
			r.performed("pay", msg.TaskOutcome{Output: body("paid")})
		}
		want(t, r.operate(msg.OperationResume, "w"), "")
		want(t, a.reply(t), "")
	},
	"signals wait for a paused run": func(t *testing.T, n int) {
		r := newUnverifiedRig(t)
		a := r.startFlow("w", repeated(n, action{Do: "await"})...)
		want(t, r.operate(msg.OperationPause, "w"), "")
		for range n {
			want(t, r.signal("w", "go on"), "")
		}
		want(t, r.operate(msg.OperationResume, "w"), "")
		want(t, a.reply(t), "")
	},
	"promises are resolved one by one": func(t *testing.T, n int) {
		r := newUnverifiedRig(t)
		a := r.startFlow("w", append(started(n, action{Do: "promise"}), action{Do: "gather"})...)
		for step := range n {
			want(t, r.call(msg.Request{Operation: msg.OperationResolve, Target: flowRef("w"), Payload: body("kept"),
				Promise: r.describe("w").Promise(flowRef("w"), msg.StepNumber(step+1))}), "")
		}
		want(t, a.reply(t), "")
	},
	"requests wait for a locked key": func(t *testing.T, n int) {
		r := newUnverifiedRig(t)
		r.startFlow("w", action{Do: "lock", Keys: []msg.LockKey{{Ref: ref("a")}}}, action{Do: "await"})
		for range n {
			r.request(msg.Request{Target: ref("a"), Handler: "add"})
		}
		want(t, r.signal("w", "end"), "")
		r.wantRoot("a", fmt.Sprint(n))
	},
	"runs wait for one lock": func(t *testing.T, n int) {
		r := newUnverifiedRig(t)
		lock := action{Do: "lock", Keys: []msg.LockKey{{Ref: ref("a")}}}
		r.startFlow("first", lock, action{Do: "await"})
		for i := range n {
			r.startFlow(fmt.Sprint("w", i), lock, action{Do: "call", Name: "a", Hold: true})
		}
		want(t, r.signal("first", "end"), "")
		r.wantRoot("a", fmt.Sprint(n))
	},
	"a machine defers messages": func(t *testing.T, n int) {
		r := newMachine(t, 1, Limits{}).withRoom()
		r.unverified = true
		for range n {
			r.submit("a", "job", "x")
		}
		r.submit("a", "open", "")
		if got := r.root("a"); len(got) != len("open")+n {
			t.Fatalf("got %d messages, want %d", len(got)-len("open"), n)
		}
	},
	"an entity with reminders is deleted": func(t *testing.T, n int) {
		r := newRig(t, 1, Limits{}, thing("set", "clear")).withRoom()
		r.program["set"] = func(t *msg.Turn) *msg.Outcome {
			o := add(t)
			for i := range n {
				o.Remind = append(o.Remind, msg.Reminder{Name: fmt.Sprint("r", i), Handler: "set", Due: t.Now + msg.Time(time.Hour)})
			}
			return o
		}
		r.mustCall("a", "set")
		want(t, r.call(msg.Request{Operation: msg.OperationDelete, Target: ref("a")}), "")
	},
	"delayed messages for one key fall due": func(t *testing.T, n int) {
		r := newRig(t, 1, Limits{}, thing("add")).withRoom()
		r.unverified = true
		r.program["add"] = add
		for i := range n {
			want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "add", NotBefore: r.now + msg.Time(time.Hour) - msg.Time(i)}), "")
		}
		r.advance(time.Hour + time.Second)
		r.wantRoot("a", fmt.Sprint(n))
	},
}

// newUnverifiedRig returns a rig whose steps do no extra work.
func newUnverifiedRig(t *testing.T) *rig {
	r := newFlowRig(t, Limits{}).withRoom()
	r.unverified = true
	return r
}

func repeated(n int, d action) []action { return slices.Repeat([]action{d}, n) }

func started(n int, d action) []action {
	d.Start = true
	return repeated(n, d)
}

// TestWorkload runs each workload. TestWorkGrowsWithTheNumberOfThings starts it in a process
// that counts statements.
func TestWorkload(t *testing.T) {
	n, err := strconv.Atoi(os.Getenv(workVariable))
	if err != nil {
		n = 10 // without the variable, this only checks that workloads run
	}
	for _, name := range slices.Sorted(maps.Keys(workloads)) {
		t.Run(name, func(t *testing.T) { workloads[name](t, n) })
	}
}
