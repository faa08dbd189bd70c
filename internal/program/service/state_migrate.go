package service

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/entries"
	"github.com/holdfast-io/holdfast/internal/program/service/form"
	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

// This file reads a state that another version has stored, or whose entries do not fit the fields of its type.

// reading is the result of reading a stored state.
type reading struct {
	root      []byte   // as it was decoded or migrated
	partial   bool     // the root may have members that the type does not know
	converted bool     // the state was not decoded as it is stored
	migrated  bool     // Migrate has made the state
	gone      []string // stored fields whose entries the state replaces; an update deletes them
	leftovers []string // those of gone that nothing has read; see layout.isLeftover
	kept      []string // maps and lists whose entries stay although Migrate has not written them; see keepUnwritten
}

// replaces reports whether the state of a turn replaces the entries of a stored field.
func (t *Turn) replaces(field string) bool {
	return t.reading != nil && slices.Contains(t.reading.gone, field)
}

// conversion reads one stored state.
type conversion struct {
	*stateCodec
	reading
	stored  *msg.Snapshot
	version int // of the stored state
	was     layout
}

// rewrittenBytesMax is the size of the largest map or list that a migration writes again as a whole, so that each
// entry has the new version. Of a larger one it writes only the differences, which may still fit into a record.
const rewrittenBytesMax = 16 << 10

// convert is read for a state that cannot be decoded as it is.
func (c *stateCodec) convert(stored *msg.Snapshot, state any) (reading, error) {
	o, version := c.options, int(stored.StateVersion)
	switch {
	case version > o.Version:
		return reading{}, errors.New("newer code has written it: deploy that code again, since Migrate reads only older versions")
	case version < o.Version && !o.migrates():
		return reading{}, errors.New("older code has written it: set EntityOptions.Migrate")
	}
	x := conversion{stateCodec: c, stored: stored, version: version, was: c.layoutOf(stored)}
	x.root = c.withDeclaredNames(stored)
	x.converted = true
	x.migrated = version < o.Version && o.Migrate != nil
	err := x.run(state)
	return x.reading, err
}

func (x *conversion) run(state any) (err error) {
	if err := x.convertInline(); err != nil {
		return err
	}
	first := x.takeFirstEntries()
	for _, name := range entries.Names(x.stored.Fields) {
		if err := x.place(name); err != nil {
			return fmt.Errorf("field %s: %w", name, err)
		}
	}

	if !x.migrated {
		x.partial, err = x.decode(x.root, state)
	} else if err = x.options.Migrate(x.version, x.rootForMigrate(), state); err != nil {
		err = fmt.Errorf("migrate: %w", err)
	}
	if err == nil && x.isWhole() && !x.was.isKnown() {
		err = x.keepUnwritten(state)
	}
	if err != nil {
		return err
	}

	for n, f := range x.plan.Fields {
		pointer := x.pointerTo(state, n)
		field, _ := x.fieldOf(pointer)
		switch {
		case field.IsZero() && first[f.Name] != nil:
			if err := x.putFirstEntries(n, first[f.Name], pointer); err != nil {
				return fmt.Errorf("field %s: %w", f.Name, err)
			}
		case !field.IsZero() && x.keepsEqualEntries(f.Name):
			x.gone = slices.DeleteFunc(x.gone, func(name string) bool { return name == f.Name })
		}
	}
	return nil
}

// pointerTo returns a pointer to a map or list of a state, by its position in the plan.
func (k *Kind) pointerTo(state any, n int) any {
	return reflect.ValueOf(state).Elem().Field(k.plan.Fields[n].Index).Addr().Interface()
}

// migratesWhole reports whether Migrate gets all entries of a stored state, and returns all that remain.
func (c *stateCodec) migratesWhole(stored *msg.Snapshot) bool {
	return int(stored.StateVersion) < c.options.Version && c.options.MigrateEntry == nil
}

func (x *conversion) isWhole() bool { return x.migratesWhole(x.stored) }

// keepsEqualEntries reports whether the stored entries of a field that Migrate returns unchanged are not written again.
func (x *conversion) keepsEqualEntries(name string) bool {
	return x.isWhole() && slices.Contains(x.gone, name) && !slices.Contains(x.leftovers, name) &&
		x.holderOf(name) == storedHolder(x.stored.Fields, name) && len(members.Value(x.root, name)) > rewrittenBytesMax
}

// takeFirstEntries returns the entries that OnCreate has left in the root. The first update would have stored them on
// their own. Without a layout, they look like a Go map or slice, which Migrate must get: then they stay in the root too.
func (x *conversion) takeFirstEntries() map[string][]byte {
	first := map[string][]byte{}
	if !x.migrated || x.options.MigrateEntry == nil { // without Migrate, see convertInline
		return first
	}
	for n, f := range x.plan.Fields {
		if !isInline(x.root, f.Name) || !x.mayHaveFirstEntries(x.held[n]) {
			continue
		}
		first[f.Name] = members.Value(x.root, f.Name)
		if x.was.isKnown() {
			x.root = withMember(x.root, f.Name, []byte("null"))
		}
	}
	return first
}

