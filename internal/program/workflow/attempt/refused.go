package attempt

import (
	"context"
	"slices"
	"strings"
)

// This file warns of an attempt that repeats a refused request by itself. The refusal has used up a number and left its
// key free. A later attempt may succeed with that key, and so have the effect a second time. Giving the repeat the
// refused key would break an activity that skips a refused item, and whose next item is equal.

// refusedMax bounds the refusals that an attempt remembers, to 2 KiB.
const refusedMax = 256

// refusedActivity is the key of the warning in Keys.Warned.
type refusedActivity string

// NoteRefusal remembers a request with an automatic key, whose error is not stored under that key.
func (k *Keys) NoteRefusal(scope Scope, body []byte) {
	content := contentOf(scope, body)

	k.mu.Lock()
	defer k.mu.Unlock()

	// The first refusals stay for code that repeats a batch in its order, and the latest for code that repeats at once.
	k.refused = append(k.refused[:min(len(k.refused), refusedMax-1)], content)
}

// HasRefusals reports whether the attempt has called NoteRefusal.
func (k *Keys) HasRefusals() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.refused) > 0
}

// WarnIfRefused logs a request that equals one of NoteRefusal, once for each activity.
func (k *Keys) WarnIfRefused(ctx context.Context, scope Scope, body []byte) {
	content := contentOf(scope, body)

	k.mu.Lock()
	isRepeat := slices.Contains(k.refused, content)
	k.mu.Unlock()
	if !isRepeat || k.Warned == nil {
		return
	}

	if _, known := k.Warned.LoadOrStore(refusedActivity(strings.Clone(k.Activity)), true); !known {
		k.Logger(ctx).WarnContext(ctx, "an activity has repeated a request that was refused for now, so another attempt can repeat its effect: "+
			"return the error, or pass an IdempotencyKey made from AttemptFrom(ctx).ID and the item's place",
			"activity", k.Activity, "kind", strings.Clone(scope[0]), "key", strings.Clone(scope[1]), "handler", strings.Clone(scope[2]))
	}
}

// HasMade reports whether the end of a key is one that Begin returns for a scope.
func (k *Keys) HasMade(scope Scope, suffix string) bool {
	return strings.HasPrefix(suffix, prefixOf(hashOf(scope[:]...))) || strings.HasPrefix(suffix, prefixOf(sharedScope))
}
