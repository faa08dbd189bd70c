//go:build integration

package server

import (
	"net/http"
	"strings"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// The crane is the service of the slipway: a second deployment of the winch, with limits, tenants and triggers.
// Never change what it stores or asks for.

const (
	cranePath     = "crane"
	craneLimit    = "queues/service:Crane"
	craneSchedule = "schedules/service%2FCrane%2FKEY-yearly%2Fhoist/KEY"
)

// craneTenants each have an invocation that holds their only permit, and one that waits for it. The name of a tenant
// ends the load of its first invocation, and so decides how long that sleeps.
var craneTenants = []string{"crane-slow", "crane-stuck"}

// lift calls or sends to an object of a tenant. The object is named after the load.
func (v stevedore) lift(verb, tenant, load string) string {
	v.t.Helper()
	return v.postLoad("restate/scope/KEY-"+tenant+"/"+verb+"/Crane/KEY-"+load+"/hoist", load)
}

func (v stevedore) publishLoad(load string) {
	v.t.Helper()
	v.do("POST topics/KEY-crane", `{"specversion":"1.0","id":"`+load+`","source":"dock","type":"load","data":"KEY-`+load+`"}`, "KEY-"+load)
}

func (v stevedore) fillCrane() {
	v.t.Helper()
	v.registerDeployment(winchAddress + cranePath)
	v.do("PATCH "+craneLimit, `{"concurrency":10,"rate":100,"per":"1s","backlog":50}`, "")
	v.do("PATCH "+craneLimit+"/keys", `{"concurrency":1}`, "")
	v.do("PATCH "+craneLimit+"/keys/KEY-crane-stuck", `{"weight":3}`, "")
	for _, tenant := range craneTenants {
		v.lift("send", tenant, tenant)
		v.wantRack(tenant+"-hoisted", "KEY-"+tenant)
		var sent struct{ InvocationID string }
		v.decode(v.lift("send", tenant, tenant+"-next"), &sent)
		v.pier.note(v.key+"-"+tenant+" next", logbook{"name": sent.InvocationID})
		v.await(craneLimit+"/keys/KEY-"+tenant, `"running":1`, `"waiting":1`)
	}
	v.do("PUT "+craneSchedule, `{"cron":"@yearly","input":"KEY-yearly"}`, "")
	v.do("PUT topics/KEY-crane/subscriptions/crane", `{"to":"service/Crane/KEY-events/hoist"}`, "")
	v.publishLoad("old-load")
	v.wantRack("events-hoisted", "KEY-old-load")
}

func (v stevedore) finishCrane() {
	v.t.Helper()
	v.await(craneLimit, `"concurrency":10`, `"rate":100`, `"backlog":50`)
	v.await(craneLimit+"/keys/KEY-crane-stuck", `"weight":3`, `"running":1`, `"waiting":1`)
	stuck, _, _ := strings.Cut(v.seen("crane-stuck")["identity"], " ")
	livetest.Eventually(v.t, "the kill of "+stuck, func() bool {
		status, _ := v.ask(http.MethodPatch, "/invocations/"+stuck+"/kill", "")
		return status < 300
	})
	if got, want := v.lift("call", "crane-slow", "crane-slow"), `"`+v.seen("crane-slow")["identity"]+v.text(` [KEY-crane-slow]"`); got != want {
		v.t.Errorf("the invocation with a permit: got %s, want %s", got, want)
	}
	for _, tenant := range craneTenants {
		v.wantRack(tenant+"-next-hoisted", "KEY-"+tenant+"-next")
		if got, want := v.lift("call", tenant, tenant+"-next"), v.seen(tenant + " next")["name"]; !strings.HasPrefix(got, `"`+want+" ") {
			v.t.Errorf("the waiting invocation of %s: got %s, want %s", tenant, got, want)
		}
		v.wantRack(tenant+"-hoisted", "KEY-"+tenant)
		v.await(craneLimit+"/keys/KEY-"+tenant, `"running":0`, `"waiting":0`)
	}
	v.await(craneSchedule, `"input":"KEY-yearly"`)
	v.publishLoad("new-load")
	v.wantRack("events-hoisted", "KEY-old-load", "KEY-new-load")
}
