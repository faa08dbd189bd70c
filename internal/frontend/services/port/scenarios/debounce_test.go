package scenarios

import "testing"

func TestCallerLearnsThatADebounceHasSupersededItsInvocation(t *testing.T) {
	r := newRig(t)
	const queue, tenant = "main/v1/queues/service:S:hi", "X-Restate-Limit-Key: ada"
	r.want("PATCH "+queue+`/keys {"debounce":"1h"}`, `^200 `)
	older := r.want("POST /S/hi/send", accepted, tenant)
	r.waitFor("GET "+queue, `"waiting":1`)
	r.want("POST /S/hi/send", accepted, tenant)
	r.want("GET /restate/attach/"+older, `^409 .*"message":"superseded by a newer invocation of the tenant \\"ada\\" in queue service:S:hi"`)
}
