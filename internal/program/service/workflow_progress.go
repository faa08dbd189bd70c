package service

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file has the declared progress of a workflow, and computes the attributes that follow from the input of a run
// (docs/design/encryption-and-erasure.md#selecting-runs-by-attribute).

// Progress is the declared progress of a workflow.
type Progress struct {
	StartsRun bool // Validate reports it

	Kind  *Kind
	At    string
	Value shape.Shape
}

// Declare adds the progress to its workflow.
func (p *Progress) Declare() *Progress {
	if p.Kind == nil { // the zero Workflow: Set reports it
		p.Kind = &Kind{At: p.At}
	}
	p.Kind.mu.Lock()
	defer p.Kind.mu.Unlock()
	p.Kind.progress = append(p.Kind.progress, p)
	return p
}

// declaredProgress returns the declarations of progress. A valid workflow has at most one.
func (k *Kind) declaredProgress() []*Progress {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.progress)
}

func (v *validation) checkProgress(k *Kind) {
	list, name := k.declaredProgress(), "progress of workflow "+k.Name
	for i, p := range list {
		switch {
		case i > 0:
			v.mistake(p.At, "%s is declared twice, first at %s; put both values into one struct", name, list[0].At)
		case p.Value.Void:
			v.mistake(p.At, "%s has the type Void; use a type with values", name)
		}
		v.checkShapes(p.At, name, &shape.Shape{Void: true, Codec: p.Value.Codec}, &p.Value)
	}
}

var errUnreadInput = errors.New("the code cannot read the input")

func (p *Program) addDerived(k *servedKind) {
	k.derived = slices.DeleteFunc(k.declaration.declaredAttributes(), func(a *Attribute) bool { return a.Derive == nil })
	if len(k.derived) > 0 {
		p.description.Index = p.index
	}
}

// setDerived sets the derived attributes, before the function of a run begins. Run.Begin reports an input that it cannot read.
// A zero value is not set, so a tail call whose input lacks the field keeps the attribute.
func (k *servedKind) setDerived(x *workflow.Context, input msg.Payload) {
	for _, a := range k.derived {
		value, readable, err := a.Derive(input)
		x.RepeatIfOutage(err)
		if readable && !view.IsZero(string(value)) {
			x.SetAttribute(k.declaration.Name, msg.Header{Name: a.Name, Value: string(value)}, err)
		}
	}
}

// derive is program.Description.Index for a view.Call with an attribute.
func (p *Program) derive(c *view.Call) (r view.Result) {
	k := p.kinds.Get(c.Ref.Kind)
	if k == nil {
		return r
	}
	n := slices.IndexFunc(k.derived, func(a *Attribute) bool { return a.Name == c.Attribute })
	if n < 0 {
		return r
	}
	defer func() {
		if cause := recover(); cause != nil {
			r = view.Result{Derived: true, Err: fmt.Errorf("panic: %s", locatedPanic(cause))}
		}
	}()
	value, readable, err := k.derived[n].Derive(c.Input)
	if !readable {
		err = errUnreadInput
	}
	return view.Result{Derived: true, Value: string(value), Err: err}
}
