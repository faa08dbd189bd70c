package remote

import "github.com/holdfast-io/holdfast/internal/msg"

// This file counts the bytes that messages need in a frame or a record, without encoding them. Names and
// framing count too: many small entries can outweigh their values.

// CompletionBytesMax is the most that a Welcome can allow for a completion: a frame, less room for what the
// sizes here leave out. An answer may be a little larger, so each stored value can be read.
const CompletionBytesMax = 16<<20 - 128<<10

// RequestBytesMax bounds an invocation at a sidecar, and the result and the messages of a completion. The rest of
// the 8 MiB of a value is for the names and addresses that they get later.
const RequestBytesMax = 8<<20 - 16<<10

// The bytes of tags, lengths and numbers.
const (
	entryBytes      = 16  // of a change or a header; the engine counts as many for a change
	resultBytes     = 32  // of a result
	invocationBytes = 192 // of an invocation, with its address
)

// ChangesSize returns about how many bytes changes need.
func ChangesSize(changes []Change) (size int) {
	for n := range changes {
		c := &changes[n]
		size += entryBytes + len(c.Field) + len(c.Key) + len(c.Value)
	}
	return size
}

// Size returns an upper bound of the bytes of a result.
func (r *Result) Size() int {
	return resultBytes + len(r.ContentType) + headersSize(r.Headers) + len(r.Body) + len(r.Failure)
}

// Size returns an upper bound of the bytes of an invocation.
func (i *Invocation) Size() int {
	names := len(i.Request) + len(i.Flow) + len(i.Parent) + len(i.CancelWith) + len(i.Traceparent)
	target := len(i.Target.App) + len(i.Target.Type) + len(i.Target.ID)
	receiver := refSize(i.To.Entity) + refSize(i.To.Reply.Target) + len(i.To.Request)
	request := len(i.Method) + len(i.Path) + headersSize(i.Headers) + len(i.ContentType) + len(i.Body)
	return invocationBytes + names + target + receiver + request
}

// Size returns about how many bytes a send needs.
func (o *Outgoing) Size() int {
	return o.Invocation.Size() + len(o.Topic) + ChangesSize(o.Changes)
}

func headersSize(headers []msg.Header) (size int) {
	for _, h := range headers {
		size += entryBytes + len(h.Name) + len(h.Value)
	}
	return size
}

func refSize(r msg.Ref) int { return len(r.Namespace) + len(r.Kind) + len(r.Key) }
