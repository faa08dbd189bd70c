// Package httpapi is the HTTP interface of Holdfast: JSON over HTTP/1.1 and h2c.
//
// A Handler parses an HTTP request, passes it to package translate, which asks the Door and
// renders its reply, and writes the answer. Each request is a row of package operations, to which a route
// beside its handler adds the rest; see route.go. The guide (docs/guide/reference/http.md) lists the routes.
//
// Invariants:
//
//  1. A path is split before its segments are unescaped, so every key has a URL: a
//     slash in a key is %2F. Paths are not cleaned, and no request is redirected.
//  2. A Door gets a request after its whole body has arrived. The body is within the
//     limit and, unless it has another content type, valid JSON.
//  3. An error is an answer.Failure. Its status follows from its code or its class.
//  4. Handlers keep nothing between requests.
//  5. The input, the signals and the ended steps of a run reach only a caller that has its whole
//     kind, on every path. A caller that may read a status may watch it.
//  6. A caller with a prefix changes and reads nothing under another key. A path that cannot keep
//     to the prefix is refused.
//  7. A request that changes something has no parameter and no body that is ignored.
//  8. Only parseRequest reads a query. All spellings of a request need the same right.
//
// The Door decides which kinds, handlers and keys are valid. Package server opens the
// port.
package httpapi
