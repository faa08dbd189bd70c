// Package trace writes the events of a simulated world as lines of text.
//
// Invariants:
//
//  1. A line depends only on its arguments, so equal worlds have equal traces.
//  2. A line is text: it is UTF-8, and has no control characters but tabs.
package trace

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Writer writes a line for each thing that happens in a world. Without To it does
// nothing.
type Writer struct{ To io.Writer }

// Line writes a line with the virtual time.
func (t *Writer) Line(at time.Duration, format string, args ...any) {
	if t.To == nil {
		return
	}
	_, _ = fmt.Fprintf(t.To, "%s  %s\n", stamp(at), strings.ReplaceAll(Text(fmt.Sprintf(format, args...)), "\n", `\n`))
}

// On reports whether the trace has a writer.
func (t *Writer) On() bool { return t.To != nil }

const dueLayout = "2006-01-02 15:04:05.000"

// Record returns a record as one line.
func Record(r *msg.Record) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d/%d", r.Partition, r.Index)
	if r.Instance.Kind != "" {
		fmt.Fprintf(&b, " %s", r.Instance)
	}
	for _, id := range r.Consumed {
		fmt.Fprintf(&b, ", consumes %s", ID(id))
	}
	if r.Accepted != nil {
		fmt.Fprintf(&b, ", accepts %s for %s", r.Accepted.Handler, r.Accepted.Target)
	}
	if len(r.Finished) > 0 {
		fmt.Fprintf(&b, ", finishes %v", r.Finished)
	}
	for i := range r.Changes {
		if r.Instance.Kind != msg.QueueKind { // its messages tell more than its encoded tickets
			describeChange(&b, &r.Changes[i])
		}
	}
	for _, m := range r.Outbox {
		fmt.Fprintf(&b, ", sends %s %s to %s %s", ID(m.ID), m.Handler, m.Target, excerpt(m.Payload.Body))
		if m.NotBefore > 0 {
			fmt.Fprintf(&b, " not before %v", m.NotBefore.Std().Format(dueLayout))
		}
	}
	for _, id := range r.Acked {
		fmt.Fprintf(&b, ", forgets %s", ID(id))
	}
	for i := range r.Remind {
		fmt.Fprintf(&b, ", reminder %s at %v", r.Remind[i].Name, r.Remind[i].Due.Std().Format(dueLayout))
	}
	for _, name := range r.Forget {
		fmt.Fprintf(&b, ", no reminder %s", name)
	}
	for i := range r.Answers {
		fmt.Fprintf(&b, ", remembers an answer (%v)", r.Answers[i].Status)
	}
	for i := range r.Attempts {
		fmt.Fprintf(&b, ", attempt %d", r.Attempts[i].Count)
	}
	return b.String()
}

// describeChange appends a change of an entity's state.
func describeChange(b *strings.Builder, c *msg.Change) {
	switch c.Kind {
	case msg.ChangeRoot:
		fmt.Fprintf(b, ", state %s", excerpt(c.Value))
	case msg.ChangePatch:
		fmt.Fprintf(b, ", state from byte %d on %s in place of %d", c.Offset, excerpt(c.Value), c.Remove)
	case msg.ChangeDelete:
		b.WriteString(", deleted")
	case msg.ChangeRetire:
		b.WriteString(", run retired")
	case msg.ChangeRemove:
		fmt.Fprintf(b, ", no %s[%s]", c.Field, c.Key)
	case msg.ChangeClear:
		fmt.Fprintf(b, ", no %s", c.Field)
	case msg.ChangePut:
		fmt.Fprintf(b, ", %s[%s] %s", strings.TrimPrefix(c.Field, "\x00"), c.Key, excerpt(c.Value))
	case msg.ChangeAppend:
		if fmt.Fprintf(b, ", one more in %s", c.Field); c.Field != msg.JournalField {
			fmt.Fprintf(b, " %s", excerpt(c.Value))
		}
	}
}

// excerptMax bounds the bytes of a value in the trace.
const excerptMax = 80

func excerpt(value []byte) string {
	if len(value) <= excerptMax || isBinary(value) {
		return Value(value)
	}
	return fmt.Sprintf("%s… (%d bytes)", strings.ToValidUTF8(string(value[:excerptMax]), "?"), len(value))
}

// ID returns the id of a message as text.
func ID(id msg.MessageID) string {
	return fmt.Sprintf("%d>%d#%d", id.Source, id.Destination, id.Number)
}
