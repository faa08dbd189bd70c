package explore

import (
	"errors"

	"github.com/holdfast-io/holdfast/replica"
)

// errNeedsOrder is the panic with which a claim ends a search that has no order.
var errNeedsOrder = errors.New("explore: History.Order.Events must be called by Check itself")

// unordered is the order of a search that merges all ways to the same states of the nodes.
type unordered[Out any] struct{}

// Events implements replica.Order.
func (unordered[Out]) Events() []replica.Event[Out] { panic(errNeedsOrder) }

// String keeps the order out of a printed history, which claims use as a key.
func (unordered[Out]) String() string { return "order" }

// ordered is the order of a search that keeps it in its states.
type ordered[Out any] []replica.Event[Out]

// Events implements replica.Order.
func (o ordered[Out]) Events() []replica.Event[Out] { return o }

// String is that of unordered.
func (ordered[Out]) String() string { return "order" }

// event is an element of state.order. Its value follows from the earlier ones of its node.
type event struct {
	kind replica.EventKind
	node replica.ID
}

const kindBits = 2

func (e event) number() uint64 { return uint64(e.node)<<kindBits | uint64(e.kind) }

func eventOf(number int) event {
	return event{replica.EventKind(number & (1<<kindBits - 1)), replica.ID(number >> kindBits)}
}

// appendEvents appends the events of an edge.
func appendEvents(order []event, e *edge) []event {
	if e.input == ask {
		order = append(order, event{replica.Asked, e.to.id})
	}
	for range len(e.to.delivered) - len(e.from.delivered) {
		order = append(order, event{replica.Delivered, e.to.id})
	}
	if e.to.phase != up {
		order = append(order, event{replica.Crashed, e.to.id})
	}
	return order
}

// orderOf adds the values to the events of a history.
func orderOf[Out any](order []event, nodes []node, delivered [][]Out) ordered[Out] {
	events := make(ordered[Out], len(order))
	requests, deliveries := make([]int, len(nodes)), make([]int, len(nodes))
	for at, e := range order {
		events[at] = replica.Event[Out]{Kind: e.kind, Node: e.node}
		if i := e.node - 1; e.kind == replica.Asked {
			events[at].Request = nodes[i].requests[requests[i]]
			requests[i]++
		} else if e.kind == replica.Delivered {
			events[at].Delivery = delivered[i][deliveries[i]]
			deliveries[i]++
		}
	}
	return events
}
