package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a start forgets neither the use of an entity nor the places of its inputs. Method: the rig crashes between
// requests, with and without memory for its rows.

func withAndWithoutRoom(t *testing.T, newRig func(*testing.T) *rig, test func(t *testing.T, r *rig)) {
	t.Run("evicting", func(t *testing.T) { test(t, newRig(t)) })
	t.Run("with room", func(t *testing.T) { test(t, newRig(t).withRoom()) })
}

func newExpiringRig(t *testing.T) *rig {
	k := thing("add", "same", "get")
	k.IdleTTL = 8 * time.Minute
	r := newRig(t, 1, Limits{}, k)
	r.program["add"], r.program["get"] = add, get
	r.program["same"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{} }
	return r
}

func TestNoCrashShortensTheTTL(t *testing.T) {
	withAndWithoutRoom(t, newExpiringRig, func(t *testing.T, r *rig) {
		for turns := range 30 {
			key := fmt.Sprint(turns)
			exists := func() bool { return r.call(msg.Request{Operation: msg.OperationInspect, Target: ref(key)}).Found }
			r.mustCall(key, "add")
			before := len(r.log)
			for range turns {
				r.advance(25 * time.Second)
				r.mustCall(key, []string{"same", "get"}[turns%2])
			}
			if records := len(r.log) - before; records != turns/3 {
				t.Errorf("%d turns have written %d records, want one after each minute", turns, records)
			}
			r.restart(nil)
			r.advance(8*time.Minute - time.Second)
			r.restart(nil)
			if !exists() {
				t.Fatalf("after %d turns the entity was deleted before its TTL", turns)
			}
			r.advance(time.Minute + time.Second)
			if exists() {
				t.Fatalf("after %d turns the entity exists for more than its TTL and a minute", turns)
			}
		}
		r.sameAfterReplay()
	})
}

func TestATurnWithoutARecordWaitsForTheRecordThatCoversIt(t *testing.T) {
	r := newExpiringRig(t).withRoom()
	r.mustCall("a", "add")
	r.advance(2 * time.Minute)
	r.mustCall("a", "same")
	covering := r.partitions[0].index
	for _, handler := range []string{"same", "get"} {
		if got := r.request(msg.Request{Target: ref("a"), Handler: handler}).indexes; len(got) != 1 || got[0] != covering {
			t.Errorf("the reply to %s waits for %v, want record %d", handler, got, covering)
		}
	}
}

func TestAStartKeepsTheOrderOfTimersAndMessages(t *testing.T) {
	for _, form := range []msg.Form{msg.FormEntity, msg.FormMachine} {
		newWaitingRig := func(t *testing.T) *rig {
			k := thing("write", "remind", "slow")
			k.Form = form
			r := newRig(t, 1, Limits{}, k)
			r.program["slow"] = func(*msg.Turn) *msg.Outcome { return &msg.Outcome{} }
			r.program["write"] = func(t *msg.Turn) *msg.Outcome {
				return become(string(t.State.Root.Body) + string(t.Message.Payload.Body))
			}
			r.program["remind"] = func(t *msg.Turn) *msg.Outcome {
				o := become("0")
				o.Remind = []msg.Reminder{
					{Name: "z", Handler: "write", Payload: body("1"), Due: t.Now.Add(time.Second)},
					{Name: "a", Handler: "write", Payload: body("5"), Due: t.Now.Add(9 * time.Second)},
				}
				return o
			}
			return r
		}
		withAndWithoutRoom(t, newWaitingRig, func(t *testing.T, r *rig) {
			r.submit("a", "remind", "")
			r.holding["slow"] = true
			r.submit("a", "slow", "")
			want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("a"), Handler: "write", Payload: body("3"), NotBefore: r.now.Add(5 * time.Second)}), "")
			for _, text := range []string{"2", "4", "6"} {
				r.advance(4 * time.Second)
				r.submit("a", "write", text)
			}
			r.restart(nil)
			r.finishHeld("slow")
			r.wantRoot("a", "0123456")
			r.sameAfterReplay()
		})
	}
}
