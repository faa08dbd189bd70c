package ingress

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file divides an await among the partitions of its starts, and merges their replies
// (docs/design/calls-between-applications.md#the-called-side).
//
// Each partition is first asked without a wait. So one reply has the ends of all partitions, and a partition that cannot
// be reached differs from one in which nothing has ended. A second request then waits in each partition.

const (
	// lookPatience is how long the ends of some partitions wait for the first replies of the others.
	lookPatience = 100 * time.Millisecond
	// failurePatience is how long the other partitions may still report an end after one has failed. Its caller thus asks a
	// broken partition once in that time. A partition that is silent for so long counts as unavailable.
	failurePatience = time.Second
)

// age is the time for which an await has lasted.
type age uint8

const (
	ageUnknown age = iota // of Send, which has no timers: it waits for all first replies, and reports a failure at once
	ageNew
	ageImpatient // lookPatience has passed
	ageOld       // failurePatience has passed
)

// awaiting is an await in progress. Its waiter gets one reply, unless it is abandoned.
type awaiting struct {
	ingress *Ingress
	waiter  msg.Waiter
	waits   bool
	parts   []*awaitPart // in the order of their first starts

	mu     sync.Mutex
	age    age
	silent int  // parts without a first reply
	failed int  // parts with an error
	ended  bool // a part has an end
	done   bool
}

// awaitPart has the starts of an await in one partition.
type awaitPart struct {
	of        *awaiting
	partition msg.Partition
	request   msg.Request // without Wait; the partition gets copies

	// Guarded by of.mu.
	asked    bool // a request has no reply yet
	answered bool // one has had a reply
	reply    msg.Reply
}

var _ msg.Waiter = (*awaitPart)(nil)

// replyChannel is a waiter with room for one reply.
type replyChannel chan msg.Reply

// Answer implements msg.Waiter.
func (c replyChannel) Answer(r msg.Reply) { c <- r }

// await is Do for an admitted await. The deadline of ctx is no error: the reply then counts the unavailable starts.
func (i *Ingress) await(ctx context.Context, r *msg.Request) msg.Reply {
	replies := make(replyChannel, 1)
	a := i.beginAwait(r, replies, ageNew)
	defer a.abandon()
	defer time.AfterFunc(lookPatience, func() { a.reach(ageImpatient) }).Stop()
	defer time.AfterFunc(failurePatience, func() { a.reach(ageOld) }).Stop()

	select {
	case reply := <-replies:
		return reply
	case <-i.broken:
		return msg.Reply{Err: i.failure}
	case <-ctx.Done():
	}
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return msg.Reply{Err: ErrLeft}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	return a.merge(true)
}

// beginAwait sends the first request to each partition of an admitted await.
func (i *Ingress) beginAwait(r *msg.Request, w msg.Waiter, first age) *awaiting {
	a := &awaiting{ingress: i, waiter: w, waits: r.Wait, age: first}
	byPartition := map[msg.Partition]*awaitPart{}
	run := msg.Request{Target: r.Target}
	for _, start := range r.Starts {
		run.Target.Key = start.ID
		p := i.partition(&run)
		part := byPartition[p]
		if part == nil {
			part = &awaitPart{of: a, partition: p, asked: true}
			part.request = msg.Request{Operation: msg.OperationAwait, Mode: r.Mode, Target: r.Target}
			i.name(p, &part.request)
			byPartition[p] = part
			a.parts = append(a.parts, part)
		}
		part.request.Starts = append(part.request.Starts, start)
	}

	a.silent = len(a.parts)
	for _, part := range a.parts {
		part.ask(false)
	}
	return a
}

// ask sends the request of a part to its partition.
func (p *awaitPart) ask(wait bool) {
	r := p.request
	r.Wait = wait
	a := p.of
	a.ingress.sendTo(p.partition, &r, p)

	// The await may have ended before the partition got this request, which would then stay there without a caller.
	a.mu.Lock()
	isLate := a.done && p.asked
	a.mu.Unlock()
	if isLate {
		p.leave()
	}
}

func (p *awaitPart) leave() { p.of.ingress.abandon(&sent{p.partition, p.request.Invocation, p}) }

// Answer implements msg.Waiter.
func (p *awaitPart) Answer(r msg.Reply) {
	a := p.of
	a.mu.Lock()
	if !p.answered {
		a.silent--
	}
	if r.Err != nil {
		a.failed++
	}
	a.ended = a.ended || r.HasEnds()
	p.asked = false
	p.answered = true
	p.reply = r
	a.mu.Unlock()

	a.advance()
}

// reach notes that some time has passed.
func (a *awaiting) reach(now age) {
	a.mu.Lock()
	a.age = max(a.age, now)
	a.mu.Unlock()

	a.advance()
}

// advance replies if the await is over, and otherwise lets the partitions wait that have nothing to report. It sends
// without the lock, because a partition may reply at once.
func (a *awaiting) advance() {
	a.mu.Lock()
	if a.done || (a.silent > 0 && a.age < ageImpatient) {
		a.mu.Unlock()
		return
	}

	if a.isOver() {
		// A partition that is only slower than the others is no trouble.
		reply := a.merge(a.age == ageOld)
		open := a.finish()
		a.mu.Unlock()
		for _, part := range open {
			part.leave()
		}
		a.waiter.Answer(reply)
		return
	}

	var idle []*awaitPart
	for _, part := range a.parts {
		if a.waits && !part.asked && part.reply.Err == nil {
			part.asked = true
			idle = append(idle, part)
		}
	}
	a.mu.Unlock()
	for _, part := range idle {
		part.ask(true)
	}
}

// isOver reports whether the caller should get its reply now. The caller holds the lock.
func (a *awaiting) isOver() bool {
	switch {
	case a.ended, a.failed == len(a.parts):
		return true
	case a.waits && a.failed == 0:
		return false
	case !a.waits && a.silent == 0:
		return true
	}
	return a.age == ageOld || a.age == ageUnknown
}

// merge returns the reply for the caller. It has an error only if each partition has one. The caller holds the lock.
func (a *awaiting) merge(countsSilent bool) (merged msg.Reply) {
	if a.failed == len(a.parts) {
		return msg.Reply{Err: a.parts[0].reply.Err}
	}

	unavailable, bytes := 0, 0
	for _, part := range a.parts {
		if part.reply.Err != nil || (countsSilent && !part.answered) {
			unavailable += len(part.request.Starts)
		}
		reply := part.reply
		for _, end := range reply.TakeEnds() {
			if bytes < msg.EndsBytesMax {
				merged.AddEnd(end)
				bytes += end.Size()
			}
		}
	}
	merged.SetUnavailable(unavailable)
	return merged
}

// finish ends the await, and returns the parts whose partitions still have a request. The caller holds the lock.
func (a *awaiting) finish() (open []*awaitPart) {
	for _, part := range a.parts {
		if part.asked && !a.done {
			open = append(open, part)
		}
	}
	a.done = true
	return open
}

// abandon ends the await without a reply, unless it has had one.
func (a *awaiting) abandon() {
	a.mu.Lock()
	open := a.finish()
	a.mu.Unlock()
	for _, part := range open {
		part.leave()
	}
}