// mayHaveFirstEntries reports whether the value that the root has for a map or list may be from OnCreate.
func (x *conversion) mayHaveFirstEntries(f heldField) bool {
	if x.was.isKnown() {
		return x.was.has(f.holder, f.name) && (x.stored.Fields == nil || x.stored.Fields.Len(f.name) == 0)
	}
	wasUpdated := len(entries.Names(x.stored.Fields)) > 0
	isArray := bytes.HasPrefix(members.Value(x.root, f.name), []byte("["))
	isObject := bytes.HasPrefix(members.Value(x.root, f.name), []byte("{"))
	fitsHolder := (isArray && f.holder == listHolder) || (isObject && f.holder == mapHolder)
	return x.options.Create != nil && !wasUpdated && fitsHolder
}

// putFirstEntries converts entries from OnCreate with MigrateEntry, and puts them into a map or list of the plan.
func (x *conversion) putFirstEntries(n int, first []byte, pointer any) error {
	converted, err := x.sites[n].Convert(first, x.held[n].holder == listHolder, x.version)
	if err != nil {
		return err
	}
	return json.Unmarshal(converted, pointer)
}

func withMember(object []byte, name string, value []byte) []byte {
	return members.With(object, []string{name}, func(string) []byte { return value })
}

// withMembers returns an object with other values of some members, which come last and in the order of their names.
func withMembers(object []byte, values map[string][]byte) []byte {
	if len(values) == 0 {
		return object
	}
	return members.With(object, slices.Sorted(maps.Keys(values)), func(name string) []byte { return values[name] })
}

// place decides whether the entries of a stored field stay where they are, move into the root, or are leftovers.
func (x *conversion) place(name string) error {
	holder := x.holderOf(name)
	switch {
	case holder == noHolder && !x.isWhole():
		return nil // an unknown field is kept
	case x.was.isLeftover(x.stored, name):
		x.gone = append(x.gone, name)
		x.leftovers = append(x.leftovers, name)
		return nil
	case holder == storedHolder(x.stored.Fields, name) && !x.isWhole():
		return nil
	case holder != plainHolder && !x.migrated:
		return nil // see sourceOf
	}

	// The entries move into the root, for Migrate or for a plain Go map or slice.
	site := x.siteOf(name)
	if x.migrated {
		if err := x.checkConverted(name); err != nil {
			return err
		}
		site.Migrate = nil
	} else if x.was.isLazy() && site.Migrate == nil {
		site.Migrate = x.refuseEntry
	}

	value, err := site.JSON(x.stored.Fields)
	if err != nil {
		return err
	}
	x.root = withMember(x.root, name, value)
	if declared := x.declaredName(name); declared != name && isInline(x.root, declared) {
		// The root has the field in two spellings, and a decoder takes the last.
		x.root = withLastWord(x.root, declared)
	}
	x.gone = append(x.gone, name)
	return nil
}

// checkConverted returns an error if Migrate would take an entry of an older version for one of the state's version.
func (x *conversion) checkConverted(name string) error {
	if x.version == 0 || (x.was.isKnown() && !x.was.isLazy()) || isDropped(x.Drops, name) {
		return nil
	}
	for _, older := range entries.OlderThan(x.stored.Fields, name, x.version) {
		if x.was.isLazy() || x.dependsOnVersion(x.stored, name, older) {
			return unconvertedError(older.Version, x.version)
		}
	}
	return nil
}

// refuseEntry is entries.Site.Migrate for code that has given up the MigrateEntry of its version.
func (c *stateCodec) refuseEntry(version int, _ string, _ []byte) ([]byte, error) {
	return nil, unconvertedError(version, c.options.Version)
}

func unconvertedError(entry, state int) error {
	return fmt.Errorf("an entry of version %d was never converted to version %d: "+
		"keep the field and its MigrateEntry until updates have written all entries again", entry, state)
}

// hasLostMigrateEntry reports whether an earlier program of the same version had a MigrateEntry, and this one has none.
func (c *stateCodec) hasLostMigrateEntry(stored *msg.Snapshot) bool {
	o := c.options
	return o.Version > 0 && o.MigrateEntry == nil && int(stored.StateVersion) == o.Version && stored.FieldLog().EverHad(c.layout, lazyPath)
}

// sitesFor returns the sites of the maps and lists of a stored state.
func (c *stateCodec) sitesFor(stored *msg.Snapshot) []entries.Site {
	if !c.hasLostMigrateEntry(stored) {
		return c.sites
	}
	sites := slices.Clone(c.sites)
	for n := range sites {
		sites[n].Migrate = c.refuseEntry
	}
	return sites
}

var errOtherSort = errors.New("it has changed between Map and List: convert it with Migrate")

