package engine

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides how long data stays. It keeps present.expiry, which delays deletions after a restore, a jump of the clock or a new
// IdleTTL (docs/design/clock.md#time-that-does-not-count), and which has the retention of ended runs.
//
// Invariants:
//
//  1. The first record after a change of present.expiry has it, if the format allows that. So no record that is later than
//     a gap is durable without the gap.
//  2. A change only delays deletions. Timers and due rows stay, since each looks at its time again.
//  3. present.expiry has the retention of each workflow with runs in the partition. A start replaces only those of its program.
//  4. No run ends under a retention that the log lacks, if the format allows that.

// recordedExpiry is the durable part of present.expiry.
type recordedExpiry struct {
	last    *msg.Expiry // nil: no record has had one
	isStale bool        // present.expiry has changed since
}

// Expiry returns the facts by which the data of the partition expires.
func (p *Partition) Expiry() msg.Expiry { return p.expiry }

// AdoptExpiry makes the facts durable state, as a record with them does.
func (p *Partition) AdoptExpiry(e *msg.Expiry) {
	p.expiry = *e
	p.recorded = recordedExpiry{last: e}
}

// SetGaps replaces the gaps with a list that includes them.
func (p *Partition) SetGaps(gaps msg.Gaps) {
	if !slices.Equal(gaps, p.expiry.Gaps) {
		p.expiry.Gaps = gaps
		p.recorded.isStale = true
	}
}

// RecordExpiry stores new gaps without waiting for another record.
func (p *Partition) RecordExpiry(now msg.Time, out *Output) {
	p.beginStep(now, out)
	p.recordExpiry()
	p.out = nil
}

func (p *Partition) recordExpiry() {
	if p.recorded.isStale && !p.inactive {
		p.commit(p.record(msg.RecordStep))
	}
}

// assumeTTLs takes the TTLs of data that has recorded none from its due rows, so that an upgrade renews none.
func (p *Partition) assumeTTLs(lifetimes []lifetime) {
	if p.recorded.last != nil {
		return
	}
	p.expiry.TTLs = nil
	for _, l := range lifetimes {
		if !p.kinds[l.kind].isWorkflow() {
			p.expiry.TTLs = append(p.expiry.TTLs, msg.KindTTL{Kind: l.kind, TTL: l.after})
		}
	}
	slices.SortFunc(p.expiry.TTLs, byKind)
}

func byKind(a, b msg.KindTTL) int { return cmp.Compare(a.Kind, b.Kind) }

// deployTTLs notes the TTLs of the program. A new or shorter one counts from now, because the records stand for
// reads only as closely as the earlier TTL has needed.
func (p *Partition) deployTTLs() {
	before := p.expiry.TTLs
	hasEntities := p.stats.Entities > 0

	var ttls []msg.KindTTL
	for n := range p.config.Kinds {
		k := &p.config.Kinds[n]
		if k.IdleTTL <= 0 || k.Form == msg.FormWorkflow {
			continue
		}
		t := msg.KindTTL{Kind: k.Name, TTL: k.IdleTTL}
		if old, known := slices.BinarySearchFunc(before, t, byKind); known && before[old].TTL <= t.TTL {
			t.Since = before[old].Since
		} else if hasEntities {
			t.Since = p.now
		}
		ttls = append(ttls, t)
	}
	slices.SortFunc(ttls, byKind)

	isOnlyAssumed := p.recorded.last == nil && len(ttls) > 0
	if slices.Equal(ttls, before) && !isOnlyAssumed {
		return
	}
	p.expiry.TTLs = ttls
	p.recorded.isStale = true

	// Without entities, the record that creates the first one is early enough.
	if hasEntities {
		p.recordExpiry()
	}
}

// gapsOfRead returns msg.Turn.Gaps for a read. The gap of a restore lasts until the activation.
func (p *present) gapsOfRead() msg.Gaps {
	if gaps := p.expiry.Gaps; p.inactive {
		return gaps.With(msg.Gap{From: gaps.End(), To: p.now})
	}
	return p.expiry.Gaps
}

// idleSince returns the time from which the TTL of an entity counts, given its last use.
func (p *present) idleSince(kind string, used msg.Time) msg.Time {
	for n := range p.expiry.TTLs {
		if t := &p.expiry.TTLs[n]; t.Since > used && t.Kind == kind {
			return t.Since
		}
	}
	return used
}

// The functions below decide how long ended runs stay, also while their workflow has no code.

// retentionOf returns the retention that a program gives a workflow.
func retentionOf(k *msg.Kind, limits *Limits) msg.KindRetention {
	return msg.KindRetention{
		Kind:       k.Name,
		Retention:  cmp.Or(max(k.Retention, 0), limits.WorkflowRetention),
		Tombstones: k.Tombstones,
		Foreign:    k.Foreign,
	}
}

// retention returns that of the instance's code, or else that of the last program which had the code.
func (i *instance) retention(limits *Limits, expiry *msg.Expiry) msg.KindRetention {
	if i.kind != nil {
		return retentionOf(&i.kind.Kind, limits)
	}
	if n, isRecorded := expiry.FindRetention(i.ref.Kind); isRecorded {
		return expiry.Retentions[n]
	}
	return retentionOf(&msg.Kind{Name: i.ref.Kind}, limits) // the partition has not started, as in a transfer
}

// retainedUntil returns the time at which the retention of the oldest ended run is over.
func (i *instance) retainedUntil(limits *Limits, expiry *msg.Expiry) msg.Time {
	r, oldest := i.retention(limits, expiry), i.oldestRun()
	if r.Foreign {
		r.Retention = cmp.Or(ownRetention(oldest), r.Retention)
	}

	until := expiry.Gaps.After(oldest.EndedAt, r.Retention)
	if r.AssumedAt != 0 { // the code gets time to return with a longer retention, or with tombstones
		until = max(until, expiry.Gaps.After(r.AssumedAt, limits.WorkflowRetention))
	}
	return until
}

// deployRetentions notes the retentions of the program, and reports whether a record must have them at once.
// It reads the lifetimes of the last process, so it precedes beginReview.
func (p *Partition) deployRetentions() (isUrgent bool) {
	next := msg.Expiry{Retentions: slices.Clone(p.expiry.Retentions)}
	for n := range p.config.Kinds {
		if k := &p.config.Kinds[n]; k.Form == msg.FormWorkflow {
			next.PutRetention(retentionOf(k, &p.config.Limits))
		}
	}

	// Without instances, the record that creates the first one is early enough.
	hasInstances := !p.cache.isWhole() || p.instances.order.Len() > 0
	for _, rule := range p.checks.fields.Rules() {
		if _, isKnown := next.FindRetention(rule.Kind); hasInstances && rule.Form == msg.FormWorkflow && !isKnown {
			next.PutRetention(p.assumeRetention(rule.Kind))
		}
	}

	if slices.Equal(next.Retentions, p.expiry.Retentions) {
		return false
	}
	p.expiry.Retentions = next.Retentions
	p.recorded.isStale = true
	return hasInstances
}

// assumeRetention returns the retention of a workflow without code that no program has recorded. The head of the rows may have its length.
func (p *Partition) assumeRetention(kind string) msg.KindRetention {
	r := msg.KindRetention{Kind: kind, Retention: p.config.Limits.WorkflowRetention, AssumedAt: p.now}
	if p.cache != nil {
		r.Retention = cmp.Or(p.cache.lifetimeOf(kind), r.Retention)
	}
	return r
}
