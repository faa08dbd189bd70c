package scenarios

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
)

// A target may be a private handler, so a token that may only call handlers must not set one.
func TestOnlyAnOperatorWithoutLimitsSetsTargets(t *testing.T) {
	r := newRig(t)
	const schedule = "main/v1/schedules/service%2FS%2Fown/tick"
	requests := []struct{ request, forOperator string }{
		{"PUT " + schedule + ` {"cron":"@yearly"}`, "^200 "},
		{"POST " + schedule + "/run", "^20"},
		{`PUT main/v1/topics/t/subscriptions/own {"to":"service/S/own"}`, "^20"},
		{`PUT main/v1/sources/in {"from":"main/in","to":"service/S/own"}`, "^400 .*--broker"},
		{`POST main/subscriptions {"source":"kafka://main/in","sink":"service://S/own"}`, "^400 .*--broker"},
	}
	for name, grant := range map[string]access.Grant{
		"caller": {Role: access.Call}, "worker": {Role: access.Worker}, "limited": {Role: access.Operate, Only: []string{"S"}},
	} {
		caller := r.as(name, grant)
		for _, c := range requests {
			caller.want(c.request, "^403 ")
		}
	}
	r.want("GET main/v1/schedules", `"schedules":\[\]`)
	for _, c := range requests {
		r.want(c.request, c.forOperator)
	}
	r.waitFor("GET main/v1/workflows?name=invocation&is=completed", `"handler":"S/own"`)
}
