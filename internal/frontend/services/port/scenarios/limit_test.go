package scenarios

import (
	"strings"
	"testing"
	"time"
)

// waitFor repeats a request until its answer has a text.
func (r rig) waitFor(request, text string) {
	r.t.Helper()
	for got := ""; !strings.Contains(got, text) && !r.t.Failed(); {
		got = r.want(request, `^200 .*`)
	}
}

func TestLimitsApplyToEachTenantOfTheClientsPort(t *testing.T) {
	r := newRig(t)
	const queue, sent = "main/v1/queues/service:S:wait", `^202 .*"invocationId":"(\w+)"`
	r.want("PATCH "+queue+`/keys {"concurrency":1}`, `^200 .*"concurrency":1`)
	holder := r.want("POST /restate/scope/acme/send/S/wait", sent)
	r.waitFor("GET "+queue+"/keys/acme", `"running":1`)
	waiter := r.want("POST /restate/scope/acme/send/S/wait", sent)
	r.want("POST /restate/scope/acme/send/S/wait", sent, "X-Restate-Limit-Key: bulk")
	r.want("POST /S/wait/send", sent, "X-Restate-Limit-Key: bob")
	r.waitFor("GET "+queue, `"running":3,"waiting":1`)
	r.wantAll(
		"GET "+queue+"/keys/acme%2Fbulk", `"running":1,"waiting":0`,
		"GET "+queue+"/keys/bob", `"running":1,"waiting":0`,
		"GET main/v1/workflows/invocation/"+waiter, `"queued":{"queue":"service:S:wait","key":"acme","position":1,"why":"key_concurrency"}`,
		"GET /restate/invocation/"+waiter+"/output", `^470 `,
		"GET main/v1/overview", `"queues":\[{"name":"service:S:wait"`,
		"GET main/metrics", `holdfast_queue_waiting{queue="service:S:wait"} 1`,
		"POST /S/hi", `^200 `,
		"PATCH main/invocations/"+holder+"/kill", `^200 `)
	r.waitFor("GET "+queue+"/permits", waiter)

	r.want("PATCH "+queue+`/keys/acme {"backlog":1}`, `^200 `)
	r.want("POST /restate/scope/acme/send/S/wait", sent)
	r.waitFor("GET "+queue, `"waiting":1`)
	r.want("POST /restate/scope/acme/call/S/wait", `^429 .*backlog`)
	r.want("POST "+queue+"/remove", `^200 .*"running":4,"waiting":0`)
}

func TestLimitsOfUnknownHandlersAndBadTenantsAreRefused(t *testing.T) {
	r := newRig(t)
	r.wantAll(
		`PATCH main/v1/queues/service:Nobody {"concurrency":1}`, `^404 .*is not registered`,
		`PATCH main/v1/queues/service:S:nothing {"concurrency":1}`, `^404 .*has no handler`,
		`PATCH main/v1/queues/service:S {"rate":1}`, `^400 .*without per`,
		`PATCH main/v1/queues/service:S {"weight":2}`, `^400 .*limits of keys`,
		`POST main/v1/queues/service:S/remove`, `^404 .*there is no limit`,
		`POST main/v1/queues/mail/remove`, `^400 .*limits no service`,
		`GET main/v1/queues`, `^200 {"queues":\[\]`,
		`POST /restate/scope/a%20b/call/S/hi`, `^400 .*the scope is`,
		`POST /restate/scope//call/S/hi`, `^400 `)
	r.want("POST /S/hi", `^400 .*the limit key is`, "X-Restate-Limit-Key: "+strings.Repeat("k", 257))
	r.want("POST /S/hi", `^400 .*several values`, "X-Restate-Limit-Key: a", "X-Restate-Limit-Key: b")
}

func TestEachScopeHasItsOwnIdempotencyKeysAndWorkflows(t *testing.T) {
	r := newRig(t)
	const id = `^200 .*X-Restate-Id:\[(\w+)\]`
	ids := map[string]bool{}
	for _, prefix := range []string{"", "/restate/scope/a/call", "/restate/scope/b/call"} {
		ids[r.want("POST "+prefix+"/O/k/hi", id, "Idempotency-Key: once")] = true
		ids[r.want("POST "+prefix+"/O/k/hi", id, "Idempotency-Key: once", "X-Restate-Limit-Key: other")] = true
		ids[r.want("POST "+prefix+"/W/k/hi", id)] = true
	}
	if len(ids) != 6 {
		t.Errorf("got the ids %v, want two for each scope", ids)
	}
	r.want(`POST /restate/output {"target":"workflow","workflowName":"W","workflowKey":"k","scope":"a"}`, `^200 `)
	r.want(`POST /restate/output {"target":"workflow","workflowName":"W","workflowKey":"k","scope":"c"}`, `^404 `)
}

func TestScheduleStartsItsInvocationsInTheScopeOfItsTarget(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.want(`PATCH /v1/queues/service:Cart/keys {"concurrency":1}`, `^200 `)
		for _, target := range []string{"service/Cart@acme/a/nap", "service/Cart@acme/b/nap", "service/Cart@zeta/a/nap"} {
			s.want("PUT "+schedulePath(target)+` {"at":"2000-01-01T00:01:00Z"}`, `^200 .*"workflow":"`+target+`"`)
		}
		s.want("PUT "+schedulePath("service/Cart@/a/nap")+` {"cron":"@daily"}`, `^400 `)
		time.Sleep(2 * time.Minute)
		s.crash()
		s.want("GET /v1/queues/service:Cart/keys/acme", `"running":1,"waiting":1`)
		s.want("GET /v1/queues/service:Cart/keys/zeta", `"running":1,"waiting":0`)
		time.Sleep(2 * napTime)
		s.want("GET /v1/queues/service:Cart", `"running":0,"waiting":0`)
		s.wantCalls("Cart/a/nap ", "Cart/a/nap ", "Cart/b/nap ")
	})
}
