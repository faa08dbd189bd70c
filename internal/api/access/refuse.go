package access

import (
	"cmp"
	"context"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Require returns an error unless the caller of a request also has a second right, beside the one that the Guard
// has checked. A request that has needed no login has all rights.
func Require(ctx context.Context, n Need) *msg.Error {
	c := CallerFrom(ctx)
	if c == nil {
		return nil
	}
	if err := c.check(n); err != nil {
		return Deny(ctx, "%v", err)
	}
	return nil
}

// Deny returns the server's own refusal of a request that the Guard has admitted. If that very error becomes the
// answer, the audit log has its text, which must therefore have no payload.
func Deny(ctx context.Context, format string, args ...any) *msg.Error {
	denial := msg.Errorf(msg.CodeDenied, format, args...).AsRefusal()
	if x, ok := ctx.Value(exchangeKey{}).(*exchange); ok {
		x.denial.Store(denial)
	}
	return denial
}

// Failure returns the error that a port writes for a failed request: e, or that of [Pass.Ended]. It also tells
// the audit log whether e comes from Deny, because a request may go on after one of its reads was denied.
func Failure(w http.ResponseWriter, e *msg.Error) *msg.Error {
	if x, ok := w.(*exchange); ok && x.denial.Load() == e {
		x.reason = e.Message
	}
	return cmp.Or(PassOf(w).Ended(), e)
}
