package lock

import "github.com/holdfast-io/holdfast/internal/msg"

// This file carries a lock over tail calls. The entity that makes one does not know the keys of the
// holder, so the target decides: the tail call is processed under the lock where the holder has the key,
// and as any other message elsewhere. Such a tail call has Keys, and the holder is the last of its Chain.
// It has no Hold, for which earlier releases would refuse it at other keys.
// See docs/design/locks.md#every-request-of-a-holder-carries-its-lock.

// HolderOf returns the run whose locks a message may use, or zero.
func HolderOf(m *msg.Message) msg.Holder {
	if m.Kind == msg.MessageTailCall && len(m.Keys) > 0 && len(m.Chain) > 0 {
		return m.Chain[len(m.Chain)-1]
	}
	return m.Hold
}

// Continue lets a tail call use the locks that the input of its turn may use.
func Continue(tail, input *msg.Message) {
	holder := HolderOf(input)
	if holder.IsZero() || input.ReplyTo.IsZero() {
		return
	}
	if len(tail.Chain) == 0 {
		tail.Chain = []msg.Holder{holder}
	}
	tail.Keys = input.Keys
	if len(tail.Keys) == 0 {
		tail.Keys = []msg.LockKey{{Ref: input.Target}}
	}
}

// Leave returns a copy of a message for which no holder waits any more.
func Leave(m *msg.Message) *msg.Message {
	left := *m
	left.Keys, left.Chain = nil, nil
	if IsSent(m) {
		left.ReplyTo = msg.ReplyTo{}
	}
	return &left
}

// IsSent reports whether a message is one that a run has sent under locks, or a tail call of such a message. The
// run waits for the reply only so that it does not release the locks earlier.
func IsSent(m *msg.Message) bool {
	holder := HolderOf(m)
	return !holder.IsZero() && m.ReplyTo.Step > 0 && (m.Kind == msg.MessageSend || (m.Kind == msg.MessageTailCall && m.Sent))
}

// IsLast reports whether a message is the tail call with which a holder has returned, or a tail call of that.
// The holder keeps its locks only for the message, whose Keys names all of them.
func IsLast(m *msg.Message) bool {
	holder := HolderOf(m)
	return len(m.Keys) > 0 && !holder.IsZero() && m.ReplyTo.Step == 0 && holder == msg.Holder{Workflow: m.ReplyTo.Target, Run: m.ReplyTo.Run}
}
