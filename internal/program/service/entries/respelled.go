package entries

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Spelling has the two names of a map or list whose field has changed in case.
type Spelling struct{ Declared, Stored string }

// Respelled shows stored maps and lists under the names that the type declares.
type Respelled struct {
	Source    msg.Fields
	Spellings []Spelling
}

var _ msg.Fields = (*Respelled)(nil)

// Stored returns the name under which the entries of a field are stored.
func (r *Respelled) Stored(field string) string {
	for _, s := range r.Spellings {
		if s.Declared == field {
			return s.Stored
		}
	}
	return field
}

// Names implements msg.Fields.
func (r *Respelled) Names() []string {
	names := slices.Clone(r.Source.Names())
	for _, s := range r.Spellings {
		names[slices.Index(names, s.Stored)] = s.Declared
	}
	slices.Sort(names)
	return names
}

// IsList implements msg.Fields.
func (r *Respelled) IsList(field string) bool { return r.Source.IsList(r.Stored(field)) }

// Entry implements msg.Fields.
func (r *Respelled) Entry(field, key string) ([]byte, bool) {
	return r.Source.Entry(r.Stored(field), key)
}

// Entries implements msg.Fields.
func (r *Respelled) Entries(field string, yield func(string, []byte) bool) {
	r.Source.Entries(r.Stored(field), yield)
}

// EntriesIn lets a range seek if the source can.
func (r *Respelled) EntriesIn(field, from, before string, reverse bool, yield func(string, []byte) bool) {
	stored := Map{source: r.Source, site: &Site{Field: r.Stored(field)}}
	stored.scan(Span{From: from, Before: before, Reverse: reverse}, yield)
}

// Items implements msg.Fields.
func (r *Respelled) Items(field string, yield func(int, []byte) bool) {
	r.Source.Items(r.Stored(field), yield)
}

// ItemsFrom implements msg.ItemSeeker.
func (r *Respelled) ItemsFrom(field string, from int, yield func(int, []byte) bool) {
	msg.ItemsFrom(r.Source, r.Stored(field), from, yield)
}

// Len implements msg.Fields.
func (r *Respelled) Len(field string) int { return r.Source.Len(r.Stored(field)) }

// Failure returns the error of a read from the store, if one has failed.
func (r *Respelled) Failure() error {
	if source, ok := r.Source.(interface{ Failure() error }); ok {
		return source.Failure()
	}
	return nil
}
