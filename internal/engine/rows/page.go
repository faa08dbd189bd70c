package rows

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Page holds the rows of some instances that follow each other. Lists merge it with memory, and install nothing.
type Page struct {
	First, End string                 // keys
	Skips      func(kind string) bool // nil: it has all kinds
	RowsMax    int
	InMemory   []msg.Ref // in order: instances that the caller has, so that the page needs only their refs
	Skims      bool      // the caller needs no parts; see Skim

	// Shorten returns the part of a large journal's entry that the caller of Read needs. Unless it is nil, no
	// instance of the page may be installed.
	Shorten func(entry []byte) []byte

	// BytesMax, unless it is 0, makes Read end at a larger instance, and set Declined. It is for a page of one key.
	// A page that skims goes on instead, and has that instance with an emptied journal.
	// A page that defers goes on too, and has an empty row for it.
	BytesMax int
	Declined bool
	Defers   bool
	Unread   []int // the places of those empty Rows

	Chooser Chooser // not nil: it fills the page, and may ignore the keys and Skips

	Rows  []PageRow
	bytes int
	Rest  msg.Ref // the first instance that it does not have; zero at the end of the table
}

// PageRow is an instance as ReadInstance returns it.
type PageRow struct {
	Ref     msg.Ref
	Encoded Value // empty for those of Page.InMemory
}

// PageBytes is the size at which a page ends, like a slice of a survey.
const PageBytes = 1 << 20

// IsFull is false below two rows, because a list begins with the last key of the page before.
func (g *Page) IsFull() bool {
	return len(g.Rows) >= 2 && (len(g.Rows) >= g.RowsMax || g.bytes >= PageBytes)
}

func (g *Page) add(ref msg.Ref, encoded Value) {
	g.Rows = append(g.Rows, PageRow{ref, encoded})
	g.bytes += encoded.bytes()
}

func (g *Page) isInMemory(ref msg.Ref) bool {
	_, found := slices.BinarySearchFunc(g.InMemory, ref, msg.Ref.Compare)
	return found
}

// Read fills the page. It is a Read.
func (g *Page) Read(r Reader, _ string) (_ Value, _ bool, err error) {
	defer Catch(&err)
	if g.Chooser != nil {
		g.Chooser.Fill(g, r)
		return Value{}, false, nil
	}
	if g.Skims {
		r = Skim(r)
	}
	g.TakeRange(r, g.First, g.End)
	return Value{}, false, nil
}

// TakeRange adds the instances from one key up to another, until the page is full. It may panic with a Failure.
func (g *Page) TakeRange(r Reader, first, end string) {
	for next := first; next != ""; {
		from := next
		next = ""
		Must(r.Scan(from, end, func(key, value []byte) bool {
			ref, err := parseRef(key[TableBytes:])
			Must(err)
			switch {
			case g.Skips != nil && g.Skips(ref.Kind):
				// End this scan, and begin another after the skipped kind.
				next = string(appendRef([]byte(from[:TableBytes]), NextKind(ref)))
			case g.IsFull():
				g.Rest = ref
			case g.isInMemory(ref):
				// Memory has this large instance, so its rows would be read only to be discarded.
				g.add(ref, Value{})
				return true
			default:
				g.takeInstance(r, ref, string(key), bytes.Clone(value))
				return !g.Declined
			}
			return false
		}))
	}
}

// takeInstance adds the instance of a row, as far as BytesMax allows.
func (g *Page) takeInstance(r Reader, ref msg.Ref, key string, row []byte) {
	encoded, err := withOtherRows(r, key, row, extent{shorten: g.Shorten, bytesMax: g.BytesMax})
	switch {
	case !errors.Is(err, errTooLarge):
	case g.Skims:
		encoded, err = withOtherRows(r, key, row, extent{skipsJournal: true})
	case g.Defers:
		g.Unread = append(g.Unread, len(g.Rows))
		g.bytes += g.BytesMax
		encoded, err = Value{}, nil
	default:
		g.Declined = true
		return
	}
	Must(err)
	g.add(ref, encoded)
}

// DuePage holds the instances that are due.
type DuePage struct {
	Page
	Keys  Keys
	Until msg.Time // it has the due rows up to this time
	After string   // the key at which the next page begins
	Next  msg.Time // of the first due row that it does not have, or 0
}

// skipsMax bounds the due rows that a page skips, in about a millisecond.
const skipsMax = 4096

// HasMore reports whether the page has ended before a row that is due.
func (a *DuePage) HasMore() bool { return a.Next != 0 && a.Next <= a.Until }

// ReadDue returns the Read of the due rows from a key on, and of their instances. End may be empty.
// Each instance is about to expire or to change, so its stored row is read once.
func (a *DuePage) ReadDue(source Source) Read {
	return func(r Reader, from string) (_ Value, _ bool, err error) {
		source.ReadOnce(func() (rows, bytes int) {
			err = a.readDue(r, from)
			return len(a.Rows), a.bytes
		})
		return Value{}, false, err
	}
}

func (a *DuePage) readDue(r Reader, from string) (err error) {
	defer Catch(&err)
	a.After = a.Keys.DueFrom(a.Until + 1)
	skipped := 0
	Must(r.Scan(from, cmp.Or(a.End, End(a.Keys.Table(TableDue))), func(key, _ []byte) bool {
		due, ref, err := ParseDue(key)
		Must(err)
		if due > a.Until || a.IsFull() || skipped == skipsMax {
			a.After, a.Next = min(a.After, string(key)), due
			return false
		}
		if a.Skips != nil && a.Skips(ref.Kind) {
			skipped++
			return true
		}

		if a.isInMemory(ref) {
			a.add(ref, Value{})
			return true
		}
		a.readInstance(r, ref)
		return true
	}))
	return nil
}

func (a *DuePage) readInstance(r Reader, ref msg.Ref) {
	key := a.Keys.Of(TableInstance, ref)
	row, found, err := r.Get(key)
	if Must(err); found {
		a.takeInstance(r, ref, key, row)
	}
}
