package scenarios

import (
	"cmp"
	"encoding/base64"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

const (
	accepted = `^202 .*"invocationId":"(\w+)","status":"Accepted"`
	absent   = "inv_100000000000000000000000000000000"
)

func awakeable(text string, number byte) string {
	id, _ := invoke.ParseID(text)
	return "/restate/a/sign_1" + base64.RawURLEncoding.EncodeToString(append(id[:], 0, 0, 0, number))
}

func TestCallsReturnResultsAndNameTheSourceOfErrors(t *testing.T) {
	r := newRig(t).as("client", access.Grant{Role: access.Call})
	r.wantAll(
		"GET /S/hi", `^200 /invoke/S/hi: .*application/json.*X-Restate-Id:.inv_1`,
		"POST /restate/call/O/a%2Fb/hi", `^200 /invoke/O/hi:a/b `,
		"POST /O//hi", `^200 /invoke/O/hi: `,
		"POST /O/hi/send", `^200 /invoke/O/send:hi `,
		"POST /O/503/fail", `^503 {"code":503,"message":"no","source":"invocation"}`,
		"POST /O/500/fail", `^500 {"code":500,"message":"no","source":"invocation"}`,
		"POST /O/200/fail", `^500 {"code":200,.*Source:.invocation`,
		"POST /W/k/hi", `^200`,
		"POST /W/k/hi other", `^409 .*already invoked","source":"invocation"`,
		"GET /restate/workflow/W/k/output", `^200 /invoke/W/hi:k .*Idempotency-Expires`,
		`POST /restate/attach {"target":"workflow","workflowName":"W","workflowKey":"k"}`, `^200 /invoke/W/hi:k `,
		"GET /restate/health", `^200 {"services":\["O","S","W","X"\]}`,
	)
	for status, requests := range map[string][]string{
		"400": {"GET /", "GET /S", "POST /S/k/hi", "POST /O/hi", "POST /O/%ff/hi", "POST /O/" + strings.Repeat("k", 1023) + "/hi", "POST /a/b/c/d/e/f/g/h/send",
			"POST /S/own", "POST /S/own/send", "GET /restate/invocation/S/own/k/attach", "POST /S/hi?delay=1s", "POST /S/hi/send?delaySec=1", "POST /restate/scope/s/S/hi",
			"GET /restate/attach/inv_1nope", "POST /restate/lookup {}", "POST /restate/output [", "POST " + awakeable(absent, 1) + "/resolve"},
		"404": {"POST /Nope/hi", "POST /S/nope", "POST /invocation/" + absent + "/batch", "GET /restate/attach/" + absent, "GET /restate/workflow/W/none/attach",
			"POST " + awakeable(absent, 17) + "/resolve"},
		"405": {"DELETE /S/hi", "GET " + awakeable(absent, 17) + "/resolve"},
		"413": {"POST /S/hi " + strings.Repeat("x", 4097)},
	} {
		for _, request := range requests {
			r.want(request, "^"+status+` .*"source":"ingress"`)
		}
	}
	r.want("POST /S/hi", `^400 .*UTF-8`, "Name: \xff")
	r.want("POST /S/hi", `^400 .*several`, "Idempotency-Key: a", "Idempotency-Key: b")
}

func TestRepeatedSendsFindOneInvocation(t *testing.T) {
	r := newRig(t)
	for _, target := range []string{"/S/hi", "/O/k/hi", "/W/k/hi"} {
		id := r.want("POST "+target+"/send 1", accepted, "Idempotency-Key: once")
		r.want("GET /restate/invocation/"+id+"/attach", `^200`)
		r.want("POST /restate/send"+target+" 2", id+`","status":"PreviouslyAccepted"`, "Idempotency-Key: once")
		r.want("GET /restate/invocation"+target+"/once/output", `^200 .*`+id)
		for _, query := range []string{"", "?delay=1h"} {
			var clients sync.WaitGroup
			for range 8 {
				clients.Go(func() {
					id := r.want("POST "+strings.Replace(target, "k", "j", 1)+"/send"+query, `^202 .*(inv_\w+)`, "Idempotency-Key: race"+query)
					r.want("GET /restate/output/"+id, `^(200|470)`)
				})
			}
			clients.Wait()
		}
	}
	id := r.want("POST /O/k/hi/send?delay=PT1H", `"executionTime":"2.*(inv_\w+)`, "Idempotency-Key: late")
	r.want("POST /O/k/hi/send?delay=PT1H", `PreviouslyAccepted`, "Idempotency-Key: late")
	r.wantAll(
		`POST /restate/lookup {"target":"idempotentInvocation","service":"O","key":"k","handler":"hi","idempotencyKey":"late"}`, id,
		"GET /restate/output/"+id, `^470`,
		"PATCH main/invocations/"+id+"/cancel", `^202`,
		"GET /restate/attach/"+id, `^409 .*"source":"invocation"`,
		"GET main/v1/dead-letters", `^200 [^\[]*\[\]`,
	)
}

func TestAwakeablesAndOperatorsEndAWait(t *testing.T) {
	r := newRig(t)
	for _, row := range [][3]string{
		{"POST AWAKEABLE/resolve 1", "POST AWAKEABLE/resolve 2", `^200 1 `},
		{"POST AWAKEABLE/reject why", "POST AWAKEABLE/resolve 2", `^500 .*"why","source":"invocation"`},
		{"PATCH RUN/pause", "PATCH RUN/cancel", `^409 .*"source":"invocation"`},
		{"PATCH RUN/resume", "PATCH RUN/kill", `^409 .*"killed","source":"invocation"`},
	} {
		key := "Idempotency-Key: " + row[0]
		id := r.want("POST /O/k/wait/send", accepted, key)
		fill := strings.NewReplacer("AWAKEABLE", r.awakeableOf(id), "RUN", "main/invocations/"+id).Replace
		r.wantAll(fill(row[0]), `^20`, fill(row[1]), `^20`, "GET /restate/attach/"+id, row[2], fill("POST AWAKEABLE/resolve 3"), `^202`)
		r.want("POST /O/k/wait", row[2], key)
	}
}

func TestDeploymentsAreRegisteredShownAndRemoved(t *testing.T) {
	r := newRig(t)
	own, id := "main/deployments/"+r.deployment, r.want("POST /S/hi", `^200 .*(inv_\w+)`)
	r.wantAll(
		r.registration("/", ""), `^200 .*`+r.deployment,
		r.registration("/reserved", ""), `^400 .*reserved, or`,
		r.registration("/moved", ""), `^400 .*status is 302`,
		r.registration("?key=sesame", ""), `^400`,
		strings.Replace(r.registration("", ""), "//", "//ann:sesame@", 1), `^400`,
		"POST main/deployments {}", `^400 {"code":"invalid_argument"`,
		"GET main/deployments", `^200 {"deployments":\[{"id":"`+r.deployment+`","max_protocol_version":7,"min_protocol_version":5`,
		"GET main/services", `"O","ty":"VirtualObject".*"S","ty":"Service".*"W","ty":"Workflow"`,
		"GET main/services/W", `"name":"run","public":true,"ty":"Shared"`,
		"PATCH main/invocations/"+absent+"/kill", `^404`,
		"GET main/invocations/"+absent+"/kill", `^405`,
		"PATCH main/invocations/"+absent+"/resume?deployment=latest", `^404`,
		"DELETE "+own, `^400`,
		"GET "+own, `^200`,
		"DELETE "+own+"?force=true", `^202`,
		"GET "+own, `^404`,
		r.registration("", `"dry_run":true,`), `^201`,
		r.registration("", `"dryRun":true,`), `^201`,
		"GET "+own, `^404`,
		"POST /S/hi", `^404`,
		"GET /restate/output/"+id, `^200 /invoke/S/hi`,
		r.registration("/private", ""), `^201`,
		"GET /restate/output/"+id, `^400 .*private`,
		r.registration("", ""), `^201 .*`+r.deployment,
		r.registration("", ""), `^200 .*"superseded":\[\]`,
		r.registration("/private", ""), `^200 .*"superseded":\["O","S","W","X"\]`,
	)
}

func TestEachPathNeedsItsRight(t *testing.T) {
	r := newRig(t)
	stranger := r
	stranger.token = ""
	callers := map[string]rig{}
	for name, grant := range map[string]access.Grant{
		"worker": {Role: access.Worker}, "call": {Role: access.Call}, "prefix": {Role: access.Call, Prefix: "acme/"},
		"handler": {Role: access.Call, Only: []string{"S/hi", "O/hi", "W/run"}}, "service": {Role: access.Operate, Only: []string{"O", "W", invoke.Kind}},
	} {
		callers[name] = r.as(name, grant)
	}
	for allowed, requests := range map[string][]string{
		"": {r.registration("", ""), "GET main/deployments", "GET main/deployments/x", "DELETE main/deployments/x?force=true", "GET main/services", "GET main/services/O",
			"PATCH main/invocations/" + absent + "/cancel", "PATCH main/invocations/" + absent + "/kill", "GET main/health/../deployments"},
		"call": {"POST /S/echo", "POST /Nope/hi", "GET /", "GET /restate/health", "GET /restate/attach/" + absent, "GET /restate/invocation/" + absent + "/output",
			"POST /restate/lookup {}", "POST /restate/attach {}", "POST /restate/output {}", "POST " + awakeable(absent, 17) + "/resolve", "POST /restate/awakeables/x/reject"},
		"call handler":                {"POST /S/hi", "POST /%53/hi/send", "POST /restate/send/S/hi", "GET /restate/invocation/S/hi/acme%2F/output"},
		"call service":                {"POST /O/hi/send", "GET /restate/workflow/W/k/attach", "GET /restate/invocation/O/hi/wait/hi/attach"},
		"call handler service":        {"POST /O/k/hi", "POST /O//hi/send", "POST /restate/call/O/k/hi"},
		"call service prefix":         {"GET /restate/workflow/W/acme%2Fk/output"},
		"call handler service prefix": {"POST /O/acme%2Fk/hi", "GET /restate/invocation/O/acme%2Fk/hi/i/output"},
	} {
		for _, request := range requests {
			stranger.want(request, `^401`)
			for name, caller := range callers {
				if status := caller.want(request, `^(?:20.|40[034])`); (status == "403") == strings.Contains(allowed, name) {
					t.Errorf("%s with the token %q: %s", request, name, status)
				}
			}
		}
	}
	stranger.want("GET main/health", `^200`)
	r.wantAll("POST main/v1/workflows/invocation/"+absent+" {}", `^40`, "POST main/v1/workflows/invocation/"+absent+"/signals/batch {}", `^40`,
		"GET main/v1/entities/%5Cservice-registry/all", `^40`, "GET main/v1/entities/service-registry/all", `^40`)
}

func TestLoginsReachNeitherServiceNorLog(t *testing.T) {
	r := newRig(t)
	const trace = "4bf92f3577b34da6a3ce929d0e0e4736"
	seen := r.want("POST /S/echo?token="+r.token, `^200 (.*own=cookie.*/S/echo\?token=hidden.*Secret:.sesame.*Traceparent:.00-`+trace+`.*x/y)`,
		"Cookie: holdfast-token=concealed; own=cookie", "Cookie: holdfast-token-1=concealed", "Proxy-Authorization: concealed",
		"X-Forwarded-Token: Bearer "+r.token, "X-Restate-Ingress-Path: concealed", "Traceparent: 00-"+trace+"-00f067aa0ba902b7-01")
	var stored []byte
	filepath.WalkDir(filepath.Join(r.dir, "data"), func(name string, _ fs.DirEntry, _ error) error {
		text, _ := os.ReadFile(name)
		stored = append(stored, text...)
		return nil
	})
	for place, text := range map[string]string{"service": seen, "log": string(stored)} {
		for word, want := range map[string]bool{"own=cookie": true, r.token: false, "concealed": false, "uthorization": false} {
			if strings.Contains(text, word) != want {
				t.Errorf("the %s has %q: %t", place, word, !want)
			}
		}
	}
}

func TestErasedInvocationIsNotReportedAsKilled(t *testing.T) {
	r := newRig(t)
	id := r.want("POST /S/wait/send", accepted, "Idempotency-Key: k")
	r.wantAll("PATCH main/invocations/"+id+"/kill", `^200`, "POST main/v1/erase/invocation/"+id, `^200`, "GET /restate/attach/"+id, `^404`)
	r.want("POST /S/wait", `^409 .*erased`, "Idempotency-Key: k")
}

func TestRepeatedSendOfAnErasedInvocationIsRefused(t *testing.T) {
	r := newRig(t)
	for _, send := range []string{"POST /S/wait/send", "POST /O/k/wait/send"} {
		r.want("POST main/v1/erase/invocation/"+r.want(send, accepted, "Idempotency-Key: k"), `^200`)
		r.want(send, `^409 .*erased`, "Idempotency-Key: k")
	}
}

func TestErasureSparesAWorkflowThatAnotherCallerHasStarted(t *testing.T) {
	r := newRig(t)
	for key, taken := range map[string]bool{"1": true, "2": false, "3": true, "2001": true, "2002": false} {
		result, output := `"children":1}`, `^404`
		if taken {
			r.want("POST /W/"+key+"/hi "+cmp.Or(map[string]string{"3": "111"}[key], "7"), `^200`) // 111 is the handler's argument
			result, output = `"children":0,"spared":\["invocation/inv_`, `^200`
		}
		id := r.want("POST /O/"+key+"/send", `^200 .*X-Restate-Id:\[(\w+)`)
		for !strings.HasPrefix(r.want("GET /restate/workflow/W/"+key+"/attach", `^\d+`), "200") && !t.Failed() {
			time.Sleep(10 * time.Millisecond) // the start is under way
		}
		r.want("POST main/v1/erase/invocation/"+id+"?children=true", `^200 .*`+result)
		r.want("GET /restate/workflow/W/"+key+"/output", output)
	}
}

func TestAdminChangeWithAPartThatItWouldIgnoreIsRefused(t *testing.T) {
	r := newRig(t)
	own := "main/deployments/" + r.deployment
	run := "main/invocations/" + r.want("POST /O/k/wait/send", accepted)
	for _, action := range []string{"cancel", "kill", "pause", "resume"} {
		r.wantAll(
			"PATCH "+run+"/"+action+"?dry_run=true", `^400 .*unknown parameter`,
			"PATCH "+run+"/"+action+"?deployment=keep&deployment=latest", `^400 .*2 times`,
			"PATCH "+run+"/"+action+` {"dry_run":true}`, `^400 .*takes no body`,
		)
	}
	r.wantAll(
		"DELETE "+own+"?force=true&dry_run=true", `^400 .*unknown parameter`,
		"DELETE "+own+"?force=true&force=false", `^400 .*2 times`,
		"DELETE "+own+`?force=true {"dry_run":true}`, `^400 .*takes no body`,
		strings.Replace(r.registration("", ""), "deployments", "deployments?dry_run=true", 1), `^400 .*unknown parameter`,
		"GET "+own, `^200`,
		"PATCH "+run+"/kill {}", `^200`,
	)
}
