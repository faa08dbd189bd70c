// Package operations has the table of the operations of the HTTP interface. The server adds rights and a handler to
// each row. Package client, the command line and the tools for agents build their requests from the same rows.
//
// Invariants:
//
//  1. A method and a path have one row.
//  2. The effect of a request alone decides whether it gets an identity, and whether it is sent again after its
//     response was lost.
package operations

import (
	"context"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

// Effect tells reads from changes, and the changes apart by how the server recognises a repeat.
type Effect uint8

// The effects.
const (
	Reads          Effect = iota // changes nothing
	Identified                   // takes an identity, which is an idempotency key or a session, and has one effect for each
	SelfIdentified               // needs no identity, because the request has an id or numbers of its own that show a repeat
	Unidentified                 // takes no identity, so a repeat may have a second effect
)

// Row declares an operation.
type Row struct {
	Name   string // the ID in the OpenAPI document; empty if that leaves the operation out
	Method string
	// Path has placeholders such as {name} or {name:meaning}. The server limits callers by the meaning, whose default is the name.
	Path       string
	Parameters string // the names that the query may have, with spaces between them
	Effect     Effect
}

var table []*Row

// declare adds a row to the table. A path without a leading slash is below /v1/.
//
//go:noinline
func declare(name, method, path string, effect Effect, parameters string) *Row {
	if path[0] != '/' {
		path = "/v1/" + path
	}
	row := &Row{Name: name, Method: method, Path: path, Parameters: parameters, Effect: effect}
	table = append(table, row)
	return row
}

// All returns the rows of the table.
func All() []*Row { return slices.Clone(table) }

// Bulk returns the row of an action on all entries of a list. The row must exist.
func Bulk(list, action string) *Row {
	n := slices.IndexFunc(table, func(r *Row) bool { return r.Name == "bulk."+list+"."+action })
	invariant.Check(n >= 0, "the list %s has no bulk action %s", list, action)
	return table[n]
}

// String returns the method and the path.
func (r *Row) String() string { return r.Method + " " + r.Path }

// At returns a request of the operation. It needs a segment for each placeholder.
func (r *Row) At(segments ...string) Request { return Request{Row: r, Segments: segments} }

// Request is an operation with its arguments.
type Request struct {
	Row      *Row
	Segments []string // for the placeholders, not escaped
	Query    url.Values
	Body     []byte // JSON
	Partial  bool   // the response may leave out unavailable log groups
}

// WithQuery returns the request with another query.
func (r Request) WithQuery(query url.Values) Request {
	r.Query = query
	return r
}

// WithBody returns the request with another body.
func (r Request) WithBody(body []byte) Request {
	r.Body = body
	return r
}

// Effect returns the effect of the row, unless a parameter changes it.
func (r Request) Effect() Effect {
	if r.Query.Get("dry_run") == "true" || r.Query.Get("peek") == "true" {
		return Reads
	}
	return r.Row.Effect
}

// Target returns the escaped path with its query.
func (r Request) Target() string {
	rest := r.Row.Path
	if strings.Count(rest, "{") != len(r.Segments) {
		invariant.Check(false, "%s has got %d segments", r.Row, len(r.Segments))
	}

	target := make([]byte, 0, 128)
	for _, segment := range r.Segments {
		target = append(target, rest[:strings.IndexByte(rest, '{')]...)
		target = append(target, escape(segment)...)
		rest = rest[strings.IndexByte(rest, '}')+1:]
	}
	target = append(target, rest...)

	if len(r.Query) > 0 {
		target = append(append(target, '?'), r.Query.Encode()...)
	}
	return string(target)
}

func escape(segment string) string {
	if strings.Trim(segment, ".") == "" { // otherwise a proxy takes it for a directory
		return strings.ReplaceAll(segment, ".", "%2E")
	}
	return url.PathEscape(segment)
}

// Sender sends any operation of the table. The connections of client.HTTP implement it for the command line, which
// needs many operations that programs do not. The errors of the server, and of the connection, are of type *client.Error.
type Sender interface {
	// Send returns the body of the response. It adds an identity and repeats the request as far as its Effect allows.
	Send(ctx context.Context, r Request) ([]byte, error)

	// Open makes one attempt, and returns the body of the response as a stream, without a limit on its size or time.
	// After an error, the next request goes to the next address.
	Open(ctx context.Context, method, target string) (io.ReadCloser, error)
}
