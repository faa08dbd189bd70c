package cloudstate

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

// turnAt runs one turn of an entity whose queue has a command, for a message of another entity.
func turnAt(t *testing.T, root *Root, handler string, input codec.Noun) *msg.Outcome {
	t.Helper()
	queue := field.Map(fieldQueue)
	queue.Entries.Set(placeKey(0), codec.Append(nil, &Command{Method: "first"}))
	o := Program{}.Turn(t.Context(), &msg.Turn{
		Message: &msg.Message{ID: msg.MessageID{Number: 1}, Target: EntityRef(KindValue, "app", "cart", "a"), Handler: handler, Payload: payload(input)},
		State:   msg.Snapshot{Exists: true, Root: payload(root), Fields: field.ViewOf([]*field.Field{queue})},
	})
	if o.Fault != "" {
		t.Fatal(o.Fault)
	}
	if o.Root != nil {
		*root = Root{}
		_ = codec.Decode("Root", o.Root.Body, root)
	}
	return o
}

func TestQueuedCommandGoesFirstAfterConflict(t *testing.T) {
	root := &Root{Version: 1, Next: 1, Queued: "q"}
	for n, c := range []struct {
		queued           string
		base, next, want Version
	}{{"", 1, 2, 2}, {"q", 1, 3, 2}, {"", 2, 4, 2}, {"q", 2, 5, 5}, {"q", 5, 6, 5}, {"", 5, 7, 7}} {
		if turnAt(t, root, HandlerCommit, &Commit{Queued: c.queued, Base: c.base, Next: c.next, Snapshot: &Any{}}); root.Version != c.want {
			t.Fatalf("commit %d: got version %d, want %d", n, root.Version, c.want)
		}
	}
}

func TestCommandThatCannotRunBecomesDeadLetter(t *testing.T) {
	for reason, o := range map[string]*msg.Outcome{
		"is full":         turnAt(t, &Root{Next: queueMax, Queued: "q"}, HandlerInvoke, &Command{}),
		"ended its proxy": turnAt(t, &Root{Next: 1, Queued: "q"}, HandlerDone, &remote.Completion{Request: "q", Result: remote.Failed(500, "ended its proxy")}),
	} {
		var c Command
		if len(o.Sends) != 1 || codec.Decode("Command", o.Sends[0].Payload.Body, &c) != nil {
			t.Fatalf("%s: got %+v, want one command", reason, o.Sends)
		}
		if got := turnAt(t, new(Root), HandlerInvoke, &c).DeadLetter; !strings.Contains(got, reason) {
			t.Errorf("got the dead letter %q, want %q", got, reason)
		}
	}
}

// A commit that the engine refuses is given up with a second one, which must fit, or the entity would stop.
func TestLargestCommitFitsARecordWithTheNextCommand(t *testing.T) {
	filler := make([]byte, CommitBytesMax)
	queue := field.Map(fieldQueue)
	for place := range uint64(2) {
		queue.Entries.Set(placeKey(place), codec.Append(nil, &Command{Message: Message{Payload: Any{Value: filler[:MessageBytesMax]}}}))
	}
	effect := Step{Kind: StepEffect, Command: Command{Target: ActionRef("app", "service", ""), Message: Message{Payload: Any{Value: filler[:CommitBytesMax/StepsMax]}}}}

	for name, c := range map[string]*Commit{
		"a value":      {Snapshot: &Any{Value: filler}},
		"side effects": {Steps: slices.Repeat([]Step{effect}, StepsMax)},
		"giving up":    GiveUp(codeUnknown, "too large"),
	} {
		c.Queued = "q"
		o := Program{}.Turn(t.Context(), &msg.Turn{
			Message: &msg.Message{Target: EntityRef(KindValue, "app", "cart", "a"), Handler: HandlerCommit, Payload: payload(c)},
			State:   msg.Snapshot{Exists: true, Root: payload(&Root{Next: 2, Queued: "q"}), Fields: field.ViewOf([]*field.Field{queue})},
		})
		if limit := (limits.Limits{}).WithDefaults().RecordBytesMax; o.Size() > limit || len(o.Tasks) != 1 {
			t.Errorf("%s: got %d bytes, %d tasks and the fault %q; want at most %d bytes, and the next command", name, o.Size(), len(o.Tasks), o.Fault, limit)
		}
	}
}
