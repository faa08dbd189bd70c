package rows

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Skim returns a reader that ends the parts of an instance, such as its tasks, once they have PageBytes. It is for reads that
// install nothing. They may run beside the real load of a wide run, and each would hold all its inputs once more.
func Skim(r Reader) Reader {
	if c, ok := r.(Counted); ok { // its owner still has to learn of large journals
		return Counted{skimmer{c.Reader}, c.Note}
	}
	return skimmer{r}
}

type skimmer struct{ Reader }

// Scan implements Reader.
func (s skimmer) Scan(from, before string, yield func(key, value []byte) bool) error {
	if len(from) < TableBytes || from[TableBytes-1] != TablePart {
		return s.Reader.Scan(from, before, yield)
	}

	bytes := 0
	return s.Reader.Scan(from, before, func(key, value []byte) bool {
		bytes += len(value)
		return yield(key, value) && bytes < PageBytes
	})
}

// MayLackParts reports whether Skim may have cut a row of the page, which then must not be installed.
func (g *Page) MayLackParts(row *PageRow) bool {
	return g.Skims && (row.Encoded.bytes() >= PageBytes || row.Encoded.dropped > 0)
}

// LacksJournal reports whether the page has an instance without the content of its journal: see BytesMax.
func (g *Page) LacksJournal(ref msg.Ref) bool {
	return slices.ContainsFunc(g.Rows, func(row PageRow) bool { return row.Ref == ref && row.Encoded.dropped > 0 })
}
