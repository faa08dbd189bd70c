package translate

import (
	"context"
	"sync"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// freeRequests holds empty requests. The garbage collector bounds it.
var freeRequests = sync.Pool{New: func() any { return new(msg.Request) }}

// newRequest returns an empty request.
func newRequest() *msg.Request { return freeRequests.Get().(*msg.Request) }

// freeRequest ends the use of a request. Its body and lists stay valid.
func freeRequest(r *msg.Request) {
	if invariant.Enabled {
		*r = msg.Request{Operation: msg.OperationCount} // a partition that gets it panics
		return
	}
	*r = msg.Request{}
	freeRequests.Put(r)
}

// doCopy gives a Door a copy of a request, and returns the reply.
func doCopy(ctx context.Context, d Door, r *msg.Request) (reply msg.Reply) {
	attempt := newRequest()
	*attempt = *r
	if reply = d.Do(ctx, attempt); reply.Err == nil { // after an error it may still be in a queue
		freeRequest(attempt)
	}
	return reply
}
