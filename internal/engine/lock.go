package engine

import (
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file chooses the next input of a queue, and gives and releases locks. Package lock
// stores the locks and prepared events, and decides about a single input.
//
// A lock belongs to a key of a space, and covers the instances with this key of all kinds
// in the space. Requests for the lock wait in the queue of its owner: the instance whose
// kind has the name of the space. For a kind without affinity that is the locked entity
// itself.

// coveredInstances yields the instances that the lock of a key covers. Only those in memory can have work.
func (p *Partition) coveredInstances(key msg.Ref) iter.Seq[*instance] {
	return func(yield func(*instance) bool) {
		for ref := range p.locks.Members(key) {
			if i := p.instances.get(ref); i != nil && !yield(i) {
				return
			}
		}
	}
}

// fence is the state of a lock that inputs of an instance may have to wait for.
type fence struct {
	key     *lock.Key
	request *input // the request for the lock that is first in the queue of its owner; nil: none, or the instance is the owner
}

// fenceOf returns the state of the lock that covers an instance.
func (p *Partition) fenceOf(i *instance) fence {
	f := fence{key: p.locks.KeyOf(i.ref)}
	if p.locks.Requests == 0 {
		return f
	}
	if owner := p.instances.get(p.locks.Of(i.ref)); owner != nil && owner != i && owner.live != nil && owner.live.queue.Len() > 0 {
		if first := *owner.live.queue.At(0); first.message.Kind == msg.MessageLockRequest {
			f.request = first
		}
	}
	return f
}

// nextInput removes and returns the first input of a queue that may begin, or nil if all
// have to wait. The others keep their order.
func (p *Partition) nextInput(i *instance) *input {
	l := i.live
	if p.locks.IsIdle() {
		l.passed = 0
		in := p.queues.pop(i)
		if in.refused = nil; !in.message.Hold.IsZero() && !in.mayBeDeferred() {
			in.refused = (*lock.Key)(nil).Refuse(in.message, in.target.ref, in.reads())
		}
		return in
	}
	f := p.fenceOf(i)
	for ; l.passed < l.queue.Len(); l.passed++ {
		in := *l.queue.At(l.passed)
		switch verdict := p.judgeInput(in, &f); {
		case verdict == lock.Passes, verdict == lock.Begins && l.passed == 0:
		case f.key.Covers(in.message, in.reads()): // it waits for an event of its holder
			p.deadlocks.watchInput(in)
			continue
		case in.message.Hold.IsZero() && keepsLocks(in.message), // its holder must not wait for another one
			f.key.KeepsRevoked(in.message): // the holder may wait for the lent keys of its caller
			in.leaveLocks(p)
			p.deadlocks.watchInput(in)
			continue
		case f.key.WouldDeadlock(in.message):
			in.refused = msg.Errorf(msg.CodeWouldDeadlock, "deadlock: the workflow that holds the lock of %s waits for this request", i.ref)
		case l.ahead == 0:
			p.deadlocks.watchInput(in)
			l.passed = l.queue.Len() // the inputs behind it wait, too
			return nil
		default:
			p.deadlocks.watchInput(in)
			continue
		}
		passed := l.passed
		in = p.queues.remove(i, passed)
		l.passed = passed
		return in
	}
	return nil
}

// judgeInput returns whether locks and prepared events let an input begin, let it pass
// others that wait, or make it wait.
func (p *Partition) judgeInput(in *input, f *fence) (verdict lock.Verdict) {
	verdict, in.refused = p.locks.Judge(f.key, &lock.Input{Message: in.message, At: in.target.ref, Reads: in.reads(),
		Behind: f.request != nil && f.request.order < in.order, Kept: in.mayBeDeferred()})
	if verdict == lock.Begins && in.message.Kind == msg.MessageLockRequest && p.isBusy(f.key, in.target) {
		return lock.Waits
	}
	return verdict
}

// mayBeDeferred reports whether an input is a message that its machine may have deferred. No record tells.
func (in *input) mayBeDeferred() bool {
	return in.inbox > 0 && in.message.Kind == msg.MessageSend && in.target.kind.isMachine()
}

// keepsLocks reports whether a run keeps its locks until a message is processed, although its code does not wait for that.
func keepsLocks(m *msg.Message) bool { return lock.IsSent(m) || lock.IsLast(m) }

// leaveLocks lets the run that keeps its locks for an input end without it. After a crash the run may
// be told again, which changes nothing.
func (in *input) leaveLocks(p *Partition) {
	r := p.record(msg.RecordStep)
	if p.locks.KeyOf(in.target.ref).KeepsRevoked(in.message) {
		in.message = holderRecord{r, p}.dismissRevoked(in.message)
	} else {
		in.message = holderRecord{r, p}.dismiss(in.message)
	}
	p.commit(r)
}

// holderRecord is a record with a message for which a run may keep its locks.
type holderRecord struct {
	*msg.Record
	p *Partition
}

// dismiss writes that the holder need not keep its locks for a message, and returns the message without them.
func (h holderRecord) dismiss(m *msg.Message) *msg.Message {
	if lock.IsSent(m) {
		h.p.sendReply(h.Record, m.Target, &m.ReplyTo, &msg.Answer{}, m.Traceparent)
	} else {
		h.p.sendToKey(h.Record, lock.Release(lock.HolderOf(m), m.Keys), 0)
	}
	return lock.Leave(m)
}

// passLocks lets the tail call of a turn use the locks of the turn's input. A workflow cannot use them,
// and may run for long or need the same keys, so no holder keeps them for its start.
func (h holderRecord) passLocks(tail, input *msg.Message) {
	switch {
	case !h.p.kinds[tail.Target.Kind].isWorkflow():
		lock.Continue(tail, input)
	case keepsLocks(input):
		tail.ReplyTo, tail.Chain = h.dismiss(input).ReplyTo, nil
	}
}

// lendLocks lets the tail call of a run be processed under the run's locks, or under those of its parent.
func (f runRecord) lendLocks(tail *msg.Message) {
	if len(f.w.Locks) == 0 || lock.Borrows(f.w) {
		tail.Hold = f.w.Hold
		return
	}
	tail.Hold = f.i.holder(f.w)
	tail.Keys, tail.Chain = f.w.Locks, []msg.Holder{tail.Hold}
}

// isBusy reports whether a handler runs or an event is prepared at an instance that a lock
// covers.
func (p *Partition) isBusy(key *lock.Key, owner *instance) bool {
	for i := range p.coveredInstances(owner.ref) {
		if i.live != nil && i.live.running != nil || i.initialising() {
			return true
		}
	}
	return key.HasPrepared()
}

// resumeInputsAt starts inputs that waited at a key, after its lock or a prepared event has
// changed. It starts the owner of the lock last, so that inputs that came before a request
// for the lock also begin before it.
func (p *Partition) resumeInputsAt(key msg.Ref) {
	for i := range p.coveredInstances(key) {
		if i.ref != key {
			p.resumeQueue(i)
		}
	}
	if owner := p.instances.get(key); owner != nil {
		p.resumeQueue(owner)
	}
}

// resumeQueue examines all inputs of an instance again, and starts the next one.
func (p *Partition) resumeQueue(i *instance) {
	if i.live != nil {
		i.live.passed = 0
		p.startNext(i)
	}
}

// resumeLockRequest starts the lock request that waited for a run of an instance to end.
func (p *Partition) resumeLockRequest(i *instance) {
	if p.locks.Requests == 0 {
		return
	}
	if owner := p.instances.get(p.locks.Of(i.ref)); owner != nil && owner != i {
		p.resumeQueue(owner)
	}
}

// lockKeys writes the request of a workflow's run for locks into a record. It reports
// whether it has changed the header w.
func (p *Partition) lockKeys(r *msg.Record, i *instance, w *msg.Workflow, want *msg.LockKeys, traceparent string) bool {
	if want.Release {
		p.unlockKeys(r, i, w)
		return true
	}
	to := msg.ReplyTo{Origin: p.config.Partition, Target: i.ref, Run: w.Run, Step: want.Step}
	keys := make([]msg.LockKey, len(want.Keys))
	var borrowed []msg.LockKey
	for n, k := range want.Keys {
		k.Ref = p.locks.Of(k.Ref)
		if lock.Borrows(w) {
			borrowed = append(borrowed, msg.LockKey{Ref: k.Ref})
			k.Ref = lock.Lent(k.Ref, w)
		}
		keys[n] = k
	}
	keys = p.locks.Sort(keys)
	if err := p.locks.CheckRequest(w, keys); err != nil || len(keys) == 0 {
		p.sendReply(r, i.ref, &to, &msg.Answer{Err: err}, traceparent)
		return false
	}
	w.Locks = lock.WithBorrowed(p.locks.Sort(borrowed), keys)
	p.sendToKey(r, lock.Request(i.holder(w), keys, to, want.Deadline, traceparent), 0)
	return true
}

// unlockKeys writes into a record that a run releases its locks, also those that it has
// requested and does not hold yet.
func (p *Partition) unlockKeys(r *msg.Record, i *instance, w *msg.Workflow) {
	if _, own := lock.Split(w.Locks); len(own) > 0 {
		p.sendToKey(r, lock.Release(i.holder(w), own), 0)
		w.Locks = nil
	}
}

// holder returns the holder as which a run of a workflow holds locks.
func (i *instance) holder(w *msg.Workflow) msg.Holder { return msg.Holder{Workflow: i.ref, Run: w.Run} }

// receiveRelease releases the locks that a message names in this partition, and passes the
// message on to the next one.
func (p *Partition) receiveRelease(m *msg.Message) {
	place, returned := release{m, p}.visitKeys()
	r := p.record(msg.RecordStep)
	r.Consumed = append(r.Consumed, m.ID)
	if returned && !m.ReplyTo.IsZero() {
		p.sendReply(r, m.Sender, &m.ReplyTo, &msg.Answer{Err: m.Err}, m.Traceparent)
	}
	if place < len(m.Keys) {
		p.sendToKey(r, m, place)
	}
	p.commit(r)
}

// releaseLock releases the lock of a key that a run holds, and removes its requests for the
// lock. The heir gets the lock, unless it is zero.
func (p *Partition) releaseLock(key msg.Ref, h, heir msg.Holder) {
	i := p.findInstance(key)
	if i == nil {
		return
	}
	p.queueInbox(i)
	for n := 0; i.live != nil && n < i.live.queue.Len(); n++ {
		if m := (*i.live.queue.At(n)).message; m.Kind == msg.MessageLockRequest && m.Hold == h {
			p.dropInput(p.queues.remove(i, n))
			n--
		}
	}
	if held := p.locks.KeyOf(key).Holder(h); held != nil {
		r := p.recordOf(i)
		r.Locks = append(r.Locks, msg.LockChange{Holder: h, Released: true})
		if !heir.IsZero() {
			r.Locks = append(r.Locks, msg.LockChange{Holder: heir, Shared: held.Shared, Updates: held.Updates})
		}
		p.commit(r)
	}
	p.resumeInputsAt(key)
}

// listLocks replies with a page of the locked keys.
func (q request) listLocks() {
	p, r := q.p, q.Request
	var list []msg.Lock
	for _, k := range p.locks.Locks(r.After, r.Limit) {
		list = append(list, msg.Lock{Key: k.Ref, Holders: slices.Clone(k.Holders), Waiting: p.findInstance(k.Ref).lockRequests()})
	}
	q.reply(p.index, msg.Reply{Found: true, Locks: list})
}

// lockRequests returns the number of lock requests that wait at an owner, which may be nil.
func (i *instance) lockRequests() int {
	if i == nil || i.live == nil {
		return 0
	}
	return int(i.live.requests)
}

// releaseLock takes a lock away from one holder, or from all. Later operations of these
// holders at the key are refused, and waiting inputs begin.
func (q request) releaseLock() {
	p, r := q.p, q.Request
	key := p.locks.Of(r.Target)
	record := p.record(msg.RecordStep)
	record.Instance = key
	if k := p.locks.KeyOf(key); k != nil {
		for _, h := range k.Holders {
			if r.Holder.IsZero() || r.Holder == h.Holder {
				record.Locks = append(record.Locks, msg.LockChange{Holder: h.Holder, Released: true})
			}
		}
	}
	if len(record.Locks) == 0 {
		q.reply(p.index, msg.Reply{Err: msg.NotFound("%s has no lock of this holder", r.Target)})
		return
	}
	p.commit(record)
	q.reply(record.Index, msg.Reply{Found: true})
	p.resumeInputsAt(key)
}
