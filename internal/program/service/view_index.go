package service

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// boundIndex is an index that is ready to run. It always decodes the stored form of its source, also after
// a turn, so that a rebuild makes the same rows.
type boundIndex struct {
	*Index
	described view.Index
	reader    *boundHandler // loads a state as a read does; nil for runs
	field     int           // of Index.Map in the plan
	element   reflect.Type  // of Index.Map
}

func (p *Program) addIndexes(a *App) {
	for _, declared := range a.indexes {
		if declared.Kind == nil || declared.View == nil || p.kinds.Get(declared.Kind.Name) == nil {
			continue // Validate reports it
		}
		k, x, field := p.kinds.Get(declared.Kind.Name), &boundIndex{Index: declared}, ""
		if x.Run == nil {
			x.reader = newReader("index of view "+x.View.Name, k.boundKind)
		}
		if x.Map != nil {
			x.field = declared.field()
			if x.field < 0 {
				continue
			}
			f := x.Kind.plan.Fields[x.field]
			x.element, _, _ = x.Kind.fieldOf.Element(x.Kind.state.Field(f.Index).Type)
			field = f.Name
		}
		x.described = x.describe(field)
		x.described.AnyCase = x.Map != nil && x.reader.state.takesAnyCase(field)
		k.indexes = append(k.indexes, x)
		p.description.Indexes, p.description.Index = append(p.description.Indexes, x.described), p.index
	}
	sorting.Slice(p.description.Indexes, func(x, y view.Index) int {
		return cmp.Or(strings.Compare(x.View, y.View), strings.Compare(x.Kind, y.Kind))
	})
}

// index is program.Description.Index.
func (p *Program) index(c *view.Call) view.Result {
	if c.Attribute != "" {
		return p.derive(c)
	}
	if k := p.kinds.Get(c.Ref.Kind); k != nil && c.Index.Declaration == nil {
		for _, x := range k.indexes {
			if x.View.Name == c.Index.View {
				r := &indexRun{index: x}
				return r.run(c, nil)
			}
		}
	}
	return view.Result{Err: fmt.Errorf("the code of kind %s has no index of view %s", c.Ref.Kind, c.Index.View)}
}

// withRows returns the outcome of an update or an event with the rows of the sources that it changes, or the failure of an index.
// The engine does not keep the rows of an event, and computes them again when it applies the changes.
func (k *servedKind) withRows(ctx context.Context, t *msg.Turn, o *msg.Outcome) *msg.Outcome {
	if o.Root == nil || o.Delete || (o.Err != nil && !o.Keep) {
		return o
	}

	after := t.State
	after.Exists = true
	after.StateVersion = o.Version
	after.Root = *o.Root
	if t.State.Exists && len(o.Changes) == 0 && o.Version == t.State.StateVersion && bytes.Equal(o.Root.Body, t.State.Root.Body) {
		return o
	}

	for _, x := range k.indexes {
		call := view.Call{Ref: t.Message.Target, State: after}
		if x.Map != nil {
			call.Keys = changedKeys(o.Changes, x.described.Field)
			if call.Keys == nil {
				continue
			}
		}

		r := indexRuns.Get().(*indexRun)
		r.index = x
		r.inTurn = true
		r.result.Changes = o.Rows
		o.Rows = r.run(&call, o.Changes).Changes
		if r.failure != nil {
			return r.failedTurn(ctx, t)
		}

		// The run is reused only for a state without a Map or a List. An index may keep one, and it points to the run.
		if len(x.Kind.plan.Fields) == 0 {
			*r = indexRun{}
			indexRuns.Put(r)
		}
	}
	return o
}

