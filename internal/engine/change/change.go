// Package change makes and checks the changes that a turn records: a new root, whole or as
// patches, and the entries of maps and lists.
//
// Invariants:
//
//  1. Applying the changes that Root appends to the old root gives the new root.
//  2. Check accepts only changes that can be folded one after another.
//  3. Growth is the difference between the sizes of the fields after and before the changes.
package change

import (
	"bytes"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/fifo"
	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// patchOverhead is the size of a patch without the bytes that it inserts: base, offset and
// length need about 16 bytes.
const patchOverhead = 16

// PatchesMax bounds the patches of one turn. Applying each of them copies the root.
const PatchesMax = 4

// Before describes the root of an entity before a turn.
type Before struct {
	Exists  bool
	Old     *msg.Payload
	Version uint32    // of the type of the state
	Index   msg.Index // of the change that made the root
}

// Same reports whether the root after a turn equals the root before it.
func (b *Before) Same(root *msg.Payload, version uint32) bool {
	return b.Exists && b.Version == version && b.Old.ContentType == root.ContentType && bytes.Equal(b.Old.Body, root.Body)
}

// Root appends the changes that make root the new root: patches of the regions that differ if they have under half
// of its bytes, and the whole root otherwise. A record with more than one patch needs Chain.
func (b *Before) Root(to *[]msg.Change, root *msg.Payload, version uint32, patchesMax int) {
	if len(root.Body)/2 > patchOverhead && b.Exists && b.Old.ContentType == root.ContentType && b.patch(to, root.Body, version, patchesMax) {
		return
	}
	c := fifo.Extend(to)
	*c = msg.Change{}
	c.Kind, c.Value, c.ContentType, c.StateVersion = msg.ChangeRoot, root.Body, root.ContentType, version
}

// patch appends patches if they are small enough. The last region comes first, so that no patch moves a later one.
func (b *Before) patch(to *[]msg.Change, body []byte, version uint32, patchesMax int) (ok bool) {
	var room [PatchesMax]region
	regions, size := differences(room[:patchesMax], b.Old.Body, body), 0
	for _, r := range regions {
		size += len(r.insert) + patchOverhead
	}
	if size >= len(body)/2 {
		return false
	}
	for _, r := range slices.Backward(regions) {
		*to = append(*to, msg.Change{Kind: msg.ChangePatch, Value: r.insert, StateVersion: version, Base: b.Index, Offset: r.offset, Remove: r.remove})
	}
	return true
}

// Chain gives each patch that follows another one its base, which is the record itself. The record has its index.
func Chain(r *msg.Record) {
	for n := 1; n < len(r.Changes); n++ {
		if r.Changes[n].Kind == msg.ChangePatch && r.Changes[n-1].Kind == msg.ChangePatch {
			r.Changes[n].Base = r.Index
		}
	}
}

// form is the form of a field after some of the changes.
type form struct {
	name string
	list bool
	used bool // false: the field is empty, and may become a map or a list
}

// Check returns an error if the changes use a map as a list, or a list as a map, or if one
// of them does not belong to a map or list. The function find returns a field of the
// entity, or nil.
func Check(ref msg.Ref, find func(name string) *field.Field, changes []msg.Change) *msg.Error {
	var buffer [8]form
	forms := buffer[:0]
	for n := range changes {
		c := &changes[n]
		if c.Kind < msg.ChangePut || c.Kind > msg.ChangeAppend {
			return msg.Errorf(msg.CodeFailed, "a turn of %s made a change of kind %d: want a change of a map or list", ref, c.Kind)
		}
		at := slices.IndexFunc(forms, func(f form) bool { return f.name == c.Field })
		if at < 0 {
			at = len(forms)
			known := find(c.Field)
			forms = append(forms, form{name: c.Field, used: known != nil, list: known != nil && known.List})
		}
		f, list := &forms[at], c.Kind == msg.ChangeAppend
		switch {
		case c.Kind == msg.ChangeClear:
			f.used = false
		case f.used && f.list != list:
			return msg.Errorf(msg.CodeFailed, "field %s of %s is a %s, not a %s: clear it, or use another name",
				c.Field, ref, formName(f.list), formName(list))
		default:
			f.used, f.list = true, list
		}
	}
	return nil
}

func formName(list bool) string {
	if list {
		return "list"
	}
	return "map"
}
