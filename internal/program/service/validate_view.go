package service

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// checkIndexes finds views and indexes that are invalid or duplicate.
func (v *validation) checkIndexes() {
	kinds, views, indexes := v.app.kinds(), map[string]*View{}, map[[2]any]*Index{}
	for _, x := range v.app.indexes {
		d := x.View
		if d == nil {
			v.mistake(x.At, "an index of an undeclared view: its View is a zero value; declare it with NewView")
			continue
		}

		if other := views[d.Name]; other == nil {
			views[d.Name] = d
			v.checkView(d)
		} else if other != d {
			v.mistake(d.At, "view %s is declared twice, first at %s; import that declaration, or choose another name", d.Name, other.At)
		}

		switch first := indexes[[2]any{d, x.Kind}]; {
		case x.Kind == nil:
			v.mistake(x.At, "view %s: the kind of an index is a zero value; declare it before the app", d.Name)
		case first != nil:
			v.mistake(x.At, "view %s has two indexes of kind %s, first at %s; add all rows in one, or use two views", d.Name, x.Kind.Name, first.At)
		case !slices.ContainsFunc(kinds, func(k *boundKind) bool { return k.declaration == x.Kind }):
			v.mistake(x.At, "view %s: the app does not serve kind %s; add the index to the app that has its handlers", d.Name, x.Kind.Name)
		case x.Version < 1:
			v.mistake(x.At, "view %s: the index of kind %s has version %d; begin with 1", d.Name, x.Kind.Name, x.Version)
		case x.Unset:
			v.mistake(x.At, "view %s: a function of the index of kind %s is nil", d.Name, x.Kind.Name)
		case x.Map != nil && x.field() < 0:
			v.mistake(x.At, "view %s: the Map of IndexEntries is no field of %v; return a pointer to one, as in: return &s.Members", d.Name, x.Kind.state)
		}

		if indexes[[2]any{d, x.Kind}] == nil {
			indexes[[2]any{d, x.Kind}] = x
		}
	}
}

func (v *validation) checkView(d *View) {
	if err := msg.ValidName(d.Name); err != nil {
		v.mistake(d.At, "view %q: %s", d.Name, messageOf(err))
	}
	if d.Codec != nil || d.Creates || d.StartsRun || len(d.Aliases)+len(d.Drops)+len(d.Varies) > 0 {
		v.mistake(d.At, "view %s: Doc is the only option of a view, apart from the codec PlainJSON", d.Name)
	}
	for _, problem := range d.Value.Problems() {
		v.mistake(d.At, "view %s: value %s", d.Name, problem)
	}
}

func (v *validation) checkAttributes(k *Kind) {
	first := map[string]*Attribute{}
	for _, a := range k.declaredAttributes() {
		name := "attribute " + a.Name + " of workflow " + k.Name
		if err := msg.ValidName(a.Name); err != nil {
			v.mistake(a.At, "attribute %q of workflow %s: %s", a.Name, k.Name, messageOf(err))
		}
		if other := first[a.Name]; other != nil {
			v.mistake(a.At, "%s is declared twice, first at %s; import that declaration, or choose another name", name, other.At)
			continue
		}
		first[a.Name] = a
		if a.Value.Void {
			v.mistake(a.At, "%s has the type Void; use a type with values", name)
		}
		if a.Derived && a.Derive == nil {
			v.mistake(a.At, "%s has no function; pass one that returns its value for an input", name)
		}
		for _, problem := range a.Value.Problems() {
			v.mistake(a.At, "%s: %s", name, problem)
		}
	}
}
