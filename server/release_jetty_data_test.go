//go:build integration

package server

import (
	"bytes"
	"fmt"
	"maps"
	"strings"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// This file writes the data of the jetty, and continues it.

const (
	// The derrick is a third deployment of the winch. Both its service and its handler have a limit.
	derrickPath  = "derrick"
	derrickLimit = "queues/service:Derrick"

	// coastCharts ended runs outweigh the other large values, which makes a store write files of values.
	coastCharts = 4
)

func (v stevedore) fillJetty() {
	v.t.Helper()
	owned := itinerary{Key: v.key, Leg: "owned"}
	if _, err := refit.Submit(v.Client().With(v.t.Context()), owned.name(), owned, holdfast.Header(ownerHeader, v.key+" line")); err != nil {
		v.t.Fatal(err)
	}
	for _, leg := range []string{"once", "logged", "mid-step", "mid-undo", "rebuilt", "unasked", "burst"} {
		v.startFitting("refit", leg)
	}
	v.awaitNotes("flare attempt", "mid-step attempt", "mid-undo attempt", "unasked waits")
	v.await("workflows/refit/KEY-owned", tugs)
	v.await("workflows/refit/KEY-logged/steps", "struck a wreck")
	v.await("workflows/anchorage/KEY-burst-first", "superseded")
	v.await("workflows/anchorage/KEY-burst-second", "superseded")
	v.fillVerdict()
	v.fillEndedRequest()
	v.fillPatrols()
	v.fillRenewals()
	v.fillDerrick()
	for n := range coastCharts {
		v.do(fmt.Sprintf("POST workflows/chart-coast/KEY-%d?wait=30s", n), "", "")
	}
}

// finishJetty checks the data of fillJetty, and continues it. It follows finishWharf.
func (v stevedore) finishJetty() {
	v.t.Helper()
	v.wantFitted("refit", "owned", logbook{"owner": v.key + " line", "hailed": v.key + " line"})
	v.await("entities/lookout/KEY-owned", `["KEY line"]`)
	v.await("workflows/refit/KEY-logged/steps", "struck a wreck")
	v.do("POST workflows/refit/KEY-logged/steps/1/retry", "", "KEY-dredge")
	v.wantFitted("refit", "logged", logbook{"dredged": "new"})
	for leg, status := range map[string]string{"mid-step": "completed", "mid-undo": "failed"} {
		v.await("workflows/refit/KEY-"+leg, `"status":"`+status+`"`)
		v.wantRack(leg, "old", v.seen(leg + " attempt")["id"])
	}
	v.wantRack("burst", "last")
	v.finishOnce()
	v.finishVerdict()
	v.finishEndedRequest()
	v.finishPatrols()
	v.finishRenewals()
	v.finishDerrick()
	for n := range coastCharts {
		id := fmt.Sprint(v.key, "-", n)
		if got, err := chartCoast.Result(v.Client().With(v.t.Context()), id); err != nil || !bytes.Equal(got, coastChart(id)) {
			v.t.Errorf("chart %s: got %d bytes and %v, want the stored result", id, len(got), err)
		}
	}
}

// finishOnce checks that no activity begins twice. After a restore, the one that waited may have begun too.
func (v stevedore) finishOnce() {
	v.t.Helper()
	want := logbook{"flare": "outcome_unknown", "rocket": "<nil>"}
	if v.pier.isRestored {
		want["rocket"] = "outcome_unknown"
		defer v.wantCaulked("rocket", false)
	}
	v.wantFitted("refit", "once", want)
	v.wantCaulked("flare", false)
}

// fillVerdict leaves a completed child that a restart has decided to repeat, and that the new run has not called yet.
func (v stevedore) fillVerdict() {
	v.t.Helper()
	v.refloat("refit", "rebuilt", "fail")
	v.await("workflows/refit/KEY-rebuilt", `"status":"failed"`)
	v.do("POST workflows/refit/KEY-rebuilt/restart?force=true&drop_signals=true", "", "KEY-rebuild")
	v.await("workflows/refit/KEY-rebuilt", `"refloat"`)
}

func (v stevedore) finishVerdict() {
	v.t.Helper()
	v.wantRack("rebuilt-unloaded", "child")
	v.refloat("refit", "rebuilt", "end")
	v.wantRack("rebuilt", "undone", "clean", "clean")
	v.wantRack("rebuilt-unloaded", "child", "child")
}

const unaskedRoute = "POST workflows/refit/KEY-unasked/requests/estimate?wait="

// fillEndedRequest ends a request that would keep its run waiting, and leaves another one behind it.
func (v stevedore) fillEndedRequest() {
	v.t.Helper()
	const list = "waiting?kind=refit&key=KEY-unasked&for=deferred"
	v.do(unaskedRoute+"0", `"received"`, "KEY-unasked-ended")
	v.await(list, "estimate")
	var page answer.WaitingPage
	v.decode(v.do("GET "+list, "", ""), &page)
	v.do(unaskedRoute+"0", `"queued"`, "KEY-unasked-kept")
	livetest.Eventually(v.t, "the end of the request, which is refused during a turn", func() bool {
		status, _ := v.send("POST waiting/refit/KEY-unasked/"+page.Waiting[0].ID+"/end", "", "")
		return status < 300
	})
}

func (v stevedore) finishEndedRequest() {
	v.t.Helper()
	v.refloat("refit", "unasked", "end")
	v.wantFitted("refit", "unasked", nil)
	if got := v.do(unaskedRoute+"30s", `"queued"`, "KEY-unasked-kept"); !strings.Contains(got, `"new queued"`) {
		v.t.Errorf("the request behind an ended one: got %s, want its answer", got)
	}
}

// fillPatrols leaves a pass that an operator has moved to edition 1, and an idle second pass.
func (v stevedore) fillPatrols() {
	v.t.Helper()
	for _, run := range []string{"moved", "resting"} {
		v.do("POST workflows/patrol/KEY-"+run, "[]", "")
		v.await("workflows/patrol/KEY-"+run, `"refloat"`)
	}
	v.do("POST workflows/patrol/KEY-moved/set-edition?to=1", "", "")
	v.refloat("patrol", "resting", "first")
	v.awaitNotes("resting pass 2")
}

func (v stevedore) finishPatrols() {
	v.t.Helper()
	v.refloat("patrol", "moved", "first")
	for run, editions := range map[string]string{"moved": "[1,3]", "resting": "[2,3]"} {
		v.refloat("patrol", run, "second")
		v.await("workflows/patrol/KEY-"+run, `"status":"completed"`, editions)
	}
}

// renew returns the result of the run that a start with an idempotency key has begun.
func (v stevedore) renew(key string) logbook {
	v.t.Helper()
	book, err := refit.Call(v.Client().With(v.t.Context()), v.key+"-renewed", itinerary{v.key, "prompt", key},
		holdfast.OnConflict(holdfast.Renew), holdfast.IdempotencyKey(v.key+"-renew-"+key))
	if err != nil {
		v.t.Fatal(err)
	}
	return book
}

// fillRenewals leaves two runs of one id, and a source that renews a run for each record of the wharf's topic.
func (v stevedore) fillRenewals() {
	v.t.Helper()
	for _, key := range []string{"first", "second"} {
		v.pier.note(v.key+"-renewed "+key, v.renew(key))
	}
	v.do("PUT sources/KEY-renewing", `{"from":"main/KEY-in","to":"workflow/unload","on_conflict":"renew"}`, "")
	v.wantRack("source-unloaded", "old")
}

func (v stevedore) finishRenewals() {
	v.t.Helper()
	third := v.renew("third")
	for _, key := range []string{"first", "second"} {
		if got, want := v.renew(key), v.seen("renewed "+key); !maps.Equal(got, want) || maps.Equal(got, third) {
			v.t.Errorf("retry of the %s start: got %v, want %v, and not the newest run's %v", key, got, want, third)
		}
	}
	v.wantRack("source-unloaded", "old", "new")
}

// fillDerrick leaves an invocation with both permits, and one that has only the permit of its handler.
func (v stevedore) fillDerrick() {
	v.t.Helper()
	v.registerDeployment(winchAddress + derrickPath)
	v.do("PATCH "+derrickLimit+"/keys", `{"concurrency":1}`, "")
	v.do("PATCH "+derrickLimit+":hoist/keys", `{"concurrency":2}`, "")
	v.postLoad("restate/scope/KEY/send/Derrick/KEY-derrick/hoist", "derrick-slow")
	v.wantRack("derrick-hoisted", "KEY-derrick-slow")
	v.postLoad("restate/scope/KEY/send/Derrick/KEY-derrick-next/hoist", "derrick-next")
	v.await(derrickLimit+":hoist/keys/KEY", `"running":2`)
	v.await(derrickLimit+"/keys/KEY", `"running":1`, `"waiting":1`)
}

func (v stevedore) finishDerrick() {
	v.t.Helper()
	v.wantRack("derrick-next-hoisted", "KEY-derrick-next")
	v.wantRack("derrick-hoisted", "KEY-derrick-slow")
	for _, limit := range []string{derrickLimit, derrickLimit + ":hoist"} {
		v.await(limit+"/keys/KEY", `"running":0`, `"waiting":0`)
	}
}
