package rows

import "github.com/holdfast-io/holdfast/internal/msg"

// Chooser fills a page with the instances that an index names.
type Chooser interface {
	// Fill calls Page.Take for each of them, with the reader. It may panic with a Failure.
	Fill(*Page, Reader)
}

// Take adds an instance to the page, unless the reader has none with the ref.
func (g *Page) Take(r Reader, keys Keys, ref msg.Ref) {
	if g.isInMemory(ref) {
		g.add(ref, Value{})
		return
	}

	key := keys.Of(TableInstance, ref)
	row, found, err := r.Get(key)
	Must(err)
	if found {
		encoded, err := withOtherRows(r, key, row, extent{shorten: g.Shorten})
		Must(err)
		g.add(ref, encoded)
	}
}

// Bytes returns the size of the rows that were read for the page.
func (g *Page) Bytes() int { return g.bytes }
