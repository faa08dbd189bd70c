package workflow

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file has the methods with which the code describes its run: its progress, its attributes, and the labels of its steps.

// SetProgress sets the progress of the run of a workflow, for the outcomes of this turn and later ones.
// Err is the error of encoding the value. A mistake parks the run, unless the journal is executed.
//
// It neither is a step nor ends a turn, so a journal fits the code with and without it.
func (x *Context) SetProgress(workflow string, value msg.Payload, err error) {
	r := x.usable()
	switch {
	case workflow != r.target.Kind:
		err = fmt.Errorf("the progress belongs to workflow %q: declare one for this workflow", workflow)
	case err != nil:
		x.RepeatIfOutage(err) // even in a replay, which would go on with an older value
		err = fmt.Errorf("encode the progress: %w", err)
	case len(value.Body) > msg.ProgressBytesMax:
		err = fmt.Errorf("the progress has %d bytes, the limit is %d: shorten it, or use a query", len(value.Body), msg.ProgressBytesMax)
	default:
		r.progress = &value
	}
	if err != nil && !r.cursor.Replaying() {
		r.fail(err)
	}
}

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

// Labels of steps. A label is only shown, so no execution of the journal reads it.

type labelKey struct{}

// WithLabel returns a context whose steps have a label. An empty one removes the label.
func (x *Context) WithLabel(label string) *Context {
	return x.WithValue(labelKey{}, boundedLabel(label))
}

// boundedLabel returns valid text of at most msg.LabelBytesMax. A label is data, so a long one must not park its run.
func boundedLabel(label string) string {
	const ellipsis = "…"
	label = strings.ToValidUTF8(label, string(utf8.RuneError))
	if len(label) <= msg.LabelBytesMax {
		return label
	}
	return strings.ToValidUTF8(label[:msg.LabelBytesMax-len(ellipsis)], "") + ellipsis
}

// labelStep gives the step that was just added the label of the context.
func (x *Context) labelStep() {
	if x.values != nil && !x.run.cursor.Replaying() {
		x.run.writer.LastStep().Label, _ = x.Value(labelKey{}).(string)
	}
}
