package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// renewKey keeps the answer to a repeated request for another retention, if its caller may go on retrying for longer
// than that. The record only puts the answer again, which each format allows. See docs/adr/0240.
func (q request) renewKey(id answers.Identity) {
	// The time of an erasure's answer says which other answers it covers.
	if (!q.Lasting && !q.Remote) || q.Identity.IdempotencyKey == "" || q.Operation == msg.OperationErase {
		return
	}

	known := q.p.answers.Find(id)
	if known == nil || !q.p.answers.IsDueForRenewal(known, q.p.now) {
		return
	}
	record := q.p.record(msg.RecordStep)
	record.Answers = append(record.Answers, known.Answer)
	q.p.commit(record)
}
