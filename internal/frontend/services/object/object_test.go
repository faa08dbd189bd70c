package object

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// rig is one object. Run n has the id n, and waits at step n.
type rig struct {
	msg.Journal // has the methods for lists
	t           *testing.T
	now         msg.Time
	root        *msg.Payload
	fields      map[string]map[string][]byte
	read        int // places of the queue in this turn
}

func newRig(t *testing.T) *rig { return &rig{t: t, fields: map[string]map[string][]byte{}} }

func (r *rig) Len(field string) int { return len(r.fields[field]) }

func (r *rig) Entry(field, key string) ([]byte, bool) {
	value, ok := r.fields[field][key]
	if field == fieldQueue {
		r.read++
	}
	return value, ok
}

func (r *rig) Entries(field string, yield func(string, []byte) bool) {
	for _, key := range slices.Sorted(maps.Keys(r.fields[field])) {
		if value, _ := r.Entry(field, key); !yield(key, value) {
			return
		}
	}
}

func (r *rig) snapshot() msg.Snapshot {
	if r.root == nil {
		return msg.Snapshot{}
	}
	return msg.Snapshot{Exists: true, Root: *r.root, Fields: r}
}

func idOf(run int) invoke.ID { return invoke.ID{byte(run), byte(run >> 8)} }

func (r *rig) turn(run int, handler, body string) *msg.Outcome {
	r.t.Helper()
	r.read = 0
	from := idOf(run).Ref()
	o := Turn(&msg.Turn{Now: r.now, State: r.snapshot(), Message: &msg.Message{Sender: from, Handler: handler, Payload: msg.Payload{Body: []byte(body)},
		ReplyTo: msg.ReplyTo{Target: from, Run: 1, Step: msg.StepNumber(run)}}}, time.Hour)
	switch {
	case o.Fault != "" || r.read > 3+2*min(r.Len(fieldDelayed), 1) || o.Size() > 8<<20:
		r.t.Fatalf("%s has the fault %q, reads %d places and writes %d bytes", handler, o.Fault, r.read, o.Size())
	case o.Err != nil:
		return o
	case o.Delete:
		*r = *newRig(r.t)
		return o
	case o.Root != nil:
		r.root = o.Root
	}
	for _, c := range o.Changes {
		if r.fields[c.Field] == nil || c.Kind == msg.ChangeClear {
			r.fields[c.Field] = map[string][]byte{}
		}
		if delete(r.fields[c.Field], c.Key); c.Kind == msg.ChangePut {
			r.fields[c.Field][c.Key] = c.Value
		}
	}
	return o
}

// expect runs a turn, compares a summary of its outcome, and returns its output.
func (r *rig) expect(run int, handler, body, want string) string {
	r.t.Helper()
	o := r.turn(run, handler, body)
	var words []string
	for _, out := range o.Sends {
		words = append(words, fmt.Sprint(out.Handler, "#", out.Step))
	}
	for _, reply := range o.Replies {
		words = append(words, fmt.Sprint(map[bool]string{true: "answer:", false: "fail:"}[reply.Err == nil], reply.To.Step))
	}
	for n, has := range []bool{o.Tail != nil, o.Later, o.Remind != nil, o.Forget != nil, o.Delete} {
		if has {
			words = append(words, []string{"tail", "later", "remind", "forget", "delete"}[n])
		}
	}
	if o.Err != nil {
		words = []string{o.Err.Code}
	}
	r.equal(strings.Join(words, " "), want)
	return string(o.Output.Body)
}

func (r *rig) equal(got, want string) {
	r.t.Helper()
	if got != want {
		r.t.Fatalf("got %.300q, want %.300q", got, want)
	}
}

func input(run int) string {
	return string((&invoke.Input{ID: idOf(run), Target: invoke.Target{Sort: invoke.SortExclusive}}).Payload().Body)
}

func encoded(f frames.Frame) string { return string(frames.Append(nil, f)) }

func command(t frames.Type, key, value string) string {
	m := frames.Message{}.Text(1, key)
	if field := map[frames.Type]int{frames.TypeSetState: 3, frames.TypeCompletePromise: 2}[t]; field > 0 {
		m = m.Bytes(field, frames.Message{}.Text(1, value))
	}
	return encoded(frames.Frame{Type: t, Body: m.Number(11, 7)})
}

