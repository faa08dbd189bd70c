package workflow

import (
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file gives steps their labels. A label is only shown, so no execution of the journal reads it.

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
