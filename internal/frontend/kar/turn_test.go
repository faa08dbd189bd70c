package kar_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// fields implements msg.Fields with maps.
type fields map[string]map[string][]byte

func (f fields) Names() (names []string) {
	for _, name := range []string{"c:r", "e", "l", "q", "r", "s"} {
		if len(f[name]) > 0 {
			names = append(names, name)
		}
	}
	return names
}
func (f fields) IsList(string) bool { return false }
func (f fields) Entry(field, key string) ([]byte, bool) {
	value, ok := f[field][key]
	return value, ok
}
func (f fields) Entries(field string, yield func(string, []byte) bool) {
	for n := range len(f[field]) {
		key := fmt.Sprintf("%016x", n)
		if value, ok := f[field][key]; ok && !yield(key, value) {
			return
		}
	}
}
func (f fields) Items(string, func(int, []byte) bool) {}
func (f fields) Len(field string) int                 { return len(f[field]) }

func turnOf(handler string, kind msg.MessageKind, root, input codec.Noun, f fields) *msg.Turn {
	t := &msg.Turn{Run: 1, Now: 1000, Message: &msg.Message{Kind: kind, Handler: handler, Target: msg.Ref{Kind: kar.KindActor, Key: "a/C/x"}}}
	t.Message.ReplyTo.Invocation = msg.InvocationID{1}
	if root != nil {
		t.State = msg.Snapshot{Exists: true, Root: msg.Payload{Body: codec.Append(nil, root)}, Fields: f}
	}
	if input != nil {
		t.Message.Payload.Body = codec.Append(nil, input)
	}
	return t
}

func outcomeOf(t *testing.T, turn *msg.Turn) *msg.Outcome {
	t.Helper()
	o := kar.New(kar.Config{}).Turn(context.Background(), turn)
	if o.Fault != "" {
		t.Fatalf("fault: %s", o.Fault)
	}
	return o
}

// A deposed node may forward the request of an attempt after a tail call has taken its place.
func TestRequestFromBeforeATailCallSendsNothing(t *testing.T) {
	actor := &kar.Actor{Flow: "f", Active: []kar.Active{{Request: "r", Sequence: 1}}}
	for sequence, want := range []int{0, 1} {
		r := &remote.Request{Kind: remote.RequestOperate, Name: "r", Invocation: &remote.Invocation{Request: "r", Sequence: uint32(sequence)},
			Sends: []remote.Outgoing{{Invocation: invocation(remote.InvocationTell, "y", "/m")}}}
		if o := outcomeOf(t, turnOf(kar.HandlerOperate, msg.MessageCall, actor, r, fields{})); len(o.Sends) != want {
			t.Errorf("sequence %d: got %d messages, want %d", sequence, len(o.Sends), want)
		}
	}
}

func TestFullQueueRefusesInvocationsFromOutside(t *testing.T) {
	full := &kar.Actor{Flow: "f", Active: []kar.Active{{Request: "r"}}, Next: 100_000, Waiting: 100_000}
	i := invocation(remote.InvocationTell, "x", "/m")
	i.Request, i.Flow = "req", "flow"
	var got remote.Result
	o := outcomeOf(t, turnOf(kar.HandlerInvoke, msg.MessageCall, full, &i, fields{}))
	if err := codec.Decode("Result", o.Output.Body, &got); err != nil || got.Status != 429 || len(o.Changes) > 0 {
		t.Errorf("got %+v, error %v and %d changes, want status 429 and no change", got, err, len(o.Changes))
	}
	if o := outcomeOf(t, turnOf(kar.HandlerInvoke, msg.MessageSend, full, &i, fields{})); len(o.Changes) != 1 {
		t.Errorf("an invocation of an actor made %d changes, want 1", len(o.Changes))
	}
}

// Older versions set a timer for each queued invocation, also for those without a caller.
func TestTellWithTimerOfAnOlderVersionStaysInTheQueue(t *testing.T) {
	busy := &kar.Actor{Flow: "f", Active: []kar.Active{{Request: "r"}}, Next: 1, Waiting: 1}
	for kind, removed := range map[remote.InvocationKind]bool{remote.InvocationCall: true, remote.InvocationTell: false} {
		i := invocation(kind, "x", "/m")
		i.BusyTimeout, i.To.Reply.Invocation = time.Second, msg.InvocationID{byte(kind)}
		place := "0000000000000000"
		turn := turnOf(kar.HandlerTimeout, msg.MessageTimer, busy, nil, fields{"q": {place: codec.Append(nil, &i)}})
		turn.Message.Reminder = "b:" + place
		o := outcomeOf(t, turn)
		if got := o.Changes[0].Kind == msg.ChangeRemove; got != removed || len(o.Replies) > 0 != removed {
			t.Errorf("kind %d: got changes %+v and %d replies, want it removed and answered: %v", kind, o.Changes, len(o.Replies), removed)
		}
	}
}

func TestStoredCallsOfAnInvocationAreBounded(t *testing.T) {
	held := &kar.Actor{Flow: "f", Active: []kar.Active{{Request: "r", Calls: 1, SentBytes: 1 << 20}}}
	call := remote.Call{Occurrence: 1}
	sent := fields{"c:r": {call.Key(): codec.Append(nil, &kar.Sent{Pending: true, Waiters: []remote.Address{{Reply: msg.ReplyTo{Invocation: msg.InvocationID{1}}}}})}}
	o := outcomeOf(t, turnOf(kar.HandlerResult, msg.MessageSend, held, &kar.Told{Request: "r", Call: call, Result: remote.Result{Status: 200}}, sent))
	if len(o.Replies) != 1 || len(o.Changes) != 1 || o.Changes[0].Kind != msg.ChangeRemove {
		t.Errorf("got %d replies and changes %+v, want the result returned and not stored", len(o.Replies), o.Changes)
	}
	many := fields{"c:r": {}}
	for n := range 1000 {
		many["c:r"][fmt.Sprint(n)] = nil
	}
	tell := remote.Request{Name: "r", Sends: []remote.Outgoing{{Call: call, Invocation: invocation(remote.InvocationTell, "y", "/m")}}}
	if o := outcomeOf(t, turnOf(kar.HandlerOperate, msg.MessageCall, held, &tell, many)); len(o.Sends) != 1 || len(o.Changes) != 0 {
		t.Errorf("got %d sends and %d changes, want one send and no stored call", len(o.Sends), len(o.Changes))
	}
}

func TestMalformedInputIsAFault(t *testing.T) {
	for _, handler := range []string{kar.HandlerInvoke, kar.HandlerDone, kar.HandlerOperate, kar.HandlerResult, kar.HandlerChange, kar.HandlerEnded, kar.HandlerEvent, kar.HandlerQuery, "frobnicate"} {
		turn := turnOf(handler, msg.MessageCall, &kar.Actor{}, nil, fields{})
		turn.Message.Payload.Body = []byte("\xff\xff\xff")
		if o := kar.New(kar.Config{}).Turn(context.Background(), turn); !strings.Contains(o.Fault, handler) {
			t.Errorf("%s: got %+v, want a fault with the name of the handler", handler, o)
		}
	}
	turn := turnOf(kar.HandlerInvoke, msg.MessageCall, nil, nil, nil)
	turn.Message.Target.Key = "no actor"
	if o := kar.New(kar.Config{}).Turn(context.Background(), turn); !strings.Contains(o.Fault, "names no actor") {
		t.Errorf("got %+v, want a fault", o)
	}
}
