package holdfast

import (
	"encoding/json"
	"fmt"
	"iter"
	"reflect"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Progress is a declared small value that the runs of a workflow publish. Callers read and watch it
// without the input and the steps of the run, and without running its code.
type Progress[T any] struct{ declaration *service.Progress }

// NewProgress declares the progress of a workflow, which has at most one. It needs no binding.
func NewProgress[T any](w Runnable, opts ...HandleOption) Progress[T] {
	c := contractOf(opts)
	p := &service.Progress{Kind: w.runnable(), At: position(), Value: declaredShape(reflect.TypeFor[T](), c), StartsRun: c.StartsRun}
	p.Value.Reply = true
	return Progress[T]{p.Declare()}
}

// Set publishes a value when the current turn commits; the last value of a turn counts. Set is no step,
// so it may be added, changed or removed while runs are open. A value that cannot be encoded, or
// has more than 4 KiB then, parks the run.
//
// The value stays after the end of the run, and over a tail call to itself. A run that a restart
// or [Replace] begins has none at first.
func (p Progress[T]) Set(ctx *WorkflowContext, v T) {
	value, err := p.declaration.Value.Encode(&v)
	ctx.run.SetProgress(p.declaration.Kind.Name, value, err)
}

// RunProgress is the status of a run with the last value that it has published.
type RunProgress[T any] struct {
	Value     T
	Published bool   // false: Value is zero
	Status    string // as in WorkflowStatus; "" for a watcher while there is no such run
	Ended     bool
}

// Get returns the durable progress of a run. [ErrNotFound] if there is no such run.
func (p Progress[T]) Get(c *ClientContext, id string) (RunProgress[T], error) {
	reply, err := c.invoke(client.Request{Operation: client.Progress, Kind: p.declaration.Kind.Name, Key: id})
	if err != nil {
		return RunProgress[T]{}, err
	}
	var shown answer.Progress
	if err := json.Unmarshal(reply.Body, &shown); err != nil {
		return RunProgress[T]{}, fmt.Errorf("decode the progress of %s/%s: %w", p.declaration.Kind.Name, id, err)
	}
	return p.decode(&shown)
}

// Watch yields the progress of a run, and then again after each change of its value or status, like
// [Entity.Watch]. It waits for a run that does not exist yet. The loop ends after the end of the run.
//
//go:noinline
func (p Progress[T]) Watch(c *ClientContext, id string) iter.Seq2[RunProgress[T], error] {
	request := client.Request{Operation: client.NextProgress, Kind: p.declaration.Kind.Name, Key: id}
	return func(yield func(RunProgress[T], error) bool) {
		for seen, err := range watch(c, request, p.decode) {
			if !yield(seen.State, err) {
				return
			}
		}
	}
}

func (p Progress[T]) decode(shown *answer.Progress) (RunProgress[T], error) {
	seen := RunProgress[T]{Published: shown.Progress != nil, Status: shown.Status, Ended: shown.Ended}
	if !seen.Published {
		return seen, nil
	}
	if err := decodeShown(&p.declaration.Value, shown.Progress, &seen.Value); err != nil {
		return seen, fmt.Errorf("decode the progress of %s/%s as %v: %w", shown.Name, shown.ID, p.declaration.Value.Value, err)
	}
	return seen, nil
}
