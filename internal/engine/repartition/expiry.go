package repartition

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// passExpiry gives the new partitions an expiry by which no instance is deleted sooner than in its old one.
func (k *kinds) passExpiry(old, next []*engine.Partition) {
	var merged msg.Expiry
	isFirst := true
	for _, p := range old {
		e := p.Expiry()
		merged.Gaps = merged.Gaps.With(e.Gaps...)
		for _, r := range e.Retentions {
			mergeRetention(&merged, r)
		}

		switch {
		case p.Stats().Entities == 0: // It may not have recorded the last deployment.
		case isFirst:
			merged.TTLs = e.TTLs
			isFirst = false
		default:
			merged.TTLs = commonTTLs(merged.TTLs, e.TTLs)
		}
	}

	// Without a program, a partition of an earlier release has taken the retention of runs for a TTL.
	merged.TTLs = slices.DeleteFunc(slices.Clone(merged.TTLs), func(t msg.KindTTL) bool {
		rule, _ := k.rules.Get(t.Kind)
		return rule.Form == msg.FormWorkflow
	})

	if len(merged.Gaps)+len(merged.TTLs)+len(merged.Retentions) == 0 {
		return
	}
	for _, p := range next {
		p.AdoptExpiry(&merged)
	}
}

// mergeRetention adds the retention of a workflow. Partitions differ if one has not recorded the last deployment.
func mergeRetention(merged *msg.Expiry, r msg.KindRetention) {
	if n, found := merged.FindRetention(r.Kind); found {
		other := merged.Retentions[n]
		r.Retention = max(r.Retention, other.Retention)
		r.Tombstones = r.Tombstones || other.Tombstones
		r.Foreign = r.Foreign || other.Foreign
		r.AssumedAt = max(r.AssumedAt, other.AssumedAt)
	}
	merged.PutRetention(r)
}

// commonTTLs returns the kinds of both lists. The next start takes any other TTL for a new one.
func commonTTLs(a, b []msg.KindTTL) (common []msg.KindTTL) {
	for _, t := range a {
		if n := slices.IndexFunc(b, func(other msg.KindTTL) bool { return other.Kind == t.Kind }); n >= 0 {
			common = append(common, msg.KindTTL{Kind: t.Kind, TTL: max(t.TTL, b[n].TTL), Since: max(t.Since, b[n].Since)})
		}
	}
	return common
}
