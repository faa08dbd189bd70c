package views

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/declared"
)

// This file sets and deletes declared views (docs/design/cloudstate.md#declared-views). After an error, a repeat brings all
// partitions in step.

// Set declares a view or replaces its rule, and returns it. Its rows are built unless the declaration is the same.
func (v *Views) Set(ctx context.Context, name string, rule declared.Rule) (*View, *msg.Error) {
	if err := rule.Check(name); err != nil {
		return nil, err
	}
	all, err := v.Control(ctx, view.Control{})
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(Summarize(all), func(w View) bool { return w.Name == name || len(w.Indexes) == 0 || w.Indexes[0].Declaration == nil })
	if len(others) >= declared.ViewsMax {
		return nil, msg.Errorf(msg.CodeConflict, "the server has %d declared views, which is the limit: delete one", len(others))
	}
	d, err := declared.Declare(ctx, v.do, rule)
	if err != nil {
		return nil, err
	}
	return v.show(ctx, view.Control{Action: view.ActionDeclare, View: name, Index: d.Index(name)})
}

// Delete deletes a declared view. Its rows go in the background. It refuses a view that a sink reads.
func (v *Views) Delete(ctx context.Context, name string) *msg.Error {
	w, err := v.Show(ctx, name)
	switch {
	case err != nil:
		return err
	case len(w.Feeds) > 0 && len(w.Indexes) > 0 && w.Indexes[0].Declaration != nil:
		return msg.Errorf(msg.CodeConflict, "sinks read view %s: delete them first; its feeds are %s", name, strings.Join(w.Feeds, ", "))
	}
	_, err = v.Control(ctx, view.Control{Action: view.ActionDelete, View: name})
	return err
}

// ruleIn returns a declaration, which may be nil, without its descriptors.
func ruleIn(declaration json.RawMessage) json.RawMessage {
	var rule declared.Rule
	if json.Unmarshal(declaration, &rule) != nil {
		return declaration
	}
	text, _ := json.Marshal(rule) // it is decoded JSON
	return text
}
