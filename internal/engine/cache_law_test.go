package engine

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: partitions that evict at every chance give the replies and write the records of partitions without rows, and
// no step waits for the store. Method: the same random commands for both, compared byte by byte.
//
// One rare step does wait: it reads the answer to a submission that has waited in the inbox of a workflow, and then
// ends or begins a run without a turn.
//
// The two may differ in the following, which the commands avoid:
//
//  1. A command that waits for a load is passed by outcomes, timers and the requests of other keys. Here each command settles.
//  2. Timers of one instant, and the work that a start finds, come in the order of the due rows, after those in
//     memory. Here each command has an instant of its own, and a start finds no input.
//  3. Rows prune answers by periods, and keep them regardless of their size. Here none expires.
//  4. The time of the last read may outlive a start. Here things have a TTL, or there are starts.
//  5. A reply about a deleted instance waits for the last record, and pages end at other keys. Here replies are
//     compared without their indexes, and lists as a whole.
//  6. A deleted instance has the version of its deletion until its tombstone leaves. Here no
//     handler shows that version, and those in replies are left out.
func TestEvictingChangesNoReplyAndNoRecord(t *testing.T) {
	first, count := uint64(1), uint64(fulltest.Count(3, 12))
	if *seedFlag != 0 {
		first, count = *seedFlag, 1
	}
	for seed := first; seed < first+count; seed++ {
		plain, cached := newLawRig(t, seed), newLawRig(t, seed)
		plain.withoutRows()
		for n := range 300 {
			from := len(plain.log)
			what := plain.act(true)
			cached.act(false)
			if text := cached.differenceTo(plain, from); text != "" {
				t.Fatalf("command %d, %s: %s\nrepeat with: go test ./internal/engine -run NoReplyAndNoRecord -seed=%d", n, what, text, seed)
			}
		}
		if cached.sameAsLog(); cached.stats().Evictions == 0 && seed%2 == 0 {
			t.Errorf("seed %d: nothing has left memory", seed)
		}
	}
}

// lawRig is a rig with a source of commands.
type lawRig struct {
	*rig
	random  *rand.Rand
	callers []*caller
	ids     []msg.InvocationID
	numbers [3]uint64  // of sessions
	times   []msg.Time // of the leader's timers, which the other rig has yet to pass
}

func newLawRig(t *testing.T, seed uint64) *lawRig {
	r := newQueueRig(t, seed%4 == 3)
	r.config.Kinds[0] = thing("add", "get", "mail", "do")
	r.config.Limits.WorkflowRetention, r.eager, r.unverified = 100*time.Second, true, true
	r.program["add"], r.program["get"], r.program["do"] = add, get, doRandomly
	r.setTTL(time.Duration(1-seed%2) * time.Minute)
	return &lawRig{rig: r, random: rand.New(rand.NewPCG(seed, 3))}
}

func someKey(random *rand.Rand) string { return fmt.Sprint("k", random.IntN(8)) }

func someTime(random *rand.Rand) time.Duration {
	return time.Duration(1 + random.Int64N(int64(40*time.Second)))
}

// doRandomly counts, and has an effect that depends on its input. Its output is the state that it has seen.
func doRandomly(t *msg.Turn) *msg.Outcome {
	o, random := add(t), rand.New(rand.NewChaCha8([32]byte(fmt.Appendf(nil, "%32s", t.Message.Payload.Body))))
	if t.State.Exists {
		o.Output = body(digest(&t.State))
	}
	switch n := random.IntN(40); random.IntN(9) {
	case 0, 1:
		o.Changes = puts(n, n+random.IntN(20))
	case 2:
		o.Changes = []msg.Change{{Kind: msg.ChangeRemove, Field: "m", Key: fmt.Sprint(n)}, {Kind: msg.ChangeAppend, Field: "l", Value: make([]byte, 5*n)}}
	case 3:
		o.Changes = []msg.Change{{Kind: msg.ChangeClear, Field: []string{"m", "l"}[n%2]}}
	case 4:
		o.Remind = []msg.Reminder{{Name: fmt.Sprint(n % 3), Handler: "add", Due: t.Now.Add(someTime(random))}}
	case 5:
		o.Sends = []msg.Outgoing{{Target: ref(someKey(random)), Handler: "add"}, {Target: ref(someKey(random)), Handler: "add", NotBefore: t.Now.Add(someTime(random))}}
	case 6:
		o.Output, o.Tail = msg.Payload{}, &msg.Outgoing{Target: ref(someKey(random)), Handler: "add"}
	case 7:
		o.Forget = []string{fmt.Sprint(n % 3)}
	}
	return o
}

func someScript(random *rand.Rand, depth int) (actions []action) {
	for range random.IntN(4) {
		a := action{Do: []string{"call", "read", "send", "activity", "activity", "sleep", "await", "child"}[random.IntN(8)], Name: someKey(random), For: someTime(random)}
		switch {
		case a.Do == "child" && depth > 0:
			continue
		case a.Do == "child":
			a.Name, a.Sub = fmt.Sprint("child", random.Uint32()), someScript(random, 1)
		case a.Do == "activity" && random.IntN(2) == 0:
			a.Task.Claim = &msg.Claim{Queue: "q"}
		}
		actions = append(actions, a)
	}
	return actions
}

