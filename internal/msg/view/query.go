package view

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// The limits of the page of one partition.
const (
	PageRowsMax  = 1000
	PageBytesMax = 1 << 20 // the row that passes it ends the page
	CountRowsMax = 50_000  // about 10 ms
)

// Query asks a partition for rows.
type Query struct {
	View string
	Span
	Reverse bool
	Limit   int  // 0 means the most
	Count   bool // the page has only Count, More and Last
	Sum     bool // with Count: the page also has Sum
	Stale   bool // the view may be rebuilding

	// With Feed, the rows are those that the feed has sealed, and Open must be its Feed.Open. A Count without Open adds the open set.
	Feed string
	Open msg.Index
}

// Found is a row of a page.
type Found struct {
	Place string
	Value []byte // nil: the row was deleted; only in the page of a feed
}

// Page is the reply to a Query.
type Page struct {
	Rows    []Found
	Count   int
	Sum     *Sum   // of the orders; nil if one is no number
	More    bool   // the span may have rows after Last
	Last    string // place
	Version string // of the indexes of the view
}

// request returns a request that a node gives to one partition.
func request(to msg.Partition, o msg.Operation, body []byte) *msg.Request {
	return &msg.Request{Operation: o, Survey: &msg.Survey{Partition: to}, Payload: msg.Payload{Body: body}}
}

// Request returns the query as a request. The payload of its reply is for DecodePage.
func (q *Query) Request(to msg.Partition) *msg.Request {
	b := msg.AppendStringField(nil, 1, q.View)
	b = msg.AppendStringField(b, 2, q.From)
	b = msg.AppendStringField(b, 3, q.Before)
	b = msg.AppendBoolField(b, 4, q.Reverse)
	b = msg.AppendUvarintField(b, 5, uint64(max(q.Limit, 0)))
	b = msg.AppendBoolField(b, 6, q.Count)
	b = msg.AppendBoolField(b, 7, q.Stale)
	b = msg.AppendStringField(b, 8, q.Feed)
	b = msg.AppendUvarintField(b, 9, uint64(q.Open))
	return request(to, msg.OperationFind, msg.AppendBoolField(b, 1000, q.Sum))
}

// DecodeQuery reads the payload of a request.
func DecodeQuery(b []byte) (q Query, err error) {
	d := msg.NewDecoder("query", b)
	for d.Next() {
		switch d.Field() {
		case 1:
			q.View = d.Text()
		case 2:
			q.From = d.Text()
		case 3:
			q.Before = d.Text()
		case 4:
			q.Reverse = d.Bool()
		case 5:
			q.Limit = int(d.Uint32())
		case 6:
			q.Count = d.Bool()
		case 7:
			q.Stale = d.Bool()
		case 8:
			q.Feed = d.Text()
		case 9:
			q.Open = msg.Index(d.Uvarint())
		case 1000:
			q.Sum = d.Bool()
		default:
			d.Unknown()
		}
	}
	return q, d.Err()
}

// Encode returns the payload of a reply.
func (p *Page) Encode() msg.Payload {
	b := msg.AppendUvarintField(nil, 1, uint64(p.Count))
	b = msg.AppendBoolField(b, 2, p.More)
	b = msg.AppendStringField(b, 3, p.Last)
	b = msg.AppendStringField(b, 4, p.Version)
	for _, r := range p.Rows {
		b = msg.AppendStringElement(b, 5, r.Place)
		if r.Value != nil {
			b = msg.AppendBytesElement(b, 6, r.Value)
		}
	}
	if p.Sum != nil {
		b = msg.AppendStringField(b, 1000, p.Sum.encode())
	}
	return msg.Payload{Body: b}
}

// DecodePage reads the payload of a reply, and keeps its memory.
func DecodePage(b []byte) (p Page, err error) {
	d := msg.NewDecoder("page", b)
	for d.Next() {
		switch field := d.Field(); {
		case field == 1:
			p.Count = int(d.Uint32())
		case field == 2:
			p.More = d.Bool()
		case field == 3:
			p.Last = d.Text()
		case field == 4:
			p.Version = d.Text()
		case field == 5:
			p.Rows = append(p.Rows, Found{Place: d.Text()})
		case field == 6 && len(p.Rows) > 0:
			p.Rows[len(p.Rows)-1].Value = d.View()
		case field == 1000:
			p.Sum = decodeSum(d.Text())
		default:
			d.Unknown()
		}
	}
	return p, d.Err()
}

// Merge returns the first rows of the pages that all partitions have returned for a query without Count.
func Merge(q *Query, pages []Page) (all Page) {
	compare := strings.Compare
	if q.Reverse {
		compare = func(a, b string) int { return strings.Compare(b, a) }
	}

	// A partition with more rows may have some just after its page. So the result ends
	// no later than the first of those pages.
	for _, p := range pages {
		all.Rows = append(all.Rows, p.Rows...)
		if p.More && (!all.More || compare(p.Last, all.Last) < 0) {
			all.More, all.Last = true, p.Last
		}
	}

	slices.SortFunc(all.Rows, func(a, b Found) int { return compare(a.Place, b.Place) })
	bytes := 0
	for n, r := range all.Rows {
		if (all.More && compare(r.Place, all.Last) > 0) || q.IsFull(n, bytes) {
			all.Rows = all.Rows[:n]
			all.More = true
			all.Last = all.Rows[n-1].Place
			break
		}
		bytes += len(r.Place) + len(r.Value)
	}
	all.Count = len(all.Rows)
	return all
}

// IsFull reports whether a page with a number of rows and bytes takes no more. An empty one is never full.
func (q *Query) IsFull(rows, bytes int) bool {
	if q.Count {
		return rows >= CountRowsMax || (q.Limit > 0 && rows >= q.Limit)
	}
	return rows >= PageRowsMax || (q.Limit > 0 && rows >= q.Limit) || bytes >= PageBytesMax
}
