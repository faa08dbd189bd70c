package wire

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

type snapshot struct{ *msg.Snapshot }

func (s *snapshot) Fields(v *codec.Visitor) {
	v.Bool(1, &s.Exists)
	codec.Number(v, 2, 64, &s.Version)
	codec.Number(v, 3, 32, &s.StateVersion)
	codec.Stored(v, 4, &s.Root, msg.AppendPayloadField, (*msg.Decoder).Payload)
	v.Bool(5, &s.Machine)
	all := tablesOf(s.Snapshot.Fields)
	if codec.Repeated(v, 6, (*[]table)(all)); s.Snapshot.Fields == nil && len(*all) > 0 {
		s.Snapshot.Fields = all // the decoder has added the first one
	}
}

// stateBytes returns the size of a state. It stops above stateBytesMax.
func stateBytes(s *msg.Snapshot) int {
	total := len(s.Root.Body)
	if s.Fields == nil {
		return total
	}
	for _, name := range s.Fields.Names() {
		eachEntry(s.Fields, name, func(key string, value []byte) bool {
			total += len(key) + len(value)
			return total <= stateBytesMax
		})
	}
	return total
}

// tables holds the maps and lists of a snapshot, ordered by name.
type tables []table

// table is a map, ordered by key, or a list, whose keys are empty.
type table struct {
	name    string
	list    bool
	entries []entry
}

type entry struct {
	key   string
	value []byte
}

func (t *table) Fields(v *codec.Visitor) {
	v.Text(1, &t.name)
	v.Bool(2, &t.list)
	codec.Repeated(v, 3, &t.entries)
}

func (e *entry) Fields(v *codec.Visitor) {
	v.Text(1, &e.key)
	v.Bytes(2, &e.value)
}

// tablesOf returns the maps and lists of a snapshot; none if fields is nil.
func tablesOf(fields msg.Fields) *tables {
	if decoded, ok := fields.(*tables); ok {
		return decoded
	}
	all := new(tables)
	if fields == nil {
		return all
	}
	for _, name := range fields.Names() {
		t := table{name: name, list: fields.IsList(name)}
		eachEntry(fields, name, func(key string, value []byte) bool {
			t.entries = append(t.entries, entry{key, value})
			return true
		})
		*all = append(*all, t)
	}
	return all
}

// eachEntry yields a map, or a list with empty keys.
func eachEntry(fields msg.Fields, name string, yield func(key string, value []byte) bool) {
	if fields.IsList(name) {
		fields.Items(name, func(_ int, value []byte) bool { return yield("", value) })
		return
	}
	fields.Entries(name, yield)
}

var _ msg.Fields = (*tables)(nil)

// Names implements msg.Fields.
func (t *tables) Names() (names []string) {
	for n := range *t {
		names = append(names, (*t)[n].name)
	}
	return names
}

// find returns the map or list with a name. It returns an empty one if there is none.
func (t *tables) find(name string) *table {
	if n := slices.IndexFunc(*t, func(t table) bool { return t.name == name }); n >= 0 {
		return &(*t)[n]
	}
	return &table{}
}

// IsList implements msg.Fields.
func (t *tables) IsList(field string) bool { return t.find(field).list }

// Entry implements msg.Fields.
func (t *tables) Entry(field, key string) ([]byte, bool) {
	found := t.find(field)
	n, ok := slices.BinarySearchFunc(found.entries, key, func(e entry, key string) int { return cmp.Compare(e.key, key) })
	if !ok || found.list {
		return nil, false
	}
	return found.entries[n].value, true
}

// Entries implements msg.Fields.
func (t *tables) Entries(field string, yield func(string, []byte) bool) {
	found := t.find(field)
	for n := range found.entries {
		if found.list || !yield(found.entries[n].key, found.entries[n].value) {
			return
		}
	}
}

// Items implements msg.Fields.
func (t *tables) Items(field string, yield func(int, []byte) bool) {
	found := t.find(field)
	for n := range found.entries {
		if !found.list || !yield(n, found.entries[n].value) {
			return
		}
	}
}

// Len implements msg.Fields.
func (t *tables) Len(field string) int { return len(t.find(field).entries) }
