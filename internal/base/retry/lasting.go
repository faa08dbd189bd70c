package retry

import "context"

// LastingKey is the key of a Lasting in a context.
type LastingKey struct{}

// Lasting is a caller whose retries may never end. A server keeps its idempotency keys while it repeats them.
type Lasting interface {
	// MayRepeat reports whether the caller itself may have sent a key before.
	MayRepeat(key string) bool
}

// IsLasting reports whether a request with an idempotency key may be the repeat of a Lasting in ctx.
func IsLasting(ctx context.Context, key string) bool {
	caller, ok := ctx.Value(LastingKey{}).(Lasting)
	return ok && caller.MayRepeat(key)
}
