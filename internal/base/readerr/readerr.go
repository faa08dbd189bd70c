// Package readerr marks the errors of requests that change nothing. An activity that returns such an error has left
// no change in doubt, even if the request has no answer (docs/design/requests.md#an-attempt-follows-its-own-clients).
//
// The marks lie outside of the errors. Programs compare a public error type field by field, so a new field with a
// value would change their results, and an unexported one would make some libraries panic.
package readerr

import (
	"runtime"
	"sync"
	"weak"
)

// marked has a weak pointer to each marked error as a key, until the error is collected.
var marked sync.Map

// Source is a connection that makes a new error for each request. A mark on one thus says nothing of another request.
type Source interface{ MakesFreshErrors() }

// Set marks an error. A copy of it is not marked.
func Set[E any](err *E) {
	key := weak.Make(err)
	if _, wasSet := marked.LoadOrStore(key, nil); !wasSet {
		runtime.AddCleanup(err, marked.Delete, any(key))
	}
}

// IsSet reports whether an error is marked.
func IsSet[E any](err *E) bool {
	_, isSet := marked.Load(weak.Make(err))
	return isSet
}
