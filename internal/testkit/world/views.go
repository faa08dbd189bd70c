package world

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file computes views from the states alone. It reads neither the sorted rows nor the hidden maps.

// viewNames returns the names of the views in all versions of the program, some of them twice.
func (c *Config) viewNames() (names []string) {
	for _, code := range append([]program.Program{c.Program}, c.Upgrades...) {
		for _, x := range code.Describe().Indexes {
			names = append(names, x.View)
		}
	}
	return names
}

// building reports whether a log group rebuilds a view, or deletes one.
func (w *World) building() bool {
	for g := range w.groups {
		for _, one := range g.engines {
			if slices.ContainsFunc(one.Engine.ViewStatus().Builds, func(b view.Build) bool { return b.Running }) {
				return true
			}
		}
	}
	return false
}

// compareLiveViews compares the views of all log groups, after their builds.
func (w *World) compareLiveViews() {
	for g := range w.groups {
		for _, one := range g.engines {
			w.compareViews(g.process.program, "has rebuilt its views", one)
		}
	}
}

// compareViews checks that each view of a partition has the rows of its states, unless it waits for a build.
// A view that the program has no more must be empty.
func (w *World) compareViews(code program.Program, how string, one partition.Recovered) {
	status, names := one.Engine.ViewStatus(), w.config.viewNames()
	for _, x := range status.Indexes {
		names = append(names, x.View)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !isBuilt(&status, name) {
			continue
		}
		got := w.storedRows(one.Engine, name)
		want := computedRows(code.Describe(), one.Engine, status.Indexes, name)
		w.result.ViewRows += len(want)
		if !slices.EqualFunc(got, want, func(a, b view.Found) bool { return a.Place == b.Place && bytes.Equal(a.Value, b.Value) }) {
			w.fail(ByViews, "view %s differs from the states: does its index depend on more than its arguments, or has it changed without a new version?\npartition %d %s, and %s",
				name, one.ID, how, difference(rowsText(got), rowsText(want)))
		}
	}
}

// isBuilt reports whether the builds of a view have ended, and are those of its indexes.
func isBuilt(s *view.Status, name string) bool {
	missing := 0
	for _, x := range s.Indexes {
		if x.View == name {
			missing++
		}
	}

	for _, b := range s.Builds {
		if b.View != name {
			continue
		}
		if b.Running || !slices.ContainsFunc(s.Indexes, func(x view.Index) bool { return x.View == name && x.Kind == b.Kind && x.Version == b.Version }) {
			return false
		}
		missing--
	}
	return missing == 0
}

func rowsText(list []view.Found) string {
	var b strings.Builder
	for _, r := range list {
		at, _ := view.ParsePlace(r.Place) // a damaged place differs from all others
		fmt.Fprintf(&b, "group %q, order %s, of %s %q: %s\n", at.Group, at.Order, at.Ref, at.Source, r.Value)
	}
	return b.String() + "the end"
}

// storedRows returns all rows that a partition has in a view.
func (w *World) storedRows(of *engine.Partition, name string) (list []view.Found) {
	for q, more := (view.Query{View: name, Span: view.All}), true; more; {
		page, err := of.ReadView(&q)
		if err != nil {
			w.fail(ByInvariant, "read view %s: %v", name, err)
		}
		list = append(list, page.Rows...)
		q.Span = q.After(page.Last, false)
		more = page.More
	}
	return list
}

// computedRows returns the sorted rows that the indexes of a view make of all instances of a partition, without failures.
func computedRows(code program.Description, of *engine.Partition, indexes []view.Index, name string) (list []view.Found) {
	var refs []msg.Ref
	of.Survey(func(h *engine.Held) { refs = append(refs, h.Ref) })
	for _, x := range indexes {
		isRun := slices.ContainsFunc(code.Kinds, func(k msg.Kind) bool { return k.Name == x.Kind && k.Form == msg.FormWorkflow })
		for _, ref := range refs {
			if x.View != name || ref.Kind != x.Kind || !strings.HasPrefix(ref.Key, x.Prefix) {
				continue
			}

			call := view.Call{Index: &x, Ref: ref}
			switch r := of.Look(ref); {
			case isRun && r.Workflow != nil && !r.Workflow.Tombstone:
				call.Run, call.Input = r.Workflow, inputOf(r.Workflow, r.State.Fields)
			case r.Found && r.State.Exists:
				call.State = *r.State
			default:
				continue
			}
			for _, c := range code.Index(&call).Changes {
				rows, _ := view.RowsOf(ref, c.Key, c.Value) // the engine reports damage
				list = append(list, rows...)
			}
		}
	}

	slices.SortFunc(list, func(a, b view.Found) int { return strings.Compare(a.Place, b.Place) })
	return slices.DeleteFunc(list, func(r view.Found) bool { return r.Place < view.All.From })
}

// inputOf returns the input of a run, which is in its header until its first turn, and then in its journal.
func inputOf(run *msg.Workflow, fields msg.Fields) msg.Payload {
	first := run.Begin
	if (len(first) == 0 || first[0].Kind != msg.DeliveryStart) && fields != nil {
		fields.Items(msg.JournalField, func(_ int, item []byte) bool {
			if entry, err := msg.DecodeEntry(item); err == nil {
				first = entry.Deliveries
			}
			return false
		})
	}
	if len(first) == 0 || first[0].Kind != msg.DeliveryStart {
		return msg.Payload{}
	}
	return first[0].Payload
}

// find answers the query of a check for all partitions. It computes the rows, and so never waits for a build.
func (v window) find(r *msg.Request) msg.Reply {
	q, err := view.DecodeQuery(r.Payload.Body)
	if err != nil {
		return msg.Reply{Err: msg.Invalid("%v", err)}
	}

	indexes, version := v.Describe().Indexes, ""
	for _, x := range indexes {
		if x.View == q.View {
			version += x.Version + ";"
		}
	}
	if version == "" {
		return msg.Reply{Err: msg.NotFound("there is no view %.100q", q.View)}
	}

	var page view.Page
	for p := range v.world.twins {
		page.Rows = append(page.Rows, computedRows(v.Describe(), v.engine(msg.Partition(p)), indexes, q.View)...)
	}
	page.Rows = slices.DeleteFunc(page.Rows, func(r view.Found) bool { return r.Place < q.From || r.Place >= q.Before })
	if q.Count {
		page = view.Page{Count: len(page.Rows)}
	} else {
		page = view.Merge(&q, []view.Page{page})
	}
	page.Version = version
	return msg.Reply{Found: true, Payload: page.Encode()}
}

// views tells a check the indexes, which have the types of its bounds.
func (v window) views() msg.Reply {
	body, _ := json.Marshal(view.Status{Indexes: v.Describe().Indexes}) // their schemas are JSON
	return msg.Reply{Found: true, Payload: msg.Payload{Body: body}}
}
