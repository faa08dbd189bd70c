package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file encodes the head and the instances of a partition for their rows. load.go decodes them.

// Field numbers of a slice, which is encoded as one message with repeated fields. A row is a slice, and a checkpoint
// of an earlier release is a list of them.
const (
	sliceHeader msg.FieldNumber = iota + 1
	sliceConsumed
	sliceOutbox
	sliceMessage
	sliceRule
	sliceAttempt
	sliceDeadLetter
	sliceAnswer
	sliceInstance
	sliceEntry                    = rows.FieldEntry
	sliceItem                     = rows.FieldItem
	sliceAccepted msg.FieldNumber = iota + 1
	sliceTask
	sliceReminder
	sliceTicket
	sliceRow                    = rows.FieldHeader // only rows have these four
	sliceTotals msg.FieldNumber = iota + 1
	sliceAnswers
	sliceView
)

// saveHead writes the header of the partition, the state of the channels, and the rules of the kinds.
func (p *Partition) saveHead(b []byte, start msg.Index) []byte {
	b, mark := msg.OpenMessage(b, sliceHeader, 32)
	b = msg.AppendUvarintField(b, 1, uint64(p.config.Partition))
	b = msg.AppendUvarintField(b, 2, uint64(start))
	b = msg.AppendTimeField(b, 3, p.time)
	b = msg.AppendUvarintField(b, 4, uint64(p.epoch))
	b = msg.AppendUvarintField(b, 5, uint64(p.config.Partitions))
	b = msg.AppendTimeField(b, 2440, p.answers.Dropped)
	b = msg.AppendExpiryField(b, 2480, p.recorded.last)
	b = msg.CloseMessage(b, mark)
	b = p.channels.Save(b, sliceConsumed, sliceOutbox)
	p.rules.Scan(func(_ string, r msg.KindRule) bool {
		b = msg.AppendKindRuleField(b, sliceRule, &r)
		return true
	})
	return b
}

// saveInstance writes an instance without its inbox, tasks, tickets, reminders and fields.
func saveInstance(b []byte, i *instance, locks *lock.Table) []byte {
	b, mark := msg.OpenMessage(b, sliceInstance, 64+len(i.ref.Key)+len(i.root.Body))
	b = msg.AppendRefField(b, 1, &i.ref)
	b = msg.AppendUvarintField(b, 2, uint64(i.index))
	b = msg.AppendUvarintField(b, 3, uint64(i.version))
	b = msg.AppendTimeField(b, 4, i.touched)
	b = msg.AppendBoolField(b, 5, i.exists)
	b = msg.AppendUvarintField(b, 6, uint64(i.stateVersion))
	b = msg.AppendPayloadField(b, 7, &i.root)
	b = msg.AppendUvarintField(b, 8, uint64(i.rootIndex))
	if w := i.workflow(); w != nil {
		b = msg.AppendWorkflowField(b, 10, w)
	}
	b = locks.Save(b, i.ref, 11, 12)
	if i.owned != nil {
		b = msg.AppendTimeField(b, 1000, i.owned.dated)
	}
	return msg.CloseMessage(b, mark)
}

func saveAccepted(b []byte, a *accepted) []byte {
	m := a.message
	b, mark := msg.OpenMessage(b, sliceAccepted, 64+len(m.Payload.Body))
	b = msg.AppendUvarintField(b, 1, uint64(a.id))
	b = msg.AppendMessageField(b, 2, m)
	b = msg.AppendTimeField(b, 1000, a.since)
	return msg.CloseMessage(b, mark)
}

func saveReminder(b []byte, r *reminder) []byte {
	b, mark := msg.OpenMessage(b, sliceReminder, len(r.Payload.Body))
	b = msg.AppendReminder(b, &r.Reminder)
	if r.late != nil {
		b = msg.AppendTimeField(b, 2000, r.late.time)
		b = msg.AppendUvarintField(b, 2001, uint64(r.late.index))
	}
	return msg.CloseMessage(b, mark)
}
