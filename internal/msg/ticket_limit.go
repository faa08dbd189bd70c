package msg

import (
	"math"
	"strings"
)

// This file defines the nouns with which a queue limits the invocations of a service (docs/design/service-limits.md#limits-are-queues).

// serviceQueuePrefix begins the name of the queue of a limit. No queue of the code has a colon in its name.
const serviceQueuePrefix = "service:"

// ServiceQueue returns the name of the queue that limits a handler, or a whole service if the handler is empty.
func ServiceQueue(service, handler string) string {
	if handler == "" {
		return serviceQueuePrefix + service
	}
	return serviceQueuePrefix + service + ":" + handler
}

// ParseServiceQueue is the inverse of ServiceQueue.
func ParseServiceQueue(name string) (service, handler string, ok bool) {
	rest, ok := strings.CutPrefix(name, serviceQueuePrefix)
	service, handler, _ = strings.Cut(rest, ":")
	return service, handler, ok && service != "" && !strings.HasSuffix(rest, ":")
}

// IsServiceQueue reports whether a queue limits a service or handler.
func IsServiceQueue(name string) bool { return strings.HasPrefix(name, serviceQueuePrefix) }

// contentClaim is the content type of LimitClaim.Output. No record has it.
const contentClaim = "application/x-holdfast-claim"

// LimitClaim is the result of an attempt that has not called its service, because its invocation needs a permit first.
type LimitClaim struct {
	Queue, Tenant string
	Work          string // see Note.Work
	Unique        bool   // see Note.Unique
	Bounded       bool   // see Note.Bounded
	Order         ClaimOrder
}

// ClaimOrder is the place of a permit among those that an invocation needs (docs/design/service-limits.md#two-limits).
type ClaimOrder uint8

// The places of a permit.
const (
	ClaimOnly   ClaimOrder = iota
	ClaimFirst             // of the handler; that of the service follows
	ClaimSecond            // of the service; the run keeps that of the handler
	ClaimCallee            // the only one of a callee, for which a second limit must not be in the way (docs/design/service-limits.md#callees)
)

// PriorityCallee is the priority of a ClaimCallee. Other invocations have 0.
const PriorityCallee = 1

// Output returns the claim as the output of an attempt.
func (c *LimitClaim) Output() Payload {
	b := AppendStringField(nil, 1, c.Queue)
	b = AppendStringField(b, 2, c.Tenant)
	b = AppendStringField(b, 3, c.Work)
	b = AppendBoolField(b, 4, c.Unique)
	b = AppendBoolField(b, 5, c.Bounded)
	return Payload{ContentType: contentClaim, Body: AppendUvarintField(b, 6, uint64(c.Order))}
}

// ClaimIn is the inverse of LimitClaim.Output. It returns nil for any other output.
func ClaimIn(output Payload) *LimitClaim {
	if output.ContentType != contentClaim {
		return nil
	}
	c := new(LimitClaim)
	d := NewDecoder("LimitClaim", output.Body)
	for d.Next() {
		switch d.Field() {
		case 1:
			c.Queue = d.Text()
		case 2:
			c.Tenant = d.Text()
		case 3:
			c.Work = d.Text()
		case 4:
			c.Unique = d.Bool()
		case 5:
			c.Bounded = d.Bool()
		case 6:
			c.Order = ClaimOrder(d.Uvarint())
		}
	}
	return c
}

// PermitOfKey is the Permit of the party that stands for the key of a service's object. Its Ref is the invocation
// that holds the key.
const PermitOfKey = Index(math.MaxUint64)
