package port

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// headerLimitKey is invoke.HeaderLimitKey as net/http spells it.
const headerLimitKey = "X-Restate-Limit-Key"

// checkTenant returns an error unless the scope and the limit key of a request are valid.
func (x exchange) checkTenant(to invoke.Target) *msg.Error {
	if len(x.r.Header[headerLimitKey]) > 1 {
		return msg.Invalid("the header %s has several values, want one", headerLimitKey)
	}
	return cmp.Or(invoke.CheckScope(to.Scope), invoke.CheckLimitKey(x.r.Header.Get(headerLimitKey)))
}
