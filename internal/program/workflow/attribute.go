package workflow

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// SetAttribute is SetProgress for an attribute.
func (x *Context) SetAttribute(workflow string, a msg.Header, err error) {
	r := x.usable()
	next, carried := withAttribute(r.attributes, a), r.storedAttributes
	if r.cursor.Replaying() { // the header has later values
		carried = nil
	}
	switch bytes := attributeBytes(next, carried); {
	case workflow != r.target.Kind:
		err = fmt.Errorf("attribute %s belongs to workflow %q: declare one for this workflow", a.Name, workflow)
	case err != nil:
		err = fmt.Errorf("encode attribute %s: %w", a.Name, err)
	case bytes > msg.AttributeBytesMax:
		err = fmt.Errorf("with %s the attributes have %d bytes, the limit is %d: shorten them", a.Name, bytes, msg.AttributeBytesMax)
	default:
		r.attributes = next
	}
	if err != nil && !r.cursor.Replaying() {
		r.fail(err)
	}
}

func findAttribute(sorted []msg.Header, name string) (int, bool) {
	return slices.BinarySearchFunc(sorted, name, func(a msg.Header, name string) int { return strings.Compare(a.Name, name) })
}

// withAttribute returns a new list, because outcomes share the old one.
func withAttribute(sorted []msg.Header, a msg.Header) []msg.Header {
	n, found := findAttribute(sorted, a.Name)
	rest := sorted[n:]
	if found {
		rest = rest[1:]
	}
	return slices.Concat(sorted[:n], []msg.Header{a}, rest)
}

// attributeBytes returns the size of the attributes that the code has set, and of the other ones in the header.
func attributeBytes(set, carried []msg.Header) (bytes int) {
	for _, a := range set {
		bytes += len(a.Name) + len(a.Value)
	}
	for _, a := range carried {
		if _, found := findAttribute(set, a.Name); !found {
			bytes += len(a.Name) + len(a.Value)
		}
	}
	return bytes
}