// changedKeys returns the keys of the entries that changes put or remove, sorted.
func changedKeys(changes []msg.Change, field string) (keys []string) {
	for n := range changes {
		if c := &changes[n]; c.Field == field && c.Kind != msg.ChangeClear {
			keys = append(keys, c.Key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// indexRun is one view.Call.
type indexRun struct {
	index   *boundIndex
	inTurn  bool // the first failure ends it
	result  view.Result
	failure error
	stack   attempt.Stack // of the last panic

	// The maps and lists of the state belong to this read.
	read    Turn
	stored  msg.Turn
	message msg.Message
}

// indexRuns has zero runs for turns. Each has over a kilobyte.
var indexRuns = sync.Pool{New: func() any { return new(indexRun) }}

// run makes the rows of a call. Changes are those of a turn, which the fields of the call's state lack.
func (r *indexRun) run(c *view.Call, changes []msg.Change) view.Result {
	defer r.read.ended.Store(true)
	x := r.index
	r.result.Err = r.try(func() error {
		value, err := r.load(c, changes)
		switch {
		case err != nil:
		case x.Map != nil:
			r.addEntries(c)
		default:
			r.add(&Source{Key: c.Ref.Key, Value: value, Run: c.Run}, nil)
		}
		return err
	})
	r.failure = cmp.Or(r.failure, r.result.Err)
	return r.result
}

// try calls user code, and returns its panic as an error. The engine knows by itself if the store has caused it.
func (r *indexRun) try(do func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			r.stack = attempt.PanicStack()
			err = errors.New("panic: " + r.stack.Locate(panicText(p)))
		}
	}()
	return do()
}

// load returns a pointer to the state or the input.
func (r *indexRun) load(c *view.Call, changes []msg.Change) (value any, err error) {
	x := r.index
	if x.Run != nil {
		value = reflect.New(x.Run.Input.Value).Interface()
		if err := x.Run.Input.Decode(c.Input, value); err != nil {
			return nil, errors.New(x.Run.Input.Misfit(x.Run.String(), c.Input, err).Message)
		}
		return value, nil
	}

	r.message.Target = c.Ref
	r.stored.Message = &r.message
	r.stored.State = c.State
	r.read.handler = x.reader
	r.read.turn = &r.stored
	r.read.afterUpdate = r.inTurn
	if !r.inTurn { // a turn has done it
		r.stored.State.Fields = x.reader.state.declaredFields(&c.State)
	}
	if x.Kind.Form == msg.FormMachine && len(c.State.Root.Body) > 0 {
		if _, r.stored.State.Root, err = x.Kind.openData(c.State.Root.Body); err != nil {
			return nil, fmt.Errorf("the state of the machine cannot be read: %w", err)
		}
	}

	value = reflect.New(x.Kind.state).Interface()
	if err := x.reader.state.load(&r.read, value); err != nil {
		return nil, err
	}

	for n, f := range x.Kind.plan.Fields {
		for i := range changes {
			if changes[i].Field == f.Name {
				r.read.fields[n].Apply(&changes[i])
			}
		}
	}
	return value, nil
}

// addEntries adds the changes for the entries that a call names.
func (r *indexRun) addEntries(c *view.Call) {
	m := r.read.fields[r.index.field].Map()
	add := func(key string, read func() ([]byte, bool)) bool {
		if c.Keys == nil && c.Limit > 0 && len(r.result.Changes) == c.Limit {
			r.result.Next = key
			return false
		}
		r.add(&Source{Key: c.Ref.Key, Entry: key}, func() (value any) {
			if entry, exists := read(); exists {
				value = reflect.New(r.index.element).Interface()
				if err := shape.Decode(nil, entry, value); err != nil {
					m.Unreadable(key, err)
				}
			}
			return value
		})
		return !r.inTurn || r.failure == nil
	}

	if c.Keys == nil {
		m.Scan(c.From, add)
	}
	for _, key := range c.Keys {
		if !add(key, func() ([]byte, bool) { return m.Get(key) }) {
			return
		}
	}
}

// add adds the change for a source. The function read, which may be nil, returns its value, or nil if it is absent.
func (r *indexRun) add(s *Source, read func() any) {
	x := r.index
	var change msg.Change
	err := r.try(func() (err error) {
		defer func() { s.view = nil }()
		s.view = x.View
		if read != nil {
			s.Value = read()
		}
		if s.Value != nil {
			x.Func(s)
		}
		change, err = x.described.Change(s.Entry, s.rows)
		return cmp.Or(s.err, err)
	})
	if err != nil {
		change = x.described.Failed(s.Entry, err)
		r.failure = err
		if x.Map != nil {
			r.failure = fmt.Errorf("entry %.100q: %w", s.Entry, err)
		}
	}
	r.result.Changes = append(r.result.Changes, change)
}

// failedTurn returns the outcome of a turn whose index has failed. It is that of a handler that has failed in the same way.
func (r *indexRun) failedTurn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if f, ok := t.State.Fields.(interface{ Failure() error }); ok && f.Failure() != nil {
		r.read.fault = r.failure.Error()
	}
	if r.read.fault != "" {
		return &msg.Outcome{Run: t.Run, Fault: r.read.fault}
	}
	m, name := t.Message, r.index.View.Name
	program.Logger(ctx).ErrorContext(ctx, "index failed", "kind", m.Target.Kind, "key", m.Target.Key, "handler", m.Handler,
		"invocation", m.Invocation.String(), "attempt", t.Attempt, "view", name, "error", r.failure.Error(), "stack", r.stack)
	return &msg.Outcome{Run: t.Run, Panicked: true,
		Err: msg.Errorf(msg.CodePanic, "index of view %s after %s/%s: %v", name, m.Target.Kind, m.Handler, r.failure)}
}
