package cloudstate

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/field"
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
