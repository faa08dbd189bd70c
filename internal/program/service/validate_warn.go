package service

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/program/service/form"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// Warnings names the fields of a valid app that may lose data. They are no mistakes: a
// program may never set them.
func (a *App) Warnings() []string {
	var w warnings
	for _, k := range a.kinds() {
		d := k.declaration
		if d == nil {
			continue
		}
		w.addState(d)
		for _, h := range d.declared() {
			w.addShapes(h.At, h.word()+" "+h.String(), &h.Input, &h.Output)
		}
		for _, attribute := range d.declaredAttributes() {
			w.add(attribute.At, "attribute "+attribute.Name+":", attribute.Value.Value, attribute.Value.Warnings())
		}
		if workflow := k.workflow(); workflow != nil {
			w.addSchedules(d, workflow.Schedules)
		}
	}

	for _, b := range a.activities {
		w.addShapes(b.Activity.At, "activity "+b.Activity.Name, &b.Activity.Input, &b.Activity.Output)
	}
	for _, b := range a.events {
		w.add(b.Event.At, "event "+b.Event.Name+":", b.Event.Shape.Value, b.Event.Shape.Warnings())
	}
	for _, x := range a.indexes {
		if d := x.View; d != nil {
			w.add(d.At, "view "+d.Name+": value", d.Value.Value, d.Value.Warnings())
		}
	}
	for _, f := range a.feeds {
		w.add(f.At, "feed "+f.Name+":", f.Value.Value, f.Value.Warnings())
	}
	return w
}

type warnings []string

func (w *warnings) add(at, name string, t any, fields []*loss.Error) {
	for _, f := range fields {
		if text := fmt.Sprintf("%s: %s %v%s: %s%s", at, name, t, f.Path, f.Reason, form.CopyAdvice); !slices.Contains(*w, text) {
			*w = append(*w, text)
		}
	}
}

func (w *warnings) addShapes(at, name string, input, output *shape.Shape) {
	w.add(at, name+": input", input.Value, input.Warnings())
	w.add(at, name+": output", output.Value, output.Warnings())
}

func (w *warnings) addState(k *Kind) {
	if k.loss == nil || k.PlainJSON {
		return
	}
	name := "kind " + k.Name + ": state"
	w.add(k.At, name, k.state, k.loss.Warnings(false))
	for _, f := range k.plan.Fields {
		field := k.state.Field(f.Index)
		element, _, _ := k.fieldOf.Element(field.Type)
		w.add(k.At, name, fmt.Sprintf("%v.%s[]", k.state, field.Name), loss.Of(element).Warnings(false))
	}
}

func (w *warnings) addSchedules(k *Kind, schedules []*RunSchedule) {
	for _, s := range schedules {
		if loss.Is(s.Err) {
			*w = append(*w, fmt.Sprintf("%s: workflow %s: schedule %q starts no run: %v", s.At, k.Name, s.ID, s.Err))
		}
	}
}
