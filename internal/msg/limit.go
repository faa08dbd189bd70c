package msg

import (
	"math"
	"strings"
)

// This file defines the nouns with which a queue limits the invocations of a service (docs/adr/0151).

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

// The content types of Claim.Output. No record has them.
const (
	contentClaim        = "application/x-holdfast-claim"
	contentBoundedClaim = "application/x-holdfast-bounded-claim"
)

// Output returns the output of an attempt that has not called its service, because its invocation needs a permit
// first. The reply to a watch of an invocation has the Ticket of the permit that it holds. See Note.Bounded.
func (c *Claim) Output(bounded bool) Payload {
	output := Payload{ContentType: contentClaim, Body: []byte(c.Queue + "/" + c.Key)}
	if bounded {
		output.ContentType = contentBoundedClaim
	}
	return output
}

// ClaimIn is the inverse of Claim.Output. It returns nil for any other output.
func ClaimIn(output Payload) (_ *Claim, bounded bool) {
	bounded = output.ContentType == contentBoundedClaim
	if !bounded && output.ContentType != contentClaim {
		return nil, false
	}
	queue, key, _ := strings.Cut(string(output.Body), "/")
	return &Claim{Queue: queue, Key: key}, bounded
}

// PermitOfKey is the Permit of the party that stands for the key of a service's object. Its Ref is the invocation
// that holds the key.
const PermitOfKey = Index(math.MaxUint64)
