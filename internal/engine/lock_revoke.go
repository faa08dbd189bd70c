package engine

import (
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file ends the use of a parent's keys by a child that is terminated or restarted. See docs/design/locks.md#revoking-a-stopped-child.

// mayUseBorrowedKeys reports whether requests of the run or of its descendants may be under way to keys of its
// parent. The first entry of its journal only requests the lent keys.
func (f runRecord) mayUseBorrowedKeys() bool {
	borrowed, _ := lock.Split(f.w.Locks)
	return len(borrowed) > 0 && f.i.entries() > 1
}

// seizeKeys writes into the record that a run loses its locks before its code has ended.
func (f runRecord) seizeKeys() {
	if !f.mayUseBorrowedKeys() {
		f.p.unlockKeys(f.Record, f.i, f.w)
		return
	}
	borrowed, own := lock.Split(f.w.Locks)
	f.p.sendToKey(f.Record, lock.Revocation(f.i.holder(f.w), borrowed, own), 0)
	f.w.Locks = nil
}

// revoke is seizeKeys for a run that ends with an error. The workflows that wait for the run get the error only
// after the revocation, because they may use the same keys next.
func (f runRecord) revoke(err *msg.Error) {
	borrowed, _ := lock.Split(f.w.Locks)
	var others []msg.ReplyTo
	for _, to := range f.w.Callers {
		if !to.Workflow() {
			others = append(others, to)
			continue
		}
		m := lock.Revocation(f.i.holder(f.w), borrowed, nil)
		m.ReplyTo = to
		m.Err = err
		m.Traceparent = f.w.Traceparent
		f.p.sendToKey(f.Record, m, 0)
	}

	f.w.Callers = others
	f.seizeKeys()
}

// dismissRevoked writes that the revoked run which waits for a message goes on. It returns the message without its
// caller and its lock, so that it waits for the holder like any sent one.
func (h holderRecord) dismissRevoked(m *msg.Message) *msg.Message {
	var answer msg.Answer
	if !lock.IsSent(m) {
		answer.Err = msg.Errorf(msg.CodeConflict, "the run has lost the lock of %s: the tail call of its request waits for the holder", m.Target)
	}
	h.p.sendReply(h.Record, m.Target, &m.ReplyTo, &answer, m.Traceparent)
	left := lock.Leave(m)
	left.Hold, left.ReplyTo = msg.Holder{}, msg.ReplyTo{}
	return left
}

// release is a message that releases locks, in one of the partitions that it visits.
type release struct {
	*msg.Message
	p *Partition
}

// visitKeys processes the keys in this partition. It returns the place of the next key, and whether a
// revocation has returned to its workflow.
func (m release) visitKeys() (next int, returned bool) {
	for next = lock.PlaceOf(m.Message, m.Target); !returned && m.p.locks.IsHere(m.Message, next); next++ {
		switch key := m.Keys[next]; {
		case key.Ref == m.Hold.Workflow:
			returned = true
		case lock.IsBorrowed(key):
			m.revokeAt(key.Ref)
		default:
			m.p.releaseLock(key.Ref, m.Hold, lock.HeirOf(m.Message))
		}
	}
	return next, returned
}

// revokeAt lets a real key refuse the requests of the run and of its descendants.
func (m release) revokeAt(key msg.Ref) {
	changes := m.p.locks.KeyOf(key).Revoke(m.Hold)
	if len(changes) == 0 {
		return
	}
	r := m.p.record(msg.RecordStep)
	r.Instance = key
	r.Locks = append(r.Locks, changes...)
	m.p.commit(r)
	m.p.resumeInputsAt(key)
}
