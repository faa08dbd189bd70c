package topic

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
)

func TestUndeliveredHasOnlyTheEventsThatHandlersLack(t *testing.T) {
	subscriptions, events := inventory.Field{Name: fieldSubscriptions}, inventory.Field{Name: fieldEvents}
	behind, cart := Position{Next: 1, Ticket: "t"}, msg.Ref{Kind: "cart"}
	for n, s := range []Subscription{{Target: cart, Handler: "slow", Position: behind}, {Target: cart, Handler: "fast"}, {URL: "http://127.0.0.1", Position: behind}} {
		subscriptions.Entries = append(subscriptions.Entries, inventory.Entry{Value: codec.Append(nil, &s)})
		events.Entries = append(events.Entries, inventory.Entry{Value: codec.Append(nil, &Event{Number: uint64(n), Body: fmt.Append(nil, n)})})
	}
	got, stored := "", &inventory.Reader{Instance: &inventory.Instance{Collections: []inventory.Field{subscriptions, events}}}
	err := NewHandlers(nil).Undelivered(stored, func(m msg.Outgoing) { got += fmt.Sprintf("%s %s;", m.Handler, m.Payload.Body) })
	if err != nil || got != "slow 1;slow 2;" {
		t.Errorf("got %q and %v, want two events for one handler", got, err)
	}
}
