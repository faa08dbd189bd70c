package holdfast

import (
	"fmt"
	"reflect"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Rows collects the rows of one entity, entry or run. They replace its earlier rows.
type Rows[O Ordered, V any] struct{ source *service.Source }

// Add adds a row. A group has 1 to 1,024 bytes of UTF-8; a string as an order may also be empty. One call
// of an index adds at most 1,000 rows, with 1 MiB together. A row that breaks a limit, or whose value would
// not come back from JSON, counts as a panic of the index.
func (r *Rows[O, V]) Add(group string, order O, value V) {
	r.source.Add(group, &order, &value)
}

// Stateful is an [Entity] or a [Machine] with key K and state S.
type Stateful[K ~string, S any] interface{ stateful(K, *S) *service.Kind }

func (e Entity[K, S]) stateful(K, *S) *service.Kind  { return e.declaration } //nolint:unused // called through Stateful
func (m Machine[K, S]) stateful(K, *S) *service.Kind { return m.declaration } //nolint:unused // likewise

// Index returns the part that makes rows from the state of each entity, or the data of each machine. They
// commit with each change of the state, and are deleted with the entity. A view has at most one index for each kind.
//
// The function gets a copy of the stored state, whose volatile fields are zero, and may read its maps and lists.
// It must be quick and pure. Its panic fails an update or an event like a panic of the handler. After OnCreate
// and in a rebuild, the entity gets no rows instead, and "holdfast view show" lists it.
//
// Raise version when the function makes other rows: the view is then rebuilt. Other types of the view rebuild it, too.
func Index[K ~string, S any, O Ordered, V any](of Stateful[K, S], view View[O, V], version int,
	fn func(key K, state S, rows *Rows[O, V]),
) Part {
	x := &service.Index{View: view.declaration, At: position(), Version: version, Unset: fn == nil}
	x.Func = func(s *service.Source) { fn(K(s.Key), *s.Value.(*S), &Rows[O, V]{s}) }
	if of != nil {
		x.Kind = of.stateful("", nil)
	}
	return part{x}
}

// IndexEntries is [Index] for the entries of the [Map] that field returns: func(r *Room) *Map[string, Member] { return &r.Members }.
// A turn calls the function only for the entries that it has changed, so the map may be large.
func IndexEntries[K, E ~string, S, T any, O Ordered, V any](of Stateful[K, S], field func(*S) *Map[E, T], view View[O, V], version int,
	fn func(key K, entry E, value T, rows *Rows[O, V]),
) Part {
	x := &service.Index{View: view.declaration, At: position(), Version: version, Unset: fn == nil || field == nil}
	x.Map = func(state any) any { return field(state.(*S)) }
	x.Func = func(s *service.Source) { fn(K(s.Key), E(s.Entry), *s.Value.(*T), &Rows[O, V]{s}) }
	if of != nil {
		x.Kind = of.stateful("", nil)
	}
	return part{x}
}

// RunInfo is a run as an index sees it. [Attribute.Get] reads its attributes.
type RunInfo struct {
	ID        string
	Status    string // as in WorkflowStatus
	Ended     bool
	StartsAt  time.Time // of a scheduled run
	StartedAt time.Time // zero while it is scheduled
	EndedAt   time.Time

	workflow   string
	attributes []msg.Header
}

// IndexRuns is [Index] for the runs of a workflow. The function is called at each change of RunInfo or of an attribute,
// also when no code of the run is, as for Terminate. The rows are deleted when the retention of the run ends.
// A panic does not stop the run: it gets no rows, and "holdfast view show" lists it.
func IndexRuns[In, Out any, O Ordered, V any](of Workflow[In, Out], view View[O, V], version int,
	fn func(run RunInfo, in In, rows *Rows[O, V]),
) Part {
	x := &service.Index{Kind: of.runnable(), Run: of.declaration, View: view.declaration, At: position(), Version: version, Unset: fn == nil}
	x.Func = func(s *service.Source) { fn(runInfoOf(x.Kind.Name, s.Key, s.Run), *s.Value.(*In), &Rows[O, V]{s}) }
	return part{x}
}

func runInfoOf(workflow, id string, w *msg.Workflow) RunInfo {
	run := RunInfo{ID: id, Status: w.ShownStatus(), Ended: w.Status.Ended(), workflow: workflow, attributes: w.Attributes}
	if w.Scheduled() {
		run.StartsAt = w.Due.Std()
	} else {
		run.StartedAt = w.StartedAt.Std()
	}
	if run.Ended {
		run.EndedAt = w.EndedAt.Std()
	}
	return run
}

// Attribute is a declared small value of the runs of a workflow, for [IndexRuns] and for operators.
type Attribute[T any] struct{ declaration *service.Attribute }

// NewAttribute declares an attribute of a workflow. It needs no binding.
func NewAttribute[T any](w Runnable, name string) Attribute[T] {
	a := &service.Attribute{Kind: w.runnable(), Name: name, At: position(), Value: newShape(reflect.TypeFor[T](), nil)}
	return Attribute[T]{a.Declare()}
}

// NewDerivedAttribute declares an attribute that follows from the input. Each run sets it when it begins,
// unless it is zero. Filters and [Attribute.Erase] compute it for a run that does not have it, such as one that is
// scheduled or queued, or older than the declaration.
// The function must be deterministic and quick, and must not wait.
func NewDerivedAttribute[In, Out, T any](w Workflow[In, Out], name string, of func(in In) T) Attribute[T] {
	a := &service.Attribute{Kind: w.runnable(), Name: name, At: position(), Value: newShape(reflect.TypeFor[T](), nil), Derived: true}
	if of != nil && w.declaration != nil {
		a.Derive = func(input msg.Payload) (value []byte, readable bool, err error) {
			var in In
			if err := w.declaration.Input.Decode(input, &in); err != nil {
				return nil, false, err
			}
			encoded, err := a.Value.Encode(new(of(in)))
			return encoded.Body, true, err
		}
	}
	return Attribute[T]{a.Declare()}
}

// Set sets the attribute when the current turn commits. Like [Progress.Set] it is no step, so it may be added,
// changed or removed while runs are open. A value that would not come back from JSON parks the run, and so do
// more than 4 KiB in the names and values of all attributes.
//
// The value stays after the end of the run, and over a tail call to itself. A run that a restart
// or [Replace] begins has none at first.
func (a Attribute[T]) Set(ctx *WorkflowContext, v T) {
	d := a.declaration
	value, err := d.Value.Encode(&v)
	ctx.run.SetAttribute(d.Kind.Name, msg.Header{Name: d.Name, Value: string(value.Body)}, err)
}

// Get returns the attribute of a run, and whether the run has set it. It panics if the stored value is no T,
// or if the run is of another workflow.
func (a Attribute[T]) Get(run RunInfo) (v T, ok bool) {
	d := a.declaration
	if run.workflow != "" && run.workflow != d.Kind.Name {
		panic(fmt.Sprintf("holdfast: attribute %s belongs to workflow %s, not to %s", d.Name, d.Kind.Name, run.workflow))
	}
	for _, set := range run.attributes {
		if set.Name != d.Name {
			continue
		}
		if err := d.Value.Decode(msg.Payload{Body: []byte(set.Value)}, &v); err != nil {
			panic(fmt.Sprintf("holdfast: attribute %s is no %v: %v", d.Name, d.Value.Value, err))
		}
		return v, true
	}
	return v, false
}
