package service

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file passes carried headers through the turns of entities. Package workflow does so for runs. The receiver of a
// value checks its size, because a check at the sender would change the replay of older journals.
// See docs/design/workflows.md#carried-headers.

// Carry names headers that follow the work of an app.
type Carry struct {
	Names []string
	At    string
}

// AddTo implements Part.
func (c *Carry) AddTo(a *App) { a.carries = appendNew(a.carries, c) }

func (a *App) carried() (names msg.Carried) {
	for _, c := range a.carries {
		for _, name := range c.Names {
			names = append(names, strings.ToLower(name))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (v *validation) checkCarried() {
	for _, c := range v.app.carries {
		for _, name := range c.Names {
			if err := msg.ValidName(name); err != nil {
				v.mistake(c.At, "carried header %q: %s", name, messageOf(err))
			}
		}
	}
	if count := len(v.app.carried()); count > msg.CarriedMax {
		v.mistake(v.app.carries[0].At, "the app carries %d headers; want at most %d", count, msg.CarriedMax)
	}
}

// carrying returns a function that runs a handler with the carried headers of its message, and passes them on.
func carrying(names msg.Carried, run runFunc) runFunc {
	if len(names) == 0 {
		return run
	}
	return func(ctx context.Context, h *boundHandler, t *msg.Turn) *msg.Outcome {
		headers := names.Of(t.Message.Headers)
		if err := names.Check(headers); err != nil {
			return &msg.Outcome{Run: t.Run, Err: err}
		}
		o := run(program.WithHeaders(ctx, headers), h, t)
		for n := range o.Sends { // the engine gives a tail call all headers
			program.Bequeath(&o.Sends[n], headers)
		}
		for n := range o.Tasks {
			o.Tasks[n].Headers = msg.Inherit(o.Tasks[n].Headers, headers)
		}
		return o
	}
}

// AddHeaders adds the headers of a context to a client's request, if its target can read them.
func AddHeaders(ctx context.Context, r *client.Request) {
	switch r.Operation {
	case client.Call, client.Submit, client.Peek, client.Raise, client.Start:
		InheritHeaders(ctx, r)
	}
}

// InheritHeaders adds the headers of a context to a client's request, except those that the request has.
func InheritHeaders(ctx context.Context, r *client.Request) {
	if inherited := program.Headers(ctx); len(inherited) > 0 {
		r.Header = headerMap(msg.Inherit(headersOf(r.Header), inherited))
	}
}
