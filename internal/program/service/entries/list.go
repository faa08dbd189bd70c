package entries

import (
	"bytes"
	"fmt"
	"math"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
)

// List is the shared part of all copies of a list. The zero List is empty and in memory.
type List struct {
	turn   Turn // nil: the list belongs to no turn
	site   *Site
	source msg.Fields // nil: nothing is stored
	added  [][]byte   // after source, without stamps

	// Items that the turn has read and that have members which their type does not have.
	// The key is the item as its type writes it. The members stay if the list is written
	// again.
	partial map[string][][]byte
	clears  int    // how often the items were replaced as a whole
	lost    losses // see Loss
}

var _ loss.Collection = (*List)(nil)

// BindList does for lists what BindMap does for maps.
func BindList(t Turn, site *Site, source msg.Fields, local *List) *List {
	l := &List{turn: t, site: site, source: source}
	if local != nil {
		l.replace(local)
	}
	return l
}

// Assigned does for lists what Map.Assigned does for maps.
func (l *List) Assigned(by *List) *List {
	if by == l {
		return l
	}
	if by == nil {
		by = &List{}
	}
	next := &List{turn: l.turn, site: l.site, source: l.source, added: l.added, partial: l.partial}
	next.replace(by)
	return next
}

// LoadedList returns a list in memory.
func LoadedList(items [][]byte) *List { return &List{added: items} }

// Unreadable panics: an item cannot be decoded as the type of the list.
func (l *List) Unreadable(index int, err error) {
	unreadable(l.turn, l.site, fmt.Sprintf("item %d", index), err)
}

// Refuse does for lists what Map.Refuse does for maps.
func (l *List) Refuse(err error) bool {
	return l.lost.refuse(l.turn, l.site, fmt.Errorf("append to list %s: %w", l.where().Field, err))
}

// Loss does for lists what Map.Loss does for maps.
func (l *List) Loss(literal bool) error { return l.lost.loss(literal) }

func (l *List) where() *Site {
	if l.site == nil {
		return nowhere
	}
	return l.site
}

// Writable prepares the list for a change by a method.
func (l *List) Writable(method string) *List {
	if l.turn != nil {
		l.turn.MayChange(method, l.site.Field)
	}
	return l
}

// Append adds an item to a writable list.
func (l *List) Append(item []byte) {
	if was := l.partial[string(item)]; l.clears > 0 && len(was) > 0 {
		l.partial[string(item)] = was[1:]
		item = was[0]
	}
	l.added = append(l.added, item)
	if l.turn != nil && !l.turn.ReadOnly() {
		l.turn.Change(msg.Change{Kind: msg.ChangeAppend, Field: l.site.Field, Value: stamp(item, l.site.Version)})
	}
}

// Clear removes all items of a writable list in one change.
func (l *List) Clear() {
	l.source, l.added, l.lost = nil, nil, losses{}
	l.clears++
	if l.turn != nil {
		l.turn.Change(msg.Change{Kind: msg.ChangeClear, Field: l.site.Field})
	}
}

// Read keeps an item that the turn has decoded if it has members that its type does not
// have. The function encode returns the item as its type writes it.
func (l *List) Read(item []byte, encode func() ([]byte, error)) {
	site := l.where()
	if site.Form == nil || l.turn == nil || l.turn.ReadOnly() || site.Form.Knows(item) {
		return
	}
	if known, err := encode(); err == nil {
		if l.partial == nil {
			l.partial = map[string][][]byte{}
		}
		l.partial[string(known)] = append(l.partial[string(known)], item)
	}
}

func (l *List) live() {
	if l.turn != nil {
		l.turn.Live()
	}
}

func (l *List) stored() int {
	if l.source == nil {
		return 0
	}
	return l.source.Len(l.site.Field)
}

// Len returns the number of items.
func (l *List) Len() int {
	l.live()
	return l.stored() + len(l.added)
}

// Each yields the items in order, also those that are appended meanwhile. A Clear ends it.
func (l *List) Each(yield func(index int, item []byte) bool) { l.Range(0, math.MaxInt, yield) }

// Range is Each from one index up to another, which is left out. The bounds may lie outside of the list.
func (l *List) Range(from, before int, yield func(index int, item []byte) bool) {
	l.live()
	from = max(from, 0)
	stored := l.stored()
	clears := l.clears
	more := from < before

	// The loops end with the last item of the range, because the next one may cost a read or be unreadable.
	if more && from < stored {
		msg.ItemsFrom(l.source, l.site.Field, from, func(index int, body []byte) bool {
			item, _, err := l.site.present(body)
			if err != nil {
				l.Unreadable(index, err)
			}
			more = yield(index, item) && index+1 < before && l.clears == clears
			return more
		})
	}
	for i := max(from-stored, 0); more && i < len(l.added); i++ {
		more = yield(stored+i, l.added[i]) && stored+i+1 < before && l.clears == clears
	}
}

// JSON returns the list as an array. In the stored root of its state it is null.
func (l *List) JSON() []byte {
	if l.turn != nil && l.turn.Encoding() {
		return []byte("null")
	}
	return l.text(l.site)
}

// text does for lists what Map.text does for maps.
func (l *List) text(as *Site) []byte {
	all := collection{list: true}
	l.Each(func(_ int, item []byte) bool {
		all.add("", as.typed(item))
		return true
	})
	return all.json()
}

// replace sets the items of l to those of by, and records the changes, except in a read.
func (l *List) replace(by *List) {
	if by.lost.worst != nil && !l.turn.ReadOnly() {
		l.site.refuse(l.turn, fmt.Errorf("field %s: %w", l.site.Field, by.lost.worst))
	}
	var items [][]byte
	by.Each(func(_ int, item []byte) bool { items = append(items, item); return true })
	if l.isPrefixOf(items) {
		items = items[l.Len():] // the stored items stay
	} else {
		if l.Len() > 0 && !l.turn.ReadOnly() {
			l.turn.Change(msg.Change{Kind: msg.ChangeClear, Field: l.site.Field})
		}
		l.source, l.added = nil, nil
		l.clears++
	}
	for _, item := range items {
		l.Append(item)
	}
}

// isPrefixOf reports whether items start with the items of the list.
func (l *List) isPrefixOf(items [][]byte) bool {
	if len(items) < l.Len() || l.site.Migrate != nil {
		return false
	}
	same := true
	l.Each(func(index int, item []byte) bool {
		same = bytes.Equal(item, items[index])
		return same
	})
	return same
}
