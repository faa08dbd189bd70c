package feed

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// The numbers of fields are in the log, and never change.

// tagDigits is the length of a tag: 48 bits tell apart the few entries that ever have one number.
const tagDigits = 12

// Position is the id of an entry. The zero value is before the first entry.
type Position struct {
	Number uint64 // from 1
	Tag    string
}

// String returns the position as clients see it.
func (p Position) String() string {
	if p.Number == 0 {
		return "0"
	}
	return strconv.FormatUint(p.Number, 10) + "-" + p.Tag
}

// ParsePosition is the inverse of String.
func ParsePosition(id string) (Position, *msg.Error) {
	digits, tag, _ := strings.Cut(id, "-")
	number, _ := strconv.ParseUint(digits, 10, 63) // String differs after an error
	p := Position{number, tag}
	if p.String() != id || (number > 0 && (len(tag) != tagDigits || strings.Trim(tag, "0123456789abcdef") != "")) {
		return Position{}, msg.Invalid("malformed id %.64q: want the id of an entry, or %s", id, End)
	}
	return p, nil
}

// root is the root of a key.
type root struct {
	Trimmed Position      // of the last trimmed entry
	Last    Position      // of the newest entry, kept or not
	Bytes   uint64        // of the kept values
	Expiry  msg.Time      // of the reminder that trims; 0: there is none
	For     time.Duration // of the feed, when that reminder was set
	Parts   uint64        // the rows of parts, in a stream
	Quiet   msg.Time      // since when a stream has had open parts, but neither a piece nor a write; or 0
}

// Fields implements codec.Noun.
func (r *root) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 64, &r.Trimmed.Number)
	v.Text(2, &r.Trimmed.Tag)
	codec.Number(v, 3, 64, &r.Last.Number)
	v.Text(4, &r.Last.Tag)
	codec.Number(v, 5, 64, &r.Bytes)
	v.Time(6, &r.Expiry)
	codec.Number(v, 7, 64, &r.For)
	codec.Number(v, 1440, 64, &r.Parts)
	v.Time(1850, &r.Quiet)
}

// row is a kept entry.
type row struct {
	Tag    string
	Stored msg.Time
	Value  []byte
	Trace  string // of the append; see keepTrace
}

// Fields implements codec.Noun.
func (r *row) Fields(v *codec.Visitor) {
	v.Text(1, &r.Tag)
	v.Time(2, &r.Stored)
	v.Bytes(3, &r.Value)
	v.Text(1120, &r.Trace)
}

// End is the Query.After that stands for the newest entry.
const End = "now"

// Query asks for a Page.
type Query struct {
	After string `json:"after,omitempty"` // an id or End; empty: before the oldest kept entry
	Limit int    `json:"limit,omitempty"` // at most PageEntriesMax, which 0 also means

	Before string `json:"before,omitempty"` // instead of After: an id or End, from which the page leads backwards
}

// Page has consecutive entries.
type Page struct {
	Entries []Entry   `json:"entries"`
	After   string    `json:"after"`   // the position before Entries
	Next    string    `json:"next"`    // the position after them
	Reset   bool      `json:"reset"`   // the position of the query was not good
	More    bool      `json:"more"`    // entries follow Next
	Version msg.Index `json:"version"` // of the entity, to wait for another

	Backward bool `json:"backward,omitempty"` // the newest entry is the first, and Next is for Query.Before; release 0.10.0 expects it
}

// Entry is an entry of a Page.
type Entry struct {
	ID    string          `json:"id"`
	Value json.RawMessage `json:"value"`
}

// NoSecret is the EndpointRequest.Secret that ends signing. An empty one keeps the secrets.
const NoSecret = "none"

// EndpointRequest names an endpoint, to set or steer it. The handlers check it.
type EndpointRequest struct {
	Name      string `json:"name,omitempty"` // empty: "default"
	URL       string `json:"url,omitempty"`
	Secret    string `json:"secret,omitempty"`
	OldSecret string `json:"old_secret,omitempty"`
	Receipt   string `json:"receipt,omitempty"` // see post.CheckReceipt
	After     string `json:"after,omitempty"`   // an id, End, or "0" for all kept entries, which is the default of a replay
}
