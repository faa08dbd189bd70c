package invoke

import (
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file defines the tenant of an invocation, and the registry's handlers for limits.
// See docs/design/service-limits.md#limits-are-queues.

// The handlers of the registry for limits.
const (
	RegistryLimit  = "limit"  // a queue.Change; the answer of the queue
	RegistryLimits = "limits" // read: no input; the names of the queues, in JSON
)

// Registry returns the entity with the deployments and the limits.
func Registry() msg.Ref { return msg.Ref{Kind: RegistryKind, Key: "all"} }

// HeaderLimitKey has the limit key of an invocation, as the SDKs' clients send it.
const HeaderLimitKey = "x-restate-limit-key"

// headerSubject has the subject of an event, which for a record is its key by default.
const headerSubject = "ce-subject"

// The bounds of a tenant. The SDKs allow 36 and 73 bytes.
const (
	ScopeBytesMax    = msg.NameBytesMax
	LimitKeyBytesMax = 256
)

// CheckScope returns an error unless a scope is empty or valid.
func CheckScope(scope string) *msg.Error {
	if scope != "" && msg.ValidName(scope) != nil {
		return msg.Invalid("the scope is %.64q: want up to %d letters, digits and ._-", scope, ScopeBytesMax)
	}
	return nil
}

// CheckLimitKey returns an error unless a limit key is empty or valid.
func CheckLimitKey(key string) *msg.Error {
	if key != "" && (len(key) > LimitKeyBytesMax || !utf8.ValidString(key) || msg.ValidKey(key) != nil) {
		return msg.Invalid(`the limit key is %.64q: want up to %d bytes of UTF-8, and not "." or ".."`, key, LimitKeyBytesMax)
	}
	return nil
}

// scopedService returns the name under which a service has its ids and objects. No name of a service has an @.
func (t Target) scopedService() string {
	if t.Scope == "" {
		return t.Service
	}
	return t.Service + "@" + t.Scope
}

// LimitKey returns the limit key of an invocation, or "". An invalid one of a record fails no work: a hash replaces it.
func (in *Input) LimitKey() string {
	key := msg.HeaderOf(in.Headers, HeaderLimitKey)
	if CheckLimitKey(key) != nil {
		return fmt.Sprintf("~%x", msg.FingerprintOf(key))
	}
	return key
}

// WithLimitKey returns the headers of an invocation with a limit key, which may be empty.
func WithLimitKey(headers []msg.Header, key string) []msg.Header {
	if key == "" {
		return headers
	}
	others := slices.DeleteFunc(slices.Clone(headers), func(h msg.Header) bool { return h.Name == HeaderLimitKey })
	return append(others, msg.Header{Name: HeaderLimitKey, Value: key})
}

// Tenant returns the key of an invocation in the queue of its limit: its scope and its limit key, with a slash if it has both.
func (in *Input) Tenant() string {
	key := in.LimitKey()
	if in.Scope == "" || key == "" {
		return in.Scope + key
	}
	return in.Scope + "/" + key
}

// Claim returns the claim of an invocation in the queue of a limit. Invocations do the same work if they have one handler
// and one object. Runs of a workflow do so only if a tenant ties them together, as the key of a ticket does in Go.
// Events and records with different subjects do so only if a limit key ties them together.
func (in *Input) Claim(queue string, order msg.ClaimOrder) *msg.LimitClaim {
	c := &msg.LimitClaim{Queue: queue, Tenant: in.Tenant(), Work: in.Handler, Bounded: in.Bounded, Order: order}
	switch in.Sort {
	case SortExclusive: // the others of its object wait for the key, and have no tickets yet
		c.Unique = true
	case SortWorkflow:
		c.Unique = c.Tenant == ""
	case SortShared: // the queue's records must not have a key that is erased later
		c.Work = fmt.Sprintf("%x", msg.FingerprintOf(in.Handler, in.Object().Key))
	}
	if subject := msg.HeaderOf(in.Headers, headerSubject); subject != "" && in.LimitKey() == "" {
		c.Work = fmt.Sprintf("%x", msg.FingerprintOf(c.Work, subject))
	}
	return c
}
