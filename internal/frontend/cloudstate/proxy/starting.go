package proxy

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// This file notices a user function that restarts while its connection stays open, as it does behind a service mesh. Commands
// then wait as they do for a closed port (docs/design/cloudstate.md#replicas-of-a-function-share-entities-through-the-queue).

// brokenError is errBroken with the status that has ended the stream.
type brokenError struct{ status *status.Status }

func (e brokenError) Error() string { return errBroken.Error() + ": " + e.status.Message() }
func (e brokenError) Unwrap() error { return errBroken }

// refusalOf returns the code with which the user function's port has ended a command that could be
// sent again. It returns OK for any other result.
func refusalOf(err error) codes.Code {
	if broken, ok := errors.AsType[brokenError](err); ok {
		return broken.status.Code()
	}
	if why, ok := errors.AsType[*problem](err); ok && why.refused {
		return why.code
	}
	return codes.OK
}

// suggestsAbsence reports whether a port without a user function answers with a code. gRPC turns
// 404 into Unimplemented, and 502 to 504 into Unavailable.
func suggestsAbsence(code codes.Code) bool {
	return code == codes.Unimplemented || code == codes.Unavailable
}

// checkPresence gives up a connection whose user function has left, and reports whether it is still there. A handler
// may return any code itself, so only a refusal of the discovery counts.
func (p *Proxy) checkPresence(ctx context.Context, f *function) (present bool) {
	if f.isAlive() {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		_, err := wire.NewEntityDiscoveryClient(f.conn).Discover(ctx, p.info())
		if suggestsAbsence(status.Code(err)) {
			f.leave()
		}
	}
	return f.presence.Err() == nil
}

// awaitEnd waits until the connection ends, its user function has left, or the proxy stops.
func (p *Proxy) awaitEnd(f *function) {
	ctx, cancel := context.WithCancel(p.life)
	defer cancel()
	defer context.AfterFunc(f.presence, cancel)()
	f.conn.WaitForStateChange(ctx, connectivity.Ready)
}
