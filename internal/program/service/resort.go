package service

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/program/service/members"
)

// This file converts entries that are stored in the root, for a kind that has MigrateEntry and no Migrate. The result
// is the same as if an update had stored them on their own first.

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