const (
	exclusive, workflow = "2", "4"
	replied, joined     = msg.HandlerReplied, "4611686018427387904"
)

func TestRunsEnterInTheOrderOfTheirPlaces(t *testing.T) {
	r := newRig(t)
	r.expect(0, "call", input(1), "run#1 tail")
	r.equal(r.expect(0, "send", input(2), "run#2"), "true")
	r.equal(r.expect(0, "send", input(2), ""), "false")
	r.expect(0, "call", input(2), "tail")
	r.expect(3, "enter", exclusive, "run#3 later") // delayed
	r.expect(4, "enter", exclusive, "run#4 later")
	r.expect(4, "enter", exclusive, "fail:4 later") // restarted
	r.expect(1, "enter", exclusive, "")
	r.expect(3, "write", command(frames.TypeSetState, "k", "1"), msg.CodeConflict)
	r.expect(3, replied, "3", "fail:3")
	r.expect(1, replied, "1", "")
	r.expect(2, replied, "2", "answer:4")
	r.expect(4, "enter", exclusive, "")
	r.expect(4, replied, "4", "delete")
}

func TestFullQueueTakesOnlyRunsThatExist(t *testing.T) {
	r := newRig(t)
	for n := range QueueMax {
		r.turn(0, "send", input(n+1))
	}
	r.expect(0, "send", input(QueueMax+1), msg.CodeResourceExhausted)
	r.expect(0, "call", input(5), "tail")
	r.expect(QueueMax+1, "enter", exclusive, "run#10001 later")
	r.expect(1, replied, "1", "")
}

func TestStateIsReadEagerlyAndLazily(t *testing.T) {
	r := newRig(t)
	r.equal(r.expect(0, "state", "", ""), "")
	r.expect(1, "enter", exclusive, "run#1")
	r.expect(1, "write", command(frames.TypeSetState, "a", "1")+command(frames.TypeClearAllState, "", "")+command(frames.TypeSetState, "", "")+
		command(frames.TypeSetState, "b", "2")+command(frames.TypeClearState, "b", "")+command(frames.TypeClearState, "c", ""), "")
	eager := frames.Message{}.StartState("", nil)
	r.equal(r.expect(0, "state", "", ""), string(eager))
	r.expect(1, "write", command(frames.TypeSetState, "\xff", ""), msg.CodeInvalidArgument)
	r.expect(1, "write", command(frames.TypeSetState, "large", strings.Repeat("x", invoke.EagerBytesMax)), "")
	r.expect(1, replied, "1", "")
	r.equal(r.expect(0, "state", "", ""), string(eager.StartPartial()))
	r.equal(r.expect(2, "ask", command(frames.TypeGetStateKeys, "", ""), ""), encoded(frames.StateKeys(7, []string{"", "large"})))
	for key, found := range map[string]bool{"": true, "a": false} {
		r.equal(r.expect(2, "ask", command(frames.TypeGetState, key, ""), ""), encoded(frames.Complete(frames.TypeGetState, 7, frames.Result{HasValue: found})))
	}
}

func TestPromiseCompletesOnceAndExpiresWithItsWorkflow(t *testing.T) {
	r := newRig(t)
	peek := func(want frames.Result) {
		t.Helper()
		r.equal(r.expect(9, "ask", command(frames.TypePeekPromise, "p", ""), ""), encoded(frames.Complete(frames.TypePeekPromise, 7, want)))
	}
	r.expect(1, "enter", workflow, "run#1")
	r.expect(1, "ask", command(frames.TypeGetPromise, "p", ""), "later")
	r.expect(2, "ask", command(frames.TypeGetPromise, "q", ""), "run#"+joined+" later")
	peek(frames.Result{})
	r.expect(3, "ask", command(frames.TypeCompletePromise, "p", "1"), "answer:1")
	if got := r.expect(3, "ask", command(frames.TypeCompletePromise, "p", "2"), ""); !strings.Contains(got, "already completed") {
		t.Errorf("got %q, want a failure", got)
	}
	r.expect(1, replied, "1", "remind")
	peek(frames.Result{HasValue: true, Value: []byte("1")})
	r.expect(1, "enter", workflow, "run#2 forget") // restarted
	peek(frames.Result{})
	r.expect(0, "expire", "", "")
	r.expect(1, "write", command(frames.TypeSetState, "k", "1"), "")
	r.expect(1, replied, "2", "remind")
	r.expect(0, "expire", "", "fail:2 forget")
	r.expect(2, replied, joined, "delete")
}

