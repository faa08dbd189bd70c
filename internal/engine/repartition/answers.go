package repartition

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// remembered is an answer with its old partition.
type remembered struct {
	msg.Answer
	time   msg.Time
	number uint64 // orders the answers of one time
	at     msg.Partition
	copies []msg.Partition // old partitions with a copy from the last time that entities were placed
}

func (a *remembered) isPending() bool { return a.Status == msg.StatusPending }

// merge adds another entry of the same invocation. The original is the one that is pending,
// has the result, or was completed after the copies were made.
func (a *remembered) merge(other *remembered) {
	at := other.at
	if other.isPending() || other.Submitted || other.time > a.time {
		a.Answer, a.time, a.at, at = other.Answer, other.time, at, a.at
	}
	a.copies = append(a.copies, at)
}

// placeAnswers gives each answer to one partition, oldest first, and a copy to each other one at which a
// repeat of its request may arrive.
func (j *job) placeAnswers() {
	if slices.ContainsFunc(j.old, func(p *engine.Partition) bool { return p.Tables().Answers.PendingLen() > 0 }) {
		j.noteAwaited()
	}
	j.noteAnswers()
	j.mergeAnswers()
	j.notes.scan(noteTime, func(value []byte) { j.placeAnswer(decodeRemembered(value)) })
}

func (j *job) placeAnswer(a *remembered) {
	home := j.homeOf(a)
	if a.isPending() {
		j.notes.setOrigin(a.Invocation, home)
	}
	j.apply(home, &msg.Record{Time: a.time, Answers: []msg.Answer{a.Answer}})
	j.spill(home)
	for _, to := range j.repeatsAt(a) {
		if to != home {
			j.apply(to, &msg.Record{Time: a.time, Answers: []msg.Answer{copyOf(a.Answer)}})
			j.spill(to)
		}
	}
}

// noteAnswers sorts the answers of all partitions by invocation.
func (j *job) noteAnswers() {
	var number uint64
	for n, p := range j.old {
		j.config.Progress("sorting", n, len(j.old))
		for a := range p.Answers {
			number++
			one := remembered{Answer: a.Answer, time: a.Time, number: number, at: msg.Partition(n)}
			if j.notes.set(numbered(keyOf(noteAnswer, a.Invocation), number), one.encode()); !a.Session.IsZero() {
				j.notes.set(numbered(keyOf(noteSession, a.Session), a.SessionNumber), []byte{})
			}
		}
	}
}

// mergeAnswers sorts the answers that a client can still ask for by time.
func (j *job) mergeAnswers() {
	var last *remembered
	j.notes.scan(noteAnswer, func(value []byte) {
		a := decodeRemembered(value)
		if last != nil && last.Invocation == a.Invocation {
			last.merge(a)
			return
		}
		j.noteMerged(last)
		last = a
	})
	j.noteMerged(last)
}

// noteMerged notes an answer, which may be nil, if it is still of use.
func (j *job) noteMerged(a *remembered) {
	if a == nil {
		return
	}
	// A session repeats only its last request, and only within the guaranteed retention.
	if !a.Session.IsZero() && (!a.isPending() && j.time-a.time > msg.Time(j.limits.RetentionMin) || j.notes.isSuperseded(&a.Answer)) {
		a.Session, a.SessionNumber = msg.SessionID{}, 0
	}
	if a.isPending() {
		a.time = j.time // its copies are kept for the whole retention
	}
	if a.isRepeatable() || a.Submitted || a.isPending() {
		j.notes.set(numbered(numbered(noteTime, uint64(a.time)), a.number), a.encode())
	}
}

func (a *remembered) isRepeatable() bool { return !a.Session.IsZero() || !a.Idempotency.IsZero() }

// homeOf returns the partition that completes an answer, and has it for requests for the result.
func (j *job) homeOf(a *remembered) msg.Partition {
	target := a.Target
	if a.isPending() {
		probable, awaited := j.notes.awaited(a.Invocation)
		switch {
		case !awaited: // a program has the address in its state, where it cannot be changed; the reply goes on to this partition
			return a.Invocation.Partition().Within(len(j.next))
		case target == msg.Ref{}:
			return j.place(probable)
		}
	}
	if target == (msg.Ref{}) {
		return a.at.Within(len(j.next))
	}
	return j.place(target)
}

// repeatsAt returns the partitions at which a repeat of a request may arrive. A partition is a
// hash modulo the number of partitions, so an unknown target keeps its remainder by each common
// divisor of the two numbers, unless its affinity changes.
func (j *job) repeatsAt(a *remembered) (list []msg.Partition) {
	switch {
	case !a.isRepeatable():
		return nil
	case a.Target != msg.Ref{}:
		return []msg.Partition{j.place(a.Target)}
	}
	divisor := 1
	if len(j.kinds.changed) == 0 {
		divisor = greatestDivisor(len(j.old), len(j.next))
	}
	possible := make([]bool, divisor) // by remainder
	for _, p := range append(a.copies, a.at) {
		possible[p.Within(divisor)] = true
	}
	for p := range j.next {
		if possible[p%divisor] {
			list = append(list, msg.Partition(p))
		}
	}
	return list
}

func greatestDivisor(a, b int) int {
	for b > 0 {
		a, b = b, a%b
	}
	return a
}

// copyOf returns an answer that only repeats find. Nothing would complete a pending copy, so it
// is an error; a repeated submission gets the invocation id as usual.
func copyOf(a msg.Answer) msg.Answer {
	if a.Submitted = false; a.Status == msg.StatusPending {
		a.Status, a.Err = msg.StatusFailed, msg.Errorf(msg.CodeConflict,
			"the request was in progress when the entities were placed anew: it continues, but a repeat cannot get its result")
	}
	return a
}
