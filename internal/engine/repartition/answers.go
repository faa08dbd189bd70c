package repartition

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine/answers"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// copyBytesMax bounds the memory of all copies of answers whose target is unknown. It is enough
// for 40,000 sessions in 64 partitions.
const copyBytesMax = 1 << 30

// remembered is an answer with its old partition.
type remembered struct {
	*answers.Entry
	at     msg.Partition
	copies []msg.Partition // old partitions with a copy from the last time that entities were placed
}

// merge adds another entry of the same invocation. The original is the one that is pending,
// has the result, or was completed after the copies were made.
func (a *remembered) merge(other *answers.Entry, at msg.Partition) {
	if other.Pending() || other.Submitted || other.Time > a.Time {
		a.Entry, a.at, at = other, at, a.at
	}
	a.copies = append(a.copies, at)
}

// placeAnswers gives each answer to one partition, and a copy to each other one at which a
// repeat of its request may arrive.
func (j *job) placeAnswers() error {
	copied := 0
	for _, a := range j.collectAnswers() {
		home := j.homeOf(a)
		if a.Pending() {
			j.origins[a.Invocation] = home
		}
		j.apply(home, &msg.Record{Time: a.Time, Answers: []msg.Answer{a.Answer}})
		for _, to := range j.repeatsAt(a) {
			if to != home {
				j.apply(to, &msg.Record{Time: a.Time, Answers: []msg.Answer{copyOf(a.Answer)}})
				copied += a.Bytes
			}
		}
		if copied > copyBytesMax {
			return fmt.Errorf("answers without a stored target need more than %d MiB: earlier versions stored none; "+
				"serve with this version until they have expired (--retention)", copyBytesMax>>20)
		}
	}
	return nil
}

// collectAnswers returns the answers that a client can still ask for, oldest first.
func (j *job) collectAnswers() (list []remembered) {
	last, places := map[msg.SessionID]uint64{}, map[msg.InvocationID]int{}
	for n, p := range j.old {
		t := p.Tables().Answers
		for _, l := range []*answers.List{&t.Ended, &t.Pending} {
			for a := l.Front(); a != nil; a = l.After(a) {
				last[a.Session] = max(last[a.Session], a.SessionNumber)
				if place, known := places[a.Invocation]; known {
					list[place].merge(a, msg.Partition(n))
					continue
				}
				places[a.Invocation] = len(list)
				list = append(list, remembered{Entry: a, at: msg.Partition(n)})
			}
		}
	}
	for _, a := range list {
		// A session repeats only its last request, and only within the guaranteed retention.
		if a.SessionNumber < last[a.Session] || !a.Pending() && j.time-a.Time > msg.Time(j.limits.RetentionMin) {
			a.Session, a.SessionNumber = msg.SessionID{}, 0
		}
		if a.Pending() {
			a.Time = j.time // its copies are kept for the whole retention
		}
	}
	list = slices.DeleteFunc(list, func(a remembered) bool { return !a.isRepeatable() && !a.Submitted && !a.Pending() })
	slices.SortStableFunc(list, func(a, b remembered) int { return cmp.Compare(a.Time, b.Time) })
	return list
}

func (a remembered) isRepeatable() bool { return !a.Session.IsZero() || !a.Idempotency.IsZero() }

// homeOf returns the partition that completes an answer, and has it for requests for the result.
func (j *job) homeOf(a remembered) msg.Partition {
	probable, awaited := j.awaited[a.Invocation]
	switch {
	case a.Pending() && !awaited: // a program has the address in its state, where it cannot be changed
		return a.at.Within(len(j.next))
	case a.Target != msg.Ref{}:
		return j.place(a.Target)
	case a.Pending():
		return j.place(probable)
	}
	return a.at.Within(len(j.next))
}

// repeatsAt returns the partitions at which a repeat of a request may arrive. A partition is a
// hash modulo the number of partitions, so an unknown target keeps its remainder by each common
// divisor of the two numbers, unless its affinity changes.
func (j *job) repeatsAt(a remembered) (list []msg.Partition) {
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
