package console

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func pagerAt(t *testing.T, address, next string) pager {
	t.Helper()
	parsed, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	return (&page{Address: address, Query: parsed.Query()}).Pager(next)
}

func TestTrailOfManyPagesIsBoundedAndLeadsBackInOrder(t *testing.T) {
	const first = "/ui/feeds?state=off"
	cursor := func(n int) string { return fmt.Sprint(n, "&=", strings.Repeat("k", 100)) }
	address, n := first, 0
	for ; n < 200; n++ {
		address = pagerAt(t, address, cursor(n+1)).Next
	}
	if len(address) > trailBytesMax+200 {
		t.Errorf("got an address of %d bytes", len(address))
	}

	links := pagerAt(t, address, "")
	for ; links.Previous != ""; links = pagerAt(t, links.Previous, "") {
		if n--; !strings.Contains(links.Previous, url.Values{"after": {cursor(n)}}.Encode()) {
			t.Fatalf("got %s, want the page after %s", links.Previous, cursor(n))
		}
	}
	if n > 180 || links.First != first {
		t.Errorf("got back to page %d and the link %q, want 20 pages back and then %s", n, links.First, first)
	}
}
