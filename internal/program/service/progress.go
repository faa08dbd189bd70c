package service

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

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
