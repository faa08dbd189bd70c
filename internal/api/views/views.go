package views

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/service/form"
)

// Views reaches the views in all partitions. It is safe for concurrent use.
type Views struct {
	do func(context.Context, *msg.Request) msg.Reply

	mu     sync.Mutex
	orders map[string]Ordering // of the views in the last status; replaced and never changed
}

// Ordering is the type of the orders in one version of a view.
type Ordering struct {
	Of      view.OrderType
	Version string // as in view.Page
}

// New returns Views that send their requests with do, such as the Do of a translate.Door.
func New(do func(context.Context, *msg.Request) msg.Reply) *Views { return &Views{do: do} }

// doAll sends a request to all partitions, and returns the merged payload.
func (v *Views) doAll(ctx context.Context, r *msg.Request) ([]byte, *msg.Error) {
	r.Survey = nil
	reply := v.do(ctx, r)
	return reply.Payload.Body, reply.Err
}

// Control gives a control to all partitions, and returns the status of each. After an error, some may have carried it out.
func (v *Views) Control(ctx context.Context, c view.Control) (all []view.Status, _ *msg.Error) {
	body, err := v.doAll(ctx, c.Request(0))
	if err != nil {
		return nil, err
	}
	return all, unreadable(json.Unmarshal(body, &all))
}

// Page returns the merged page of all partitions. With q.Count it is the whole count.
func (v *Views) Page(ctx context.Context, q *view.Query) (view.Page, *msg.Error) {
	body, refusal := v.doAll(ctx, q.Request(0))
	if refusal != nil {
		return view.Page{}, refusal
	}
	page, err := view.DecodePage(body)
	return page, unreadable(err)
}

func unreadable(err error) *msg.Error {
	if err == nil {
		return nil
	}
	return msg.Errorf(msg.CodeUnavailable, "the reply about views cannot be read: %v; deploy the version to all nodes", err)
}

// lookUp returns the ordering of a view in the first partition.
func (v *Views) lookUp(ctx context.Context, name string) (Ordering, *msg.Error) {
	orders, err := v.Orderings(ctx)
	o, ok := orders[name]
	if err == nil && !ok {
		err = unknown(name, slices.Sorted(maps.Keys(orders)))
	}
	return o, err
}

// Orderings returns the orderings of all views in the first partition, and remembers them. The map must not be changed.
func (v *Views) Orderings(ctx context.Context) (map[string]Ordering, *msg.Error) {
	var status view.Status
	reply := v.do(ctx, new(view.Control).Request(0))
	if reply.Err != nil {
		return nil, reply.Err
	}
	if err := json.Unmarshal(reply.Payload.Body, &status); err != nil {
		return nil, unreadable(err)
	}
	orders := map[string]Ordering{}
	for _, x := range status.Indexes {
		orders[x.View] = Ordering{x.Order, orders[x.View].Version + x.Version + ";"}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.orders = orders
	return orders, nil
}

// remembered returns the ordering that lookUp has last seen. It may be outdated.
func (v *Views) remembered(name string) (o Ordering, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	o, ok = v.orders[name]
	return o, ok
}

func unknown(name string, known []string) *msg.Error {
	if near := form.Nearest(name, known); near != "" {
		return msg.NotFound("there is no view %.100q: did you mean %s?", name, near)
	}
	return msg.NotFound("there is no view %.100q: holdfast view list shows all", name)
}
