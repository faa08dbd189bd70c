package viewsink

import (
	"context"
	"encoding/json"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Door processes requests.
type Door func(context.Context, *msg.Request) msg.Reply

// requestWait is the time after which a partition counts as away, so that the others get their turn.
const requestWait = 10 * time.Second

// toAll returns a request for views that goes to all partitions.
func toAll(r *msg.Request) *msg.Request {
	r.Survey = nil
	return r
}

func (d Door) do(ctx context.Context, r *msg.Request) msg.Reply {
	ctx, cancel := context.WithTimeout(ctx, requestWait)
	defer cancel()
	return d(ctx, r)
}

// control makes the request of a view.Control, and decodes the reply.
func control[Status any](ctx context.Context, d Door, r *msg.Request) (s Status, _ *msg.Error) {
	reply := d.do(ctx, r)
	if reply.Err != nil {
		return s, reply.Err
	}
	return s, unreadable(json.Unmarshal(reply.Payload.Body, &s))
}

func (d Door) controlAll(ctx context.Context, c view.Control) ([]view.Status, *msg.Error) {
	return control[[]view.Status](ctx, d, toAll(c.Request(0)))
}

func (d Door) find(ctx context.Context, r *msg.Request) (view.Page, *msg.Error) {
	reply := d.do(ctx, r)
	if reply.Err != nil {
		return view.Page{}, reply.Err
	}
	page, err := view.DecodePage(reply.Payload.Body)
	return page, unreadable(err)
}

func unreadable(err error) *msg.Error {
	if err == nil {
		return nil
	}
	return msg.Errorf(msg.CodeUnavailable, "the reply about views cannot be read: %v; deploy one version to all nodes", err)
}

// Source describes a view, or returns an error if there is none.
func (d Door) Source(ctx context.Context, of string) (Source, *msg.Error) {
	all, err := d.controlAll(ctx, view.Control{})
	if err != nil {
		return Source{}, err
	}
	for _, x := range all[0].Indexes {
		if x.View == of {
			return Source{Order: x.Order, Partitions: len(all)}, nil
		}
	}
	return Source{}, msg.NotFound("there is no view %.100q: holdfast view list shows all", of)
}

// Lag counts the rows in the feeds of a sink. A sealed set counts whole until all of it is written.
func (d Door) Lag(ctx context.Context, sink, of string) (int, *msg.Error) {
	q := view.Query{View: of, Span: view.Span{Before: End}, Count: true, Stale: true, Feed: Ref(sink, of).Key}
	page, err := d.find(ctx, toAll(q.Request(0)))
	return page.Count, err
}
