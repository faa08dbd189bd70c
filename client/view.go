package client

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
)

// Operations on views: Kind is the name of the view, Key the group, and Body a [Search] as JSON, or empty.
const (
	Find  Operation = "find"  // returns {"rows":[{"group","order","kind","key","entry","value","cursor"}],"next":"…"}
	Count Operation = "count" // returns {"count":N}, and with Search.Sum {"count":N,"sum":S}
)

// Search chooses rows of a group. A bound is a number, a time in RFC 3339 or a string, as the view is ordered.
type Search struct {
	From    *string `json:"from,omitempty"`    // the lowest order; nil means no bound
	Before  *string `json:"before,omitempty"`  // all orders are below it; nil means no bound
	Reverse bool    `json:"reverse,omitempty"` // the highest order first
	Limit   int     `json:"limit,omitempty"`   // rows in a page: default 100, at most 1,000; a count ends at it, by default never
	After   string  `json:"after,omitempty"`   // the cursor of a row, or next of the previous page
	Stale   bool    `json:"stale,omitempty"`   // answer during a rebuild, too: rows may be old or missing
	Sum     bool    `json:"sum,omitempty"`     // Count also adds the orders, which must be numbers
}

// SearchOf returns the Search of a Find or Count request. Request.After and Request.Limit are its defaults.
func SearchOf(r Request) (Search, error) {
	s := Search{After: r.After, Limit: r.Limit}
	decoder := json.NewDecoder(bytes.NewReader(r.Body))
	decoder.DisallowUnknownFields() // a misspelt bound would return all rows
	if err := decoder.Decode(&s); len(r.Body) > 0 && err != nil {
		return s, fmt.Errorf(`invalid search: %w; want JSON such as {"from":"10","before":"20","limit":50}`, err)
	}
	if r.Namespace != "" {
		return s, fmt.Errorf("namespaces are reserved: want an empty one, not %.100q", r.Namespace)
	}
	return s, nil
}

func (to *call) search(r Request) error {
	s, err := SearchOf(r)
	if err != nil {
		return err
	}

	query := url.Values{}
	for name, bound := range map[string]*string{"from": s.From, "before": s.Before} {
		if bound != nil {
			query.Set(name, *bound)
		}
	}
	for name, isSet := range map[string]bool{"reverse": s.Reverse, "stale": s.Stale, "count": r.Operation == Count, "sum": s.Sum && r.Operation == Count} {
		if isSet {
			query.Set(name, "true")
		}
	}
	setPageParameters(Request{After: s.After}, query)
	if s.Limit != 0 {
		query.Set("limit", strconv.Itoa(s.Limit))
	}

	to.target.Query = query
	return nil
}
