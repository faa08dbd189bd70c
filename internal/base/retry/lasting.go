package retry

import "context"

// LastingKey is the key of a value that is not nil in the context of a caller whose retries may never end.
type LastingKey struct{}

// IsLasting reports whether ctx is that of such a caller. A server keeps its idempotency keys while it repeats them.
func IsLasting(ctx context.Context) bool { return ctx.Value(LastingKey{}) != nil }
