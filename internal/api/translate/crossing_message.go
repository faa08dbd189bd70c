package translate

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// This file answers the message of another application at the end of its update, which saves the sender a request.

// awaitsEnd reports whether the answer to an accepted request waits for its update. Without a key, the call that
// waits would be a second update.
func (p *Parsed) awaitsEnd(d Door, accepted *msg.Request) bool {
	if !p.UntilEnd || !p.Remote || p.Operation != client.Submit || p.IdempotencyKey == "" || accepted.NotBefore != 0 {
		return false
	}
	k := kindNamed(d.Describe().Kinds, p.Kind)
	return k != nil && k.Form == msg.FormEntity
}

// awaitEnd makes the call that a sender would make after a plain acceptance, and returns the answer to the submission.
func awaitEnd(ctx context.Context, d Door, submission *Parsed, now func() time.Time, id msg.InvocationID, plain Result) (Result, *msg.Error) {
	call := *submission
	call.Operation = client.Call

	switch _, err := Exchange(ctx, d, &call, now); {
	case err == nil:
	case OutcomeOf(err) != crossing.Answer: // The sender would take this error for a refusal of its message.
		return plain, nil
	case err.Unapplied:
		return Result{}, err
	}

	// After any other error the update has had an effect, or this application has the dead letter.
	ended := answer.Submitted{InvocationID: id.String(), Ended: true}
	plain.Body, _ = answer.Encode(&ended) // A text and a flag always encode.
	return plain, nil
}
