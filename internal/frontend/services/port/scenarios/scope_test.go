package scenarios

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: an erasure by a key takes the invocations of one tenant, and those of the others still run.
// Method: the unscoped key acme/bob is there because it reads like a scoped one.
func TestErasureByAKeySparesOtherScopes(t *testing.T) {
	carts := map[string]string{
		"key=bob":             "Cart/bob/nap",
		"key=acme/bob":        "Cart/acme/bob/nap",
		"scoped_key=acme/bob": "Cart@acme/bob/nap",
		"scope=beta":          "Cart@beta/bob/nap",
	}
	for filter := range carts {
		t.Run(filter, func(t *testing.T) {
			inSite(t, nil, func(s *site) {
				ids := map[string][]string{}
				for owner, handler := range carts {
					ids[owner] = []string{s.invoke(handler, "1"), s.invoke(handler, "2")}
				}
				s.want("POST /v1/bulk/workflows/erase?name=invocation&children=true&until=0s&attribute="+filter, `^200 .*"matched":2,"done":2`)
				time.Sleep(3 * napTime)
				for owner, both := range ids {
					for _, id := range both {
						if got := s.send("GET /v1/workflows/invocation/" + id); strings.Contains(got, `"status":"completed"`) == (owner == filter) {
							t.Errorf("an invocation with %s is %s", owner, got)
						}
					}
				}
			})
		})
	}
}

func TestOperatorsSeeTheScopeOfAnInvocation(t *testing.T) {
	r := newRigWith(t, server.Services{}, func(c *server.Config) { c.BodyBytesMax = 0 })
	const sent = `^202 .*"invocationId":"(\w+)"`
	id := r.want("POST /restate/scope/acme/send/O/a%2Fb/wait", sent)
	r.want("POST /restate/scope/beta/send/S/wait", sent)
	r.want("POST /restate/scope/zeta/send/S/echo?delay=1h "+strings.Repeat("1", 100_000), sent) // a list reads only the beginning
	for _, run := range []string{id, `"S@beta/wait"`, "/echo"} {
		r.waitFor("GET main/v1/workflows?name=invocation", run)
	}
	r.waitFor("GET main/v1/workflows/invocation/"+id, `"deployment"`)
	r.wantAll(
		"GET main/v1/workflows?name=invocation", `"handler":"O@acme/a/b/wait"`,
		"GET main/v1/workflows?name=invocation", `"handler":"S@zeta/echo"`,
		"GET main/v1/workflows/invocation/"+id, `"handler":"wait","scope":"acme","scoped_key":"acme/a/b","service":"O"`,
		"GET main/v1/overview", `"key":"a/b","scope":"acme"`,
		"GET main/ui/workflows/invocation/"+id, ` / O@acme/a/b/wait<`,
		"GET main/ui/", `>scope acme<`)
}

func TestRecordWithAnInvalidLimitKeyRunsUnderItsHash(t *testing.T) {
	inSite(t, nil, func(s *site) {
		s.want("PATCH "+napQueue+`/keys {"concurrency":1}`, `^200 `)
		s.setSource("orders", "service/Mail/nap", `,"limit_key":"header.tenant"`)
		long := strings.Repeat("k", 300)
		for _, tenant := range []string{long + "a", long + "a", long + "b"} {
			s.broker.Append("orders", record("k", "1", msg.Header{Name: "tenant", Value: tenant}))
		}
		s.wantSource("orders", 3, 0, 0)
		s.want(fmt.Sprintf("GET %s/keys/~%x", napQueue, msg.FingerprintOf(long+"a")), `"running":1,"waiting":1`)
		s.want(fmt.Sprintf("GET %s/keys/~%x", napQueue, msg.FingerprintOf(long+"b")), `"running":1,"waiting":0`)
	})
}
