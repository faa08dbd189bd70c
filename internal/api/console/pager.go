package console

import (
	"net/url"
	"slices"
	"strings"
)

// trailBytesMax bounds the cursors in an address, since proxies refuse long ones. It holds about 40 pages of runs.
const trailBytesMax = 3000

// pager has the addresses around a page of a list. One is empty if there is no such page.
//
// The cursors of lists lead only forwards. So an address has the cursor of its page in the
// parameter "after", and those of the pages before it in "trail".
type pager struct{ First, Previous, Next string }

// Pager returns the pager for the cursor of the next page, which is empty on the last.
func (p *page) Pager(next string) (links pager) {
	var trail []string
	if after := p.Query.Get("after"); after != "" {
		links.First = set(p.Address, "after", "")
		trail = append(slices.Clone(p.Query["trail"]), after)
	} else {
		trail = []string{""}
	}

	if len(trail) > 1 {
		links.Previous = pageAt(p.Address, trail[:len(trail)-1])
	}
	if next != "" {
		links.Next = pageAt(p.Address, append(trail, next))
	}
	return links
}

// pageAt returns the address of the page at the last of some cursors. The cursor of the first page is empty.
func pageAt(address string, cursors []string) string {
	address = set(address, "after", "")
	after, trail := cursors[len(cursors)-1], cursors[:len(cursors)-1]
	if after == "" {
		return address
	}

	query := url.Values{"trail": trail}.Encode()
	for len(query) > trailBytesMax {
		_, query, _ = strings.Cut(query, "&")
	}
	return strings.TrimSuffix(set(address, "after", after)+"&"+query, "&")
}
