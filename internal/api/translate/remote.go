package translate

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/courier"
)

// This file shows the requests to other applications as their senders have made them
// (docs/design/calls-between-applications.md#the-calling-side).

// EnclosedRequest returns the request for another application in an input of a kind. The target is nil if it has none.
func EnclosedRequest(served []msg.Kind, kind, handler string, input msg.Payload) (courier.Request, *answer.RemoteTarget) {
	application := courier.ApplicationAmong(served, kind)
	if application == "" || (handler != msg.HandlerRequest && !courier.IsDelivery(&msg.Remote{Name: application}, handler)) {
		return courier.Request{}, nil
	}
	r, ok := courier.ReadRequest(input.Body)
	if !ok {
		return r, nil
	}
	return r, &answer.RemoteTarget{Application: application, Kind: r.Target.Kind, Key: r.Target.Key}
}

// UnwrapLetter replaces the message of a dead letter by the request that it encloses, if there is one.
func UnwrapLetter(served []msg.Kind, letter *answer.DeadLetter, m *msg.Message) {
	if r, to := EnclosedRequest(served, m.Target.Kind, m.Handler, m.Payload); to != nil {
		letter.Remote = to
		letter.Handler = r.Subject
		letter.Input = valueOf(r.Input)
		letter.Sender = r.Sender.String()
	}
}

// isRemoteChild reports whether the runs of a kind stand for those of another application.
func isRemoteChild(d Door, kind string) bool {
	k := kindNamed(d.Describe().Kinds, kind)
	return k != nil && k.IsRemoteChild()
}

// kindNamed returns the kind with a name, or nil.
func kindNamed(kinds []msg.Kind, name string) *msg.Kind {
	if n := slices.IndexFunc(kinds, func(k msg.Kind) bool { return k.Name == name }); n >= 0 {
		return &kinds[n]
	}
	return nil
}
