package holdfast

import "github.com/holdfast-io/holdfast/client"

// Erase removes the entity with its reminders, waiting messages, activities, recorded answers, dead
// letters and rows of views. Waiting callers and repeats of earlier requests get [ErrErased]; a new
// request creates a new entity. It needs the role operate. After an error, call it again.
func (e objects[K]) Erase(c *ClientContext, key K) error { return e.invoke(c, client.Erase, key, nil) }

// EraseOption is an option of [Workflow.Erase].
type EraseOption struct{ children bool }

// WithChildren also erases the workflows that the runs have started, at any depth.
func WithChildren() EraseOption { return EraseOption{children: true} }

// Erase terminates the run of an id, and removes all its runs with their inputs, results, signals,
// activities, recorded answers, dead letters and rows of views. Waiting callers get [ErrErased], as
// do starts and signals for the retention of the workflow. It needs the role operate. After an error,
// call it again.
func (w Workflow[In, Out]) Erase(c *ClientContext, id string, opts ...EraseOption) error {
	r := client.Request{Operation: client.Erase, Kind: w.declaration.Kind.Name, Key: id}
	for _, o := range opts {
		r.Children = r.Children || o.children
	}
	_, err := c.invoke(r)
	return err
}