func TestEndedRunLeavesNoWaiter(t *testing.T) {
	r := newRig(t)
	for n := range WaitersMax {
		r.turn(1, "ask", command(frames.TypeGetPromise, fmt.Sprint(n), ""))
	}
	r.expect(2, "ask", command(frames.TypeGetPromise, "p", ""), msg.CodeResourceExhausted)
	r.expect(1, replied, joined, strings.Repeat("fail:1 ", WaitersMax)+"delete")
}

func TestLargePromiseIsAnsweredInSeveralTurns(t *testing.T) {
	r := newRig(t)
	r.turn(1, "ask", command(frames.TypeGetPromise, "p", ""))
	r.turn(2, "ask", command(frames.TypeGetPromise, "p", ""))
	wake := r.turn(3, "ask", command(frames.TypeCompletePromise, "p", strings.Repeat("x", invoke.FrameBytesMax))).Sends[0]
	r.expect(0, wake.Handler, string(wake.Payload.Body), "wake#0 answer:1")
	r.expect(0, wake.Handler, string(wake.Payload.Body), "answer:2")
}

func TestMalformedInputDoesNotParkTheObject(t *testing.T) {
	r := newRig(t)
	r.turn(1, "enter", exclusive)
	for _, handler := range []string{replied, "ask", "attach", "call", "cancel", "detach", "enter", "output", "send", "write"} {
		r.expect(1, handler, "\xff", msg.CodeInvalidArgument)
	}
}

func TestStoredFormAndViewStayTheSame(t *testing.T) {
	r := newRig(t)
	r.turn(1, "enter", workflow)
	r.turn(1, "ask", command(frames.TypeCompletePromise, "p", "x"))
	waits := r.turn(2, "ask", command(frames.TypeGetPromise, "q", ""))
	writes := r.turn(1, "write", command(frames.TypeSetState, "k", "[1]"))
	stored := fmt.Sprintf("%s %q", r.root.Body, r.fields)
	const want = `{"last":1} map["joined":map["inv_102…":"true"] "places":map["inv_101…":"0000000000000001"] ` +
		`"promises":map["5fbc4b0d8b3760c3edcd5fa06f760304":"\n\x01p\x12\x03\n\x01xX\a"] "queue":map["0000000000000001":"\n%inv_101…\x18\x04"] ` +
		`"state":map[".k":"[1]"] "waiters":map["7f345ab619fe0c50b6ed7c229b4d2ac3 inv_102… 1 2":` +
		`"\n%inv_102…\x129\x1a3\x12\ninvocation\x1a%inv_102… \x01(\x02 \a"]]`
	if stored != strings.ReplaceAll(want, "…", strings.Repeat("0", 30)) {
		t.Errorf("got %s, want %s", stored, want)
	}
	shown, err := View().Show(msg.Ref{}, new(r.snapshot()))
	r.equal(fmt.Sprint(string(shown), err), `{"promises":{"p":{"value":{"base64":"eA=="}}},"queue":["`+idOf(1).String()+`"],"state":{"k":[1]},"waiters":1}<nil>`)
	d := msg.Details{Revisions: []msg.Revision{{Changes: waits.Changes}, {Changes: writes.Changes}}}
	if err := View().Explain(msg.Ref{}, nil, &d); err != nil || len(d.Revisions) != 1 || d.Revisions[0].Changes[0].Key != "k" {
		t.Errorf("got %+v and %v, want the change of k", d, err)
	}
}

func TestDetachReachesItsCalleeUnchanged(t *testing.T) {
	want := invoke.Detach(idOf(1), 7, idOf(2))
	got := newRig(t).turn(1, invoke.ObjectDetach, string(want.Payload.Body)).Sends[0]
	if got.Target != want.Target || got.Kind != want.Kind || string(got.Payload.Body) != string(want.Payload.Body) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
