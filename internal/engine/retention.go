package engine

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file decides how long ended runs stay, also while their workflow has no code.
//
// Invariants:
//
//  1. present.expiry has the retention of each workflow with runs in the partition. A start replaces only those of its program.
//  2. No run ends under a retention that the log lacks, if the format allows that; see expiry.go.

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
