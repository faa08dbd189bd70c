package translate

import (
	"encoding/base64"

	"github.com/holdfast-io/holdfast/internal/engine/deadletter"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// deadLetterPageBytes limits the inputs in a page of dead letters, except the first,
// because 1,000 of the largest do not fit into memory. 16 MiB are two inputs of the
// largest size, or 1,000 of 16 KiB.
const deadLetterPageBytes = 16 << 20

// pageOf returns a page of a list. The request asked for one entry more than the page
// has, which shows whether another page follows.
func pageOf(r *msg.Request, reply *msg.Reply, served []msg.Kind) any {
	limit := r.Limit - 1
	switch r.Operation {
	case msg.OperationParked:
		page, next := cut(reply.Parked, limit)
		return &answer.ParkedPage{Parked: each(page, parkedEntity), Next: next}
	case msg.OperationLocks:
		page, next := cut(reply.Locks, limit)
		return &answer.LockPage{Locks: each(page, lockOf), Next: next}
	case msg.OperationDeadLetters:
		page, next := cut(reply.DeadLetters, min(limit, deadLettersIn(reply.DeadLetters)))
		letters := each(page, deadLetterOf)
		for n := range letters {
			UnwrapLetter(served, &letters[n], &page[n].Message)
		}
		return &answer.DeadLetterPage{DeadLetters: letters, Next: next}
	}
	page, next := cutKeys(reply.Keys, limit)
	return &answer.KeyPage{Entities: append([]string{}, page...), Next: next}
}

// cut returns the first entries of a list, and a cursor if more entries follow.
func cut[T any, P interface {
	*T
	Place() string
}](list []T, limit int) (page []T, next string) {
	if len(list) <= limit {
		return list, ""
	}
	return list[:limit], cursor(P(&list[limit-1]).Place())
}

// cutKeys returns the first keys of a list, and the last of them if more keys follow.
func cutKeys(keys []string, limit int) (page []string, next string) {
	if len(keys) <= limit {
		return keys, ""
	}
	return keys[:limit], keys[limit-1]
}

// deadLettersIn returns the number of dead letters whose inputs fit into a page, at
// least one.
func deadLettersIn(list []msg.DeadLetter) int {
	bytes := 0
	for n := range list {
		bytes += len(list[n].Message.Payload.Body)
		if n > 0 && bytes > deadLetterPageBytes {
			return n
		}
	}
	return len(list)
}

func parkedEntity(p *msg.Parked) answer.ParkedEntity {
	return answer.ParkedEntity{Kind: p.Target.Kind, Key: p.Target.Key, Parked: parkedOf(p)}
}

func parkedOf(p *msg.Parked) answer.Parked {
	return answer.Parked{Reason: p.Reason, Since: p.Since.Std(), Waiting: p.Waiting, Unfit: p.Unfit}
}

func lockOf(l *msg.Lock) answer.Lock {
	return answer.Lock{Kind: l.Key.Kind, Key: l.Key.Key, Waiting: l.Waiting, Holders: each(l.Holders, func(h *msg.LockHolder) answer.LockHolder {
		return answer.LockHolder{Workflow: h.Holder.Workflow.Kind, ID: h.Holder.Workflow.Key, Run: uint64(h.Holder.Run), Shared: h.Shared, Since: h.Since.Std()}
	})}
}

func deadLetterOf(l *msg.DeadLetter) answer.DeadLetter {
	shown := answer.DeadLetter{
		ID: l.ID.String(), Kind: l.Message.Target.Kind, Key: l.Message.Target.Key, Handler: l.Message.Handler,
		Input: valueOf(InputOf(l.Message.Target, l.Message.Handler, l.Message.Payload)), Reason: deadletter.Reason(l), Time: l.Time.Std(),
	}
	if len(l.State.Body) > 0 {
		shown.State = valueOf(Redact(l.Message.Target, l.State))
	}
	return shown
}

// cursor encodes the place at which the next page begins, as opaque text.
func cursor(place string) string { return base64.RawURLEncoding.EncodeToString([]byte(place)) }

// ParseCursor returns the place after which a page begins. Empty text is the first page.
func ParseCursor(text string) (place string, err *msg.Error) {
	raw, decodeErr := base64.RawURLEncoding.DecodeString(text)
	if decodeErr != nil {
		return "", msg.Invalid("after is %.100q, want the next of the previous page, unchanged", text)
	}
	return string(raw), nil
}
