package workflow

import (
	"context"
	"strconv"
	"sync"
)

// Keys holds the idempotency keys that the clients of one attempt have made. It is safe for
// concurrent use.
type Keys struct {
	mu   sync.Mutex
	uses map[scopedKey]int
}

type scopedKey struct {
	scope [4]string
	key   string
}

type keysKey struct{}

// KeysOf returns the keys of the attempt that runs in ctx, or nil.
func KeysOf(ctx context.Context) *Keys {
	keys, _ := ctx.Value(keysKey{}).(*Keys)
	return keys
}

// Unique returns the key, with a number if the attempt has used it in the scope before. Otherwise
// the server would take a second request for a repeat of the first.
func (k *Keys) Unique(scope [4]string, key string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.uses == nil {
		k.uses = map[scopedKey]int{}
	}
	scoped := scopedKey{scope, key}
	if k.uses[scoped]++; k.uses[scoped] > 1 {
		return key + "-" + strconv.Itoa(k.uses[scoped])
	}
	return key
}
