package service

import (
	"cmp"
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// warnOfLargeRoot names the first entity of the kind whose root passes half of its limit. At the limit, only
// the callers of the failing updates would learn of it.
func (k *servedKind) warnOfLargeRoot(ctx context.Context, entity msg.Ref, bytes int) {
	limit := msg.StateBytesDefault
	if k.options != nil {
		limit = cmp.Or(k.options.StateBytesMax, limit)
	}
	if bytes <= limit/2 || k.warnedOfRoot.Swap(true) {
		return
	}

	program.Advice(ctx).WarnContext(ctx,
		"a state has passed half of the size at which its updates fail: keep growing data in a holdfast.List or holdfast.Map; "+
			"a slice or map field of the state can become one without a migration",
		"kind", entity.Kind, "key", entity.Key, "bytes", bytes, "limit", limit)
}
