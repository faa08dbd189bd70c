package courier

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file tells a child that its cancellation has spared a run which its start has only joined. The engine then
// releases the cancelled parent, which would otherwise wait for the end of a stranger's run.

// sparedOutput returns the output of the delivery of a cancellation, given the body of its answer.
func sparedOutput(body []byte) msg.Payload {
	if !isSpared(body) {
		return msg.Payload{}
	}
	return encode(&crossing.Spared{Joined: true})
}

func isSpared(body []byte) bool {
	answer, err := decode[crossing.Spared](body)
	return err == nil && answer.Joined
}

// releaseParent sends that message to the child of a cancellation.
func (l outbox) releaseParent(e *outboxEntry) {
	child := msg.Ref{Kind: l.to.RemoteChildKind(e.Kind), Key: e.Key}
	l.outcome.Sends = append(l.outcome.Sends, msg.Outgoing{Target: child, Kind: msg.MessageCancel})
}
