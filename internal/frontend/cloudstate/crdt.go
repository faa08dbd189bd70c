package cloudstate

import (
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/replicated"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// A CRDT entity has a snapshot and the deltas after it, which are encoded values of replicated.Delta.
// Its version is the number of deltas so far. It accepts a delta on any version.

// writeCRDT makes the changes of a commit. Its snapshot is the value at its base.
func (t *turn) writeCRDT(c *Commit) {
	switch {
	case t.root.Deleted:
		return
	case c.Delete:
		t.root.Deleted, t.root.Snapshot = true, uint64(t.root.Version)
		t.change(msg.ChangeClear, fieldSnapshot, "", nil)
		t.change(msg.ChangeClear, fieldDeltas, "", nil)
		return
	case c.Snapshot != nil && t.root.Snapshot < uint64(c.Base) && c.Base <= t.root.Version:
		t.setSnapshot(c.Snapshot)
		for ; t.root.Snapshot < uint64(c.Base); t.root.Snapshot++ {
			t.change(msg.ChangeRemove, fieldDeltas, placeKey(t.root.Snapshot+1), nil)
		}
	}
	for n := range c.Events {
		t.root.Version++
		t.change(msg.ChangePut, fieldDeltas, placeKey(uint64(t.root.Version)), &c.Events[n])
	}
}

// deltasAfter returns a page of a CRDT entity. It has the snapshot if that has replaced some of the deltas.
func (s *stored) deltasAfter(after uint64) (p Page, err error) {
	p = Page{Version: s.root.Version, Sequence: uint64(s.root.Version), After: after, Deleted: s.root.Deleted}
	err = s.fill(&p, after < s.root.Snapshot, func(sequence uint64) (a Any, err error) {
		err = s.entry(fieldDeltas, placeKey(sequence), &a)
		return a, err
	})
	return p, err
}

// ApplyTo applies a page of a CRDT entity to a value, and returns the version of the result.
func (p *Page) ApplyTo(v *replicated.Value) (version uint64, err error) {
	if p.Snapshot != nil {
		*v = replicated.Value{}
		err = v.ApplyEncoded(p.Snapshot.Value)
	}
	for n := 0; n < len(p.Events) && err == nil; n++ {
		err = v.ApplyEncoded(p.Events[n].Value)
	}
	return p.After + uint64(len(p.Events)), err
}

// crdtView is a CRDT as operators see it.
type crdtView struct {
	Key     *anyView    `json:"key,omitempty"`
	Type    string      `json:"type,omitempty"`
	Value   any         `json:"value,omitempty"`
	Entries []*crdtView `json:"entries,omitempty"`
}

func (s *stored) showCRDT() (*crdtView, error) {
	var v replicated.Value
	for version := uint64(0); version < uint64(s.root.Version); {
		p, err := s.deltasAfter(version)
		if err == nil {
			version, err = p.ApplyTo(&v)
		}
		if err != nil {
			return nil, err
		}
	}
	return viewOfCRDT(&v), nil
}

func viewOfCRDT(v *replicated.Value) *crdtView {
	view := &crdtView{Type: v.Type.String()}
	switch v.Type {
	case replicated.None:
		view.Type = ""
	case replicated.GCounter:
		view.Value = v.Number
	case replicated.PNCounter:
		view.Value = int64(v.Number)
	case replicated.Flag:
		view.Value = v.Number != 0
	case replicated.LWWRegister:
		view.Value = viewOf(0, DecodeElement(v.Content))
	case replicated.Vote:
		view.Value = v.Keys()
	default:
		for _, key := range v.Keys() {
			entry := viewOfCRDT(v.Entries[key])
			entry.Key, view.Entries = viewOf(0, DecodeElement([]byte(key))), append(view.Entries, entry)
		}
	}
	return view
}

// DecodeElement returns the Any that is encoded in a key or a register of a CRDT.
func DecodeElement(encoded []byte) *Any {
	a := new(Any)
	if codec.Decode("Any", encoded, a) != nil {
		return &Any{Value: encoded}
	}
	return a
}