// act gives the rig its next command, and returns a description. Time passes from timer to timer of the leader.
func (r *lawRig) act(leads bool) string {
	switch n := r.random.IntN(20); {
	case n < 2:
		r.wait(leads, someTime(r.random)/4)
		return "time passes"
	case n < 5 && len(r.tasks) > 0:
		slices.SortFunc(r.tasks, func(a, b taskAttempt) int { return cmp.Compare(a.run.Token(), b.run.Token()) })
		r.endWithPermit(r.random.IntN(len(r.tasks)))
		return "an activity ends"
	case n == 5 && r.config.Kinds[0].IdleTTL == 0 && r.random.IntN(3) == 0:
		r.restart(nil)
		return "a start"
	case n == 6:
		p, kind := msg.Partition(r.random.IntN(len(r.partitions))), []string{"thing", "flow"}[r.random.IntN(2)]
		now := r.now
		r.callers = append(r.callers, &caller{replies: []msg.Reply{{Keys: r.listAll(p, kind, 100, func() { r.now = now })}}})
		return "a list"
	}
	q := r.someRequest()
	a := r.request(q)
	if r.callers = append(r.callers, a); q.Operation == msg.OperationSubmit && len(a.replies) > 0 && a.replies[0].Err == nil {
		r.ids = append(r.ids, a.replies[0].Invocation)
	}
	return fmt.Sprintf("%v of %s %s with %+v", q.Operation, q.Target, q.Handler, q.Identity)
}

func (r *lawRig) wait(leads bool, d time.Duration) {
	for end := r.now.Add(d); leads && r.now < end; r.drain() {
		due := end
		for _, p := range r.partitions {
			due = earlier(due, p.NextDue())
		}
		r.now = due
		r.times = append(r.times, due)
	}
}

func (r *lawRig) someRequest() msg.Request {
	random := r.random
	q := msg.Request{Target: ref(someKey(random)), Handler: "do", Payload: body(fmt.Sprint(random.IntN(1000)))}
	run := flowRef(someKey(random))
	switch n := random.IntN(20); {
	case n < 6:
	case n < 8:
		q.Operation, q.NotBefore = msg.OperationSubmit, msg.Time(random.IntN(2))*r.now.Add(someTime(random))
	case n < 9:
		q.Handler = "mail"
	case n < 10:
		return msg.Request{Target: q.Target, Handler: "get"}
	case n < 11:
		q.Operation, q.Handler = msg.OperationDelete, ""
	case n < 12 && len(r.ids) > 0:
		return msg.Request{Operation: msg.OperationResult, Invocation: r.ids[random.IntN(len(r.ids))], Wait: random.IntN(2) == 0}
	case n < 16:
		q.Target, q.Handler, q.Payload = run, msg.HandlerRun, script(someScript(random, 0)...)
		if random.IntN(2) == 0 {
			q.Operation, q.NotBefore = msg.OperationSubmit, msg.Time(random.IntN(3)/2)*r.now.Add(someTime(random))
		}
	case n < 18:
		q.Operation, q.Target, q.Handler = msg.OperationSubmit, run, "ping"
	default:
		return msg.Request{Target: run, Operation: []msg.Operation{msg.OperationDescribe, msg.OperationHistory, msg.OperationCancel, msg.OperationTerminate}[random.IntN(4)]}
	}
	switch n := random.IntN(6); {
	case n < len(r.numbers):
		r.numbers[n]++
		q.Identity = session(byte(1+n), r.numbers[n])
	case n < 5:
		q.Identity.IdempotencyKey = fmt.Sprint(random.IntN(4))
	}
	return q
}

// differenceTo describes the first difference to the leader after a command, or a blocking read.
func (r *lawRig) differenceTo(leader *lawRig, from int) string {
	for _, r.now = range leader.times {
		r.drain()
	}
	leader.times = nil
	for n := from; n < min(len(r.log), len(leader.log)); n++ {
		if !bytes.Equal(r.log[n].bytes, leader.log[n].bytes) {
			got, _ := msg.DecodeRecord(r.log[n].bytes)
			want, _ := msg.DecodeRecord(leader.log[n].bytes)
			return fmt.Sprintf("got the record\n%+v, want\n%+v", got, want)
		}
	}
	if len(r.log) != len(leader.log) {
		return fmt.Sprintf("got %d records, want %d", len(r.log), len(leader.log))
	}
	for _, d := range r.disks {
		for _, stack := range d.blocked {
			if !strings.Contains(stack, ".processWithoutTurn(") {
				return "a step has waited for the store in " + stack
			}
		}
		d.blocked = nil
	}
	for n, a := range r.callers {
		if got, want := a.takeReplies(), leader.callers[n].takeReplies(); got != want {
			return fmt.Sprintf("caller %d got\n%s, want\n%s", n, got, want)
		}
	}
	return ""
}

// takeReplies removes the replies of a caller, and returns them as text.
func (a *caller) takeReplies() (text string) {
	for _, reply := range a.replies {
		if reply.State != nil { // of a run
			text, reply.State = text+digest(&msg.Snapshot{Fields: reply.State.Fields}), nil
		}
		reply.Version = 0
		b, _ := json.Marshal(reply)
		text += string(b)
	}
	a.replies = nil
	return text
}
