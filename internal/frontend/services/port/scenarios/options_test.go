package scenarios

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// awakeableOf waits for an attempt of the handler wait, and returns the path of its first awakeable as an SDK makes it.
func (r rig) awakeableOf(invocation string) string {
	var id any
	livetest.Eventually(r.t, "the handler has run", func() (ok bool) {
		id, ok = seen.LoadAndDelete(strings.TrimPrefix(r.service, "http://") + invocation)
		return ok
	})
	text, _ := id.(string)
	return "/restate/a/sign_1" + base64.RawURLEncoding.EncodeToString(append([]byte(text), 0, 0, 0, 17))
}

func (r rig) await(request, part string) {
	livetest.Eventually(r.t, request+" has "+part, func() bool { return strings.Contains(r.want(request, "^.*"), part) })
}

func TestSendThatTheHandlerCannotReadIsRefused(t *testing.T) {
	newRig(t).wantAll(
		"POST /X/k/strict/send n=1", `^400 .*not JSON`,
		"POST /X/k/strict/send?delay=1h", `^400 .*needs an input`,
		`POST /X/k/strict/send {"n":1}`, accepted,
		"POST /X/k/strict/send \uFEFF1", accepted,
		"POST /X/k/bytes/send n=1", accepted,
		"POST /X/k/bytes/send", accepted,
	)
}

func TestWorkflowWithoutRetentionRunsAgainWithOtherAwakeables(t *testing.T) {
	r := newRig(t)
	id := r.want("POST /X/k/wait/send", accepted)
	first := r.awakeableOf(id)
	r.want("POST "+first+"/resolve 1", `^202`)
	r.await("GET /restate/output/"+id, "invocation not found")
	r.awakeableOf(id) // of the last attempt
	r.want("POST /X/k/wait/send", accepted)
	second := r.awakeableOf(id)
	r.want("POST main/v1/workflows/invocation/"+id+"/restart?force=true", `^20`)
	if got := r.awakeableOf(id); got != second || got == first {
		t.Fatalf("got the awakeables %s, %s, and %s after a restart; want only the last two equal", first, second, got)
	}
}

func TestResumeEndsTheWaitForARetry(t *testing.T) {
	r := newRig(t)
	id := r.want("POST /X/k/shaky/send", accepted)
	r.await("GET main/v1/workflows/invocation/"+id, "shaken")
	r.wantAll("PATCH main/invocations/"+id+"/resume", `^200`, "GET /restate/attach/"+id, `^200 /invoke/X/shaky`)
}

func TestDelayedSendIsBookedAtItsKey(t *testing.T) {
	r := newRig(t)
	late := r.want("POST /O/k/hi/send?delay=2h", accepted)
	early := r.want("POST /O/k/hi/send?delay=1h", accepted, "Idempotency-Key: a")
	r.want("POST /O/k/hi/send?delay=1h", "PreviouslyAccepted", "Idempotency-Key: a")
	r.wantAll(
		"GET main/v1/entities/service-object/O%2Fk", `"delayed":\["`+early+`","`+late+`"\]`,
		"GET /restate/output/"+late, `^470`,
		"POST /O/k/hi", `^200`,
		"PATCH main/invocations/"+early+"/cancel", `^202`,
		"PATCH main/invocations/"+late+"/kill", `^200`,
	)
	r.await("GET main/v1/entities/service-object/O%2Fk", "not_found")
}

func TestListHasTheHandlerAndTheCauseOfAPause(t *testing.T) {
	r := newRig(t)
	r.wantAll("POST /X/k/broken/send", accepted, "POST /S/hi/send?delay=1h", accepted)
	r.await("GET main/v1/workflows", `"condition":"paused"`)
	r.wantAll("GET main/v1/workflows", `"handler":"X/k/broken".*"error":{[^}]*status 502`, "GET main/v1/workflows", `"handler":"S/hi"`)
}