// sourceOf returns the stored entries of a map or list of the plan, or nil.
func (c *stateCodec) sourceOf(t *Turn, n int) msg.Fields {
	stored, f := t.turn.State.Fields, c.held[n]
	switch {
	case stored == nil || t.replaces(f.name):
		return nil
	case stored.Len(f.name) > 0 && storedHolder(stored, f.name) != f.holder:
		return entries.Unusable(func() { (*fieldTurn)(t).Undecodable(f.name, "stored as a "+sortName(stored, f.name), errOtherSort) })
	}
	return stored
}

func sortName(stored msg.Fields, name string) string {
	return strings.TrimSpace(string(storedHolder(stored, name)))
}

// Entries in the root. The next two functions convert them for a kind that has MigrateEntry and no Migrate. The result is the same
// as if an update had stored them on their own first.

// convertInline converts the value of each field that is a Map or List, or has been one since the state was stored.
func (x *conversion) convertInline() error {
	if x.migrated || x.version == x.options.Version || x.Codec != nil {
		return nil
	}
	for _, f := range x.held {
		if !isInline(x.root, f.name) {
			continue
		}
		sort := f.holder
		if sort == plainHolder {
			sort = x.formerHolder(f.name)
		}
		if sort == noHolder {
			continue
		}
		site := x.siteOf(f.name)
		value, err := site.Convert(members.Value(x.root, f.name), sort == listHolder, x.version)
		if err != nil {
			return fmt.Errorf("field %s: %w", f.name, err)
		}
		x.root = withMember(x.root, f.name, value)
	}
	return nil
}

// formerHolder returns the sort of Map or List that a plain field has been since the state was stored, or noHolder.
// In the version of the state itself, only OnCreate leaves the entries of one in the root.
func (x *conversion) formerHolder(name string) holder {
	first := x.version + 1
	if x.options.Create != nil && !x.was.has(plainHolder, name) {
		first = x.version
	}
	for version := first; version < x.options.Version && version < first+versionsMax; version++ {
		l := x.recordedLayout(x.stored.FieldLog(), version)
		for _, sort := range []holder{mapHolder, listHolder} {
			if l.has(sort, name) {
				return sort
			}
		}
	}
	return noHolder
}

// versionsMax bounds the versions that formerHolder looks at. A version may be as large as a date.
const versionsMax = 1000

// unshare replaces a state from Initial or Migrate with a decoded copy. They may return maps, slices and pointers of
// their package, through which a handler would change other entities, even in a turn that is undone.
func (c *stateCodec) unshare(state any) {
	v := reflect.ValueOf(state).Elem()
	if !form.MayShare(v) {
		return
	}
	root := reflect.New(c.state).Elem()
	root.Set(v)
	for _, f := range c.plan.Fields { // a Map or List may be large, and its turn copies it anyway
		root.Field(f.Index).SetZero()
	}
	decoded := reflect.New(c.state).Elem()
	if !c.recode(root.Addr().Interface(), decoded.Addr().Interface()) {
		return // the handler may mend the state; otherwise its update fails with the reason
	}
	form.Restore(decoded, root)
	for _, f := range c.plan.Fields {
		decoded.Field(f.Index).Set(v.Field(f.Index))
	}
	v.Set(decoded)
}

// recode decodes the encoding of one state into another, and reports whether it could.
func (c *stateCodec) recode(from, to any) (ok bool) {
	defer func() { _ = recover() }() // in a marshaler that expects no such state
	root, err := c.encode(from)
	if err == nil {
		_, err = c.decode(root.Body, to)
	}
	return err == nil
}

// replaces reports whether the state takes the place of the stored entries of a field.
func (r *reading) replaces(name string) bool {
	return slices.Contains(r.gone, name) && !slices.Contains(r.leftovers, name)
}

// hasMoved reports whether Migrate has made an entry of another map or list for each stored entry of a field. The
// state is its result for the root. It reports false if Migrate cannot read the root without the entries.
func (c *stateCodec) hasMoved(stored *msg.Snapshot, root []byte, name string, state any) (moved bool) {
	with, count := c.entryCount(state), stored.Fields.Len(name)
	if with < count {
		return false
	}
	defer func() {
		if recover() != nil {
			moved = false
		}
	}()
	without := c.newState()
	err := c.options.Migrate(int(stored.StateVersion), withMember(root, name, []byte("null")), without)
	return err == nil && with-c.entryCount(without) >= count
}

// entryCount returns the number of entries in the maps and lists of a state that no turn has bound.
func (c *stateCodec) entryCount(state any) (count int) {
	for n := range c.plan.Fields {
		count += c.lengthOf(state, n)
	}
	return count
}

// lengthOf is entryCount for one map or list of the plan.
func (c *stateCodec) lengthOf(state any, n int) (count int) {
	field, _ := c.fieldOf(c.pointerTo(state, n))
	field.Each(func([]byte) bool {
		count++
		return true
	})
	return count
}
