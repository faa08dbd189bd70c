// Package views keeps the settings of a partition's views: the declared indexes, the progress of their builds,
// and the feeds (docs/design/views.md#rows-belong-to-their-instances). Package viewrows has the sorted rows.
//
// Invariants:
//
//  1. Only Apply changes a setting of a running partition. Other methods return settings, which the engine commits.
//  2. A view of the code hides a declared one with its name.
//  3. After the settings of NeededBuilds are applied, each index has a build of its version. So each source has its
//     rows, or a running build has not passed it.
//  4. While a build of a view runs, only queries that accept stale rows are answered.
//  5. A request for a repair changes nothing when it is repeated. The code that has asked for it does all its slices.
//
// The package knows no instance, and calls no index.
package views

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/sorted"
	"github.com/holdfast-io/holdfast/internal/engine/viewrows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Config has the settings of a table, which never change.
type Config struct {
	Partition  msg.Partition
	Partitions int
	Indexes    []view.Index // of the code
	Kinds      []msg.Kind   // those for which the program can compute rows
	Code       string       // the version of the code
}

// Table has the views of one partition.
type Table struct {
	config Config

	// Durable: the settings in msg.Record.Views.
	builds   sorted.Map[view.Build] // by the name of the setting
	declared sorted.Map[view.Index]
	rows     *viewrows.Table // with the feeds; nil: the partition has no rows

	// Volatile.
	all       []*view.Index // those of the code, and the declared ones
	ofKind    map[string][]*view.Index
	lastIndex msg.Index             // after the last slice
	samples   []view.Build          // finished builds whose first instances are still to be compared with the code
	differs   map[string]Difference // by the name of the build
	paces     map[string]pace       // likewise
	lastTook  time.Duration         // by the index of the last slice
}

// New returns an empty table. It has no views before UseRows.
func New(c Config) Table { return Table{config: c} }

// UseRows gives the table its sorted rows.
func (t *Table) UseRows(rows *viewrows.Table) {
	t.rows = rows
	t.listIndexes()
}

// Rows returns the sorted rows, or nil before UseRows.
func (t *Table) Rows() *viewrows.Table { return t.rows }

// OfKind returns the indexes of a kind.
func (t *Table) OfKind(kind string) []*view.Index { return t.ofKind[kind] }

// Declared returns the declared indexes, not a copy, for a partition that never runs.
func (t *Table) Declared() *sorted.Map[view.Index] { return &t.declared }

// DeclaredSettings returns the settings that declare those indexes.
func (t *Table) DeclaredSettings() (list []msg.Header) {
	for _, x := range t.declared.Values() {
		list = append(list, setting(settingDeclared+x.View, &x))
	}
	return list
}

// The beginnings of the names of settings. They are stored.
const (
	settingBuild    = "build/"
	settingDeclared = "declared/"
	settingFeed     = "feed/"
)

func buildName(of, kind string) string { return settingBuild + of + "/" + kind }

// setting returns a setting, or its deletion if the value is nil.
func setting[T any](name string, value *T) msg.Header {
	if value == nil {
		return msg.Header{Name: name}
	}
	b, err := json.Marshal(value)
	invariant.Check(err == nil, "setting %s: %v", name, err)
	return msg.Header{Name: name, Value: string(b)}
}

// Apply applies a setting. IsNew is false if the head has it.
func (t *Table) Apply(s msg.Header, isNew bool) (err error) {
	switch {
	case strings.HasPrefix(s.Name, settingBuild):
		err = setDecoded(&t.builds, s)
	case strings.HasPrefix(s.Name, settingDeclared):
		err = setDecoded(&t.declared, s)
		t.listIndexes()
	case t.rows == nil:
	case s.Value == "":
		t.rows.SetFeed(strings.TrimPrefix(s.Name, settingFeed), nil, isNew)
	default:
		f := new(view.Feed)
		err = json.Unmarshal([]byte(s.Value), f)
		t.rows.SetFeed(f.Name, f, isNew)
	}
	if err != nil {
		return fmt.Errorf("setting %s: %w", s.Name, err)
	}
	return nil
}

func setDecoded[T any](table *sorted.Map[T], s msg.Header) error {
	if s.Value == "" {
		table.Delete(s.Name)
		return nil
	}
	var value T
	err := json.Unmarshal([]byte(s.Value), &value)
	table.Set(s.Name, value)
	return err
}

// listIndexes lists the indexes. A view of the code hides a declared one.
func (t *Table) listIndexes() {
	t.all, t.ofKind = nil, map[string][]*view.Index{}
	for n := range t.config.Indexes {
		t.all = append(t.all, &t.config.Indexes[n])
	}
	for _, declared := range t.declared.Values() {
		if !t.isViewOfCode(declared.View) {
			t.all = append(t.all, &declared)
		}
	}
	for _, index := range t.all {
		t.ofKind[index.Kind] = append(t.ofKind[index.Kind], index)
	}
}

func (t *Table) isViewOfCode(name string) bool {
	return slices.ContainsFunc(t.config.Indexes, func(x view.Index) bool { return x.View == name })
}

func (t *Table) serves(kind string) bool {
	return slices.ContainsFunc(t.config.Kinds, func(k msg.Kind) bool { return k.Name == kind })
}
