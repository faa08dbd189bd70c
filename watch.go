package holdfast

import (
	"encoding/json"
	"iter"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Watched is a state that a watcher gets.
type Watched[S any] struct {
	State   S
	Version uint64 // 0 if the entity or run does not exist
}

// Watch yields the present state of an entity, and then the durable state after each change. A slow
// loop skips to the newest state. Watch outlasts restarts of servers and broken connections. It ends
// with an error when the context is done, a server refuses it, or the state cannot be migrated.
//
//go:noinline
func (e Entity[K, S]) Watch(c *ClientContext, key K) iter.Seq2[Watched[S], error] {
	return watch(c, client.Request{Operation: client.Next, Kind: e.declaration.Name, Key: string(key)}, func(entity *answer.Entity) (s S, err error) {
		if err = unreadableError(entity); err == nil {
			err = e.declaration.DecodeInspected(entity.State, &s)
		}
		return s, err
	})
}

// Watch yields the status of a run after each change, like [Entity.Watch]. Pending has those of the
// last 100 steps. It continues after the end of the run, which may be restarted.
func (w Workflow[In, Out]) Watch(c *ClientContext, id string) iter.Seq2[Watched[WorkflowStatus], error] {
	return watchRun(c, w.declaration, id)
}

//go:noinline
func watchRun(c *ClientContext, h *service.Handler, id string) iter.Seq2[Watched[WorkflowStatus], error] {
	request := client.Request{Operation: client.NextOfRun, Kind: h.Kind.Name, Key: id}
	return watch(c, request, func(page *answer.StepPage[client.PendingStep]) (WorkflowStatus, error) {
		var pending []client.PendingStep
		for _, step := range page.Steps {
			if step.Pending != nil {
				pending = append(pending, *step.Pending)
			}
		}
		return statusOfRun(&page.Workflow, pending, len(pending)), nil
	})
}

//go:noinline
func watch[A, S any](c *ClientContext, r client.Request, stateOf func(*A) (S, error)) iter.Seq2[Watched[S], error] {
	r.Version = client.AnyVersion
	return func(yield func(Watched[S], error) bool) {
		if c == nil || c.conn == nil {
			_, err := c.invoke(r)
			yield(Watched[S]{}, err)
			return
		}
		for reply, err := range client.Watch(c.Context, c.conn, r) {
			seen, body := Watched[S]{Version: reply.Version}, new(A)
			if err != nil {
				err = arrived(err, c.Err())
			} else if err = json.Unmarshal(reply.Body, body); err == nil && seen.Version != 0 {
				seen.State, err = stateOf(body)
			}
			if !yield(seen, err) || err != nil {
				return
			}
		}
	}
}
