package ingress

import (
	"crypto/sha256"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// A stored result has neither its kind nor its caller. So the id of an invocation with a caller has
// the partition, 79 bits that make it unique, and from tagAt on a hash of these and the name. It needs
// no secret: an id with the tag of another name is the id of no invocation.
const tagAt = 12

// forCaller returns the id for a request in place of a new plain one.
func forCaller(id msg.InvocationID, r *msg.Request) msg.InvocationID {
	name := r.Marks.Caller()
	if name == "" {
		return id
	}
	unique := sha256.Sum256(id[:])
	unique[0] &= 0x7f // 0xff is for the ids of messages
	copy(id[2:tagAt], unique[:])
	return tagged(id, name)
}

func tagged(id msg.InvocationID, name string) msg.InvocationID {
	tag := sha256.Sum256(append(id[:tagAt:tagAt], name...))
	copy(id[tagAt:], tag[:])
	return id
}

// IsInvocationOf reports whether the invocation with an id, if there is one, was sent by a caller.
func IsInvocationOf(text, name string) bool {
	id, err := msg.ParseInvocationID(text)
	return err == nil && id == tagged(id, name)
}
