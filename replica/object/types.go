package object

// This file keeps a changed type from reading stored fields at the wrong places.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

// versionsMax bounds the history. Only a deployment that changes a type adds to it, and data rarely outlives a few.
const versionsMax = 256

// types is one version of the three types of an object.
type types struct{ Value, Command, Result codec.Layout }

// typeHistory has the versions with which a node has run, and those of the snapshots that it was sent.
// The latest alone would not do: a snapshot can be several versions old, and have fields that were dropped since.
type typeHistory struct {
	store    *replica.Store[types]
	versions []types // the oldest first; after an admission, the last is the present one
	present  types
	admitted bool // since the start
}

func openTypes[V, C, R any](c *replica.Context) (*typeHistory, error) {
	value, valueErr := codec.LayoutOf[V]()
	command, commandErr := codec.LayoutOf[C]()
	result, resultErr := codec.LayoutOf[R]()

	h := &typeHistory{present: types{value, command, result}}
	h.store = replica.NewStore(c, func(version types) { h.versions = append(h.versions, version) })
	return h, errors.Join(valueErr, commandErr, resultErr)
}

// admitStart judges the present types at a start, unless a snapshot has done that. A node without data
// has nothing to misread, and its earlier types may be those that the leader's snapshot has refused.
func (h *typeHistory) admitStart(hasData bool) error {
	switch {
	case h.admitted:
		return nil
	case hasData:
		return h.admitAll()
	default:
		return h.admit(nil, 0)
	}
}

// admitAll judges the present types for data of an unknown version.
func (h *typeHistory) admitAll() error { return h.admit(h.versions, 0) }

// admitSnapshot judges the present types for a snapshot, which replaces all earlier values and results.
func (h *typeHistory) admitSnapshot(written types) error {
	for i, version := range slices.Backward(h.versions) {
		if version == written {
			return h.admit(h.versions, i)
		}
	}
	return h.admit(append(slices.Clip(h.versions), written), len(h.versions))
}

// admit makes some versions and the present one the history, unless it would misread them. Values and
// results count from the version at the index first. Commands count from the oldest, because entries after
// a snapshot may be older than the program that took it.
func (h *typeHistory) admit(versions []types, first int) error {
	var values, commands, results []codec.Layout
	for _, version := range versions {
		values = append(values, version.Value)
		commands = append(commands, version.Command)
		results = append(results, version.Result)
	}
	if err := errors.Join(
		h.present.Value.Follows("value", values[first:]...),
		h.present.Command.Follows("command", commands...),
		h.present.Result.Follows("result", results[first:]...),
	); err != nil {
		return fmt.Errorf("the program's types do not fit the stored data: %w", err)
	}

	h.admitted = true
	if len(versions) == 0 || versions[len(versions)-1] != h.present {
		versions = append(versions, h.present)
	}
	if !slices.Equal(versions, h.versions) {
		h.versions = versions[max(len(versions)-versionsMax, 0):]
		h.store.Replace(h.versions...)
	}
	return nil
}
