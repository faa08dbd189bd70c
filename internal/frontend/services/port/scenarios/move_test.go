package scenarios

import (
	"testing"

	"github.com/holdfast-io/holdfast/server"
)

// variants has the manifests of further deployments, by their paths. Each has the service X.
var variants = map[string]string{
	"/fixed":   `"minProtocolVersion":5,"maxProtocolVersion":7,"services":[{"name":"X","ty":"WORKFLOW","handlers":[{"name":"buggy","ty":"SHARED"}]}]`,
	"/lacking": `"minProtocolVersion":5,"maxProtocolVersion":7,"services":[{"name":"X","ty":"WORKFLOW","handlers":[{"name":"other"}]}]`,
	"/retyped": `"minProtocolVersion":5,"maxProtocolVersion":7,"services":[{"name":"X","ty":"SERVICE","handlers":[{"name":"buggy"}]}]`,
	"/old": `"minProtocolVersion":5,"maxProtocolVersion":5,"services":[{"name":"X","ty":"WORKFLOW","handlers":[
		{"name":"buggy","ty":"SHARED","retryPolicyMaxAttempts":1}]}]`,
}

func (r rig) register(path string) string {
	return r.want(r.registration(path, ""), `^201 .*"id":"(dp_\w+)"`)
}

// paused returns an invocation that has recorded a command, and was paused after its last attempt.
func (r rig) paused(key string) string {
	id := r.want("POST /X/"+key+"/buggy/send", accepted)
	r.await("GET main/v1/workflows/invocation/"+id, `"paused":true`)
	return id
}

func TestPausedInvocationResumesOnADeploymentThatCanServeIt(t *testing.T) {
	r := newRig(t)
	id := r.paused("k")
	resume := "PATCH main/invocations/" + id + "/resume?deployment="
	fixed := r.register("/fixed")
	r.wantAll(
		resume+"dp_1", `^400 .*no deployment`,
		resume+r.register("/retyped"), `^400 .*another type`,
		resume+r.register("/old"), `^400 .*lacks the protocol 7`,
		resume+r.register("/lacking"), `^400 .*no handler X/buggy`,
		resume+"latest", `^400 .*no handler X/buggy`,
		"PATCH main/invocations/"+id+"/pause?deployment="+fixed, `^400 .*use resume`,
		"GET main/v1/workflows/invocation/"+id, `"paused":true.*"deployment":"`+r.deployment,
		resume+fixed, `^200`,
		"GET /restate/attach/"+id, `^200 /fixed/invoke/X/buggy:k application/vnd.restate.invocation.v7 with 3 frames`,
		"GET main/v1/workflows/invocation/"+id, `"deployment":"`+fixed,
		"GET main/v1/workflows/invocation/"+id+"/history", `move to deployment`,
		resume+fixed, `^409 .*has ended`,
	)
}

func TestRepeatOfAMoveSucceedsAfterTheInvocationHasEnded(t *testing.T) {
	r := newRig(t)
	id := r.paused("k")
	resume := "POST main/v1/workflows/invocation/" + id + "/resume?deployment=" + r.register("/fixed")
	r.want(resume, `^202`, "Idempotency-Key: first")
	r.want("GET /restate/attach/"+id, `^200 /fixed/`)

	r.want(resume, `^202`, "Idempotency-Key: first")
	r.want(resume, `^409 .*has ended`, "Idempotency-Key: second")
}

func TestMovedInvocationKeepsItsProtocol(t *testing.T) {
	r := newRig(t)
	r.register("/old")
	id := r.paused("k")
	r.register("/fixed")
	r.wantAll(
		"POST main/v1/workflows/invocation/"+id+"/resume?deployment=", `^400 .*no value`,
		"POST main/v1/workflows/invocation/"+id+"/resume?deployment=keep&deployment=latest", `^400`,
		"POST main/v1/bulk/workflows/terminate?until=0s&deployment=latest", `^400`,
		"POST main/v1/workflows/invocation/"+id+"/resume?deployment=latest", `^202`,
		"GET /restate/attach/"+id, `^200 /fixed/invoke/X/buggy:k application/vnd.restate.invocation.v5`,
	)
}

func TestOnlyAPausedInvocationMoves(t *testing.T) {
	r := newRig(t)
	id := r.want("POST /X/k/buggy/send?delay=1h", accepted)
	resume := "PATCH main/invocations/" + id + "/resume?deployment="
	fixed := r.register("/fixed")
	r.wantAll(
		resume+"latest", `^200`,
		resume+fixed, `^409 .*not paused`,
		"PATCH main/invocations/"+id+"/pause", `^202`,
		resume+fixed, `^200`,
		"POST main/v1/workflows/order/1/resume?deployment=latest", `^400 .*no invocation`,
	)
}

func TestInvocationsOfARemovedDeploymentResumeInBulk(t *testing.T) {
	r := newRig(t)
	first, second := r.paused("a"), r.paused("b")
	r.want("POST /X/k/broken/send", accepted)
	r.await("GET main/v1/workflows?is=paused", `"total":3`)
	r.register("/fixed")
	const bulk = "POST main/v1/bulk/workflows/resume?is=paused&until=0s&deployment=latest"
	r.wantAll(
		"DELETE main/deployments/"+r.deployment+"?force=true", `^202`,
		bulk+"&dry_run=true", `"matched":3.*"done":0.*"failed":1.*no handler X/broken`,
		"GET main/v1/workflows?is=paused", `"total":3`,
		bulk, `"matched":3.*"done":2.*"failed":1.*no handler X/broken`,
		"GET /restate/attach/"+first, `^200 /fixed/invoke/X/buggy:a`,
		"GET /restate/attach/"+second, `^200 /fixed/invoke/X/buggy:b`,
	)
}

func TestServerSetsTheRetryPolicyOfHandlersWithoutOne(t *testing.T) {
	r := newRigWith(t, server.Services{Retry: server.ServicesRetry{MaxAttempts: 1, Kill: true}})
	r.want("POST /X/k/buggy", `^500 .*a bug`)
}

func TestPagesOfNamedOriginsCallServices(t *testing.T) {
	r := newRigWith(t, server.Services{Origins: "HTTPS://Shop.example:443/, http://localhost:3000"})
	const shop, site, asks = "Origin: https://shop.example", "Sec-Fetch-Site: cross-site", "Access-Control-Request-Method: POST"
	const allowed = `Access-Control-Allow-Origin:\[https://shop.example\]`
	r.want("POST /S/hi", `^200 .*`+allowed+`.*Expose-Headers:\[\*\].*Vary:\[Origin\]`, shop, site)
	r.want("POST /S/hi", `^403`, "Origin: http://shop.example", site)
	r.want("POST /S/hi", `^403`, site)
	r.want("GET main/deployments", `^403`, shop, site)
	r.token = ""
	r.want("OPTIONS /S/hi", `^204 .*Allow-Headers:\[authorization,idempotency-key\].*Allow-Methods:\[POST\].*`+allowed,
		shop, site, asks, "Access-Control-Request-Headers: authorization,idempotency-key")
	r.want("OPTIONS /S/hi", `^403`, "Origin: http://localhost:3001", site, asks)
	r.want("POST /S/hi", `^401 .*`+allowed, shop, site)
}
