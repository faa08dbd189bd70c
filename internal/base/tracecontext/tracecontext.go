// Package tracecontext puts the two headers of W3C Trace Context into one text, so that the state travels
// with each stored traceparent (docs/design/observability.md#deliveries-keep-the-trace-of-their-cause).
//
// Invariants:
//
//  1. The text begins with the traceparent. Without a state, it is the traceparent.
//  2. The part with the state has no hyphen after its mark, so other marks may follow it.
//  3. Split returns only values that are valid in a header, for any text from a client.
package tracecontext

import (
	"encoding/base64"
	"strings"
)

// The names of the headers.
const (
	HeaderParent = "traceparent"
	HeaderState  = "tracestate"
)

const (
	parentBytes   = len("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	stateBytesMax = 512 // the size that the standard asks systems to pass on
	stateMark     = "-state-"
)

// Join returns the text for two headers. It shortens a long state by whole members, from the end.
func Join(parent, state string) string {
	if state == "" || len(parent) < parentBytes {
		return parent
	}
	if len(state) > stateBytesMax {
		state = state[:max(strings.LastIndexByte(state[:stateBytesMax+1], ','), 0)]
	}
	if state == "" {
		return parent
	}
	return parent[:parentBytes] + stateMark + base64.RawStdEncoding.EncodeToString([]byte(state))
}

// Split returns the headers in a text. Both are empty if it has no valid traceparent.
func Split(text string) (parent, state string) {
	if !hasParent(text) {
		return "", ""
	}
	parent = text[:parentBytes]
	encoded, found := strings.CutPrefix(text[parentBytes:], stateMark)
	if !found {
		return parent, ""
	}

	encoded, _, _ = strings.Cut(encoded, "-")
	decoded, err := base64.RawStdEncoding.DecodeString(encoded)
	if err != nil || strings.ContainsFunc(string(decoded), func(r rune) bool { return (r < ' ' && r != '\t') || r > '~' }) {
		return parent, ""
	}
	return parent, string(decoded)
}

// Read is Join for headers from outside. It returns "" unless the traceparent is valid.
func Read(parent, state string) string {
	if !hasParent(parent) {
		return ""
	}
	return Join(parent[:parentBytes], state)
}

// FromHeaders is Read for the headers of HTTP, or the metadata of gRPC, whose names are in lower case.
func FromHeaders(headers map[string][]string) string {
	parents, states := headers["Traceparent"], headers["Tracestate"]
	if parents == nil {
		parents, states = headers[HeaderParent], headers[HeaderState]
	}
	if len(parents) == 0 {
		return ""
	}
	return Read(parents[0], strings.Join(states, ","))
}

func hasParent(text string) bool {
	if len(text) < parentBytes || (len(text) > parentBytes && text[parentBytes] != '-') {
		return false
	}
	for n, c := range []byte(text[:parentBytes]) {
		isDigit := ('0' <= c && c <= '9') || ('a' <= c && c <= 'f')
		if wantsHyphen := n == 2 || n == 35 || n == 52; (wantsHyphen && c != '-') || (!wantsHyphen && !isDigit) {
			return false
		}
	}
	return text[:2] != "ff" && !isZero(text[3:35]) && !isZero(text[36:52]) // the standard forbids these
}

func isZero(digits string) bool {
	return strings.Trim(digits, "0") == ""
}
