package service

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

// This file is for the states that release 0.4.0 and earlier have stored, which have no layouts. Only such old data needs it, so a
// newcomer can skip it.

// The one guess about such data. An entry that is older than its state was either returned unchanged by Migrate, or has missed its
// conversion. In the first case, Migrate returns the same entry for each of the two versions.

// dependsOnVersion reports whether some entries give other results as entries of their own version than as those of
// their state's version. It reports false if that cannot be decided.
func (c *stateCodec) dependsOnVersion(stored *msg.Snapshot, name string, older entries.Sample) bool {
	version := int(stored.StateVersion)
	with := withMember(stored.Root.Body, name, older.JSON)
	own := c.resultsOf(older.Version, with, name)
	told := c.resultsOf(version, with, name)
	again := c.resultsOf(version, with, name)               // results that change are times or random numbers
	without := c.resultsOf(version, stored.Root.Body, name) // these results come from the root
	if own == nil || without == nil {
		return false
	}
	for result := range told {
		if again[result] && !without[result] && !own[result] {
			return true
		}
	}
	return false
}

// trialResult is an entry or item in a state. An item has no key.
type trialResult struct{ field, key, value string }

// resultsOf reads a root as one of a version. It returns the entries of the state's maps and lists, and those of the
// named field. It returns nil if the root cannot be read.
func (c *stateCodec) resultsOf(version int, root []byte, name string) (results map[trialResult]bool) {
	defer func() {
		if recover() != nil { // the root is not of this version
			results = nil
		}
	}()

	state := c.newState()
	var err error
	if version == c.options.Version {
		_, err = c.decode(root, state)
	} else {
		err = c.options.Migrate(version, root, state)
	}
	if err != nil {
		return nil
	}

	whole, err := json.Marshal(c.view(state))
	if err != nil {
		return nil
	}

	results = map[trialResult]bool{}
	for n, f := range c.plan.Fields {
		element, _, _ := c.fieldOf.Element(c.state.Field(f.Index).Type)
		addResults(results, c.held[n].name, members.Value(whole, f.Name), element)
	}
	if c.holderOf(name) == plainHolder {
		addResults(results, name, members.Value(whole, name), reflect.TypeFor[json.RawMessage]())
	}
	return results
}

// addResults adds the entries of an object, or the items of an array, as their type writes them.
func addResults(results map[trialResult]bool, field string, collection []byte, element reflect.Type) {
	add := func(key string, text []byte) {
		pointer := reflect.New(element).Interface()
		if gojson.Unmarshal(text, pointer) != nil {
			return
		}
		if written, err := json.Marshal(pointer); err == nil {
			results[trialResult{field, key, string(written)}] = true
		}
	}
	var object map[string]json.RawMessage
	var array []json.RawMessage
	switch {
	case json.Unmarshal(collection, &object) == nil:
		for key, text := range object {
			add(key, text)
		}
	case json.Unmarshal(collection, &array) == nil:
		for _, text := range array {
			add("", text)
		}
	}
}

// Unwritten entries. Release 0.4.0 and earlier kept the entries of a map or list that Migrate did not write, and a program may rely on
// that. So a state of a version that only those releases have served still keeps them (docs/design/changing-types.md#migrations).

// keepUnwritten copies the entries of the maps and lists that Migrate has neither written nor moved.
func (x *conversion) keepUnwritten(state any) error {
	for n, f := range x.plan.Fields {
		field, _ := x.fieldOf(x.pointerTo(state, n))
		if !field.IsZero() || !x.replaces(f.Name) || isDropped(x.Drops, f.Name) {
			continue
		}
		if x.held[n].holder == storedHolder(x.stored.Fields, f.Name) && !x.hasMoved(x.stored, x.root, f.Name, state) {
			x.kept = append(x.kept, f.Name)
		}
	}
	for n, f := range x.plan.Fields {
		if !slices.Contains(x.kept, f.Name) {
			continue
		}
		if err := json.Unmarshal(members.Value(x.root, f.Name), x.pointerTo(state, n)); err != nil {
			return fmt.Errorf("field %s, which Migrate has left out: %w", f.Name, err)
		}
	}
	return nil
}

// reportDamage warns of the traces that migrations by release 0.4.0 and earlier have left in a state.
func (c *Checker) reportDamage(of msg.Ref, codec *stateCodec, stored *msg.Snapshot, r *reading) {
	for _, name := range r.leftovers {
		c.report(of, Flaw{Field: name, Doubt: true, Problem: fmt.Sprintf("an earlier migration has left old entries of field %s behind, "+
			"and a second one may have put them in place of newer data; compare the field with your records", name)})
	}
	if codec.options.Migrate == nil || codec.options.MigrateEntry != nil {
		return
	}
	for _, name := range entries.Names(stored.Fields) {
		if slices.Contains(r.leftovers, name) || isDropped(codec.Drops, name) || stored.StateVersion == 0 {
			continue
		}
		for _, older := range entries.OlderThan(stored.Fields, name, int(stored.StateVersion)) {
			if codec.dependsOnVersion(stored, name, older) {
				c.report(of, Flaw{Field: name, Doubt: true, Problem: fmt.Sprintf("field %s has entries of version %d that Migrate would change or remove; "+
					"an earlier migration may have missed them, so compare the field with your records", name, older.Version)})
			}
		}
	}
}
