//go:build integration

package server

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// This file writes the data of the slipway, and continues it.

// estimates are the requests to one run in their order, with a part of each final answer.
var estimates = []struct{ input, answer string }{
	{"answered", `"old answered"`},
	{"refused", `"code":"lost","message":"old"`},
	{"ignored", `"code":"unanswered"`},
	{"received", `"old received"`},
	{"queued", `"new queued"`},
	{"late", `"code":"unhandled"`},
}

func (v stevedore) fillSlipway() {
	v.t.Helper()
	for _, leg := range []string{"stopped", "scoped", "timeouts", "steps", "asked", "stream"} {
		v.startFitting("refit", leg)
	}
	v.do("POST workflows/scrape/KEY-scrape", "0", "")
	v.startRepaint("2")
	v.awaitNotes("stopped attempt", "stopped-idle waits", "scoped attempt", "scoped-idle waits", "steps attempt", "stream attempt")
	v.refloat("refit", "stopped", "stop")
	for _, e := range estimates {
		if status, got := v.askEstimate(e.input, "100ms"); status >= 300 && !strings.Contains(got, e.answer) {
			v.t.Fatalf("request %s: got %d %s, want that it is accepted", e.input, status, got)
		}
	}
	v.awaitNotes("asked waits")
	v.awaitValue("stopped", "others")
	v.awaitValue("timeouts", "1ms")
	v.await("feeds/shanty/KEY", "old "+stubborn)
	v.fillCurios()
	v.fillCrane()
	if v.hasTables() {
		v.fillOutbox()
	}
	v.fillEndings() // last, because some of them wait for only 30 seconds
}

func (v stevedore) startFitting(workflow, leg string) {
	v.t.Helper()
	v.do("POST workflows/"+workflow+"/KEY-"+leg, `{"Key":"KEY","Leg":"`+leg+`","Cargo":"KEY-`+leg+`"}`, "")
}

func (v stevedore) startRepaint(edition string) {
	v.t.Helper()
	v.do("POST workflows/repaint/KEY-coat-"+edition, "[]", "")
	v.wantRack("coat-"+edition, edition)
}

// refloat signals a run once for each reason.
func (v stevedore) refloat(workflow, leg, reason string) {
	v.t.Helper()
	v.do("POST workflows/"+workflow+"/KEY-"+leg+"/signals/refloat", `"`+reason+`"`, "KEY-"+leg+"-"+reason)
}

func (v stevedore) awaitValue(leg, name string) {
	v.t.Helper()
	livetest.Eventually(v.t, "the value "+name+" of "+leg, func() bool { return v.pier.noted(v.key + "-" + leg)[name] != "" })
}

func (v stevedore) askEstimate(input, wait string) (status int, answer string) {
	v.t.Helper()
	livetest.Eventually(v.t, "a server for the request "+input, func() bool {
		status, answer = v.send("POST workflows/refit/KEY-asked/requests/estimate?wait="+wait, `"`+input+`"`, "KEY-estimate-"+input)
		return status != http.StatusServiceUnavailable && status != http.StatusGatewayTimeout
	})
	return status, answer
}

// finishSlipway checks the data of fillSlipway, and continues it.
func (v stevedore) finishSlipway() {
	v.t.Helper()
	v.finishScopes()
	v.wantFitted("refit", "steps", logbook{"varied": "old", "retried": v.seen("steps attempt")["id"], "last": "new"})
	v.finishRequests()
	v.finishStream()
	v.finishLoops()
	v.finishCrane()
	if v.hasTables() {
		v.finishOutbox()
	}
	v.finishEndings()
	v.finishCurios()
}

// wantFitted checks that a run returns exactly the values that it had seen, and some later ones.
func (v stevedore) wantFitted(workflow, leg string, later logbook) {
	v.t.Helper()
	want := v.seen(leg)
	maps.Copy(want, later)
	v.await("workflows/"+workflow+"/KEY-"+leg, `"status":"completed"`)
	result := refit.Result
	if workflow == "drydock" {
		result = drydock.Result
	}
	if got, err := result(v.Client().With(v.t.Context()), v.key+"-"+leg); err != nil || !maps.Equal(got, want) {
		v.t.Errorf("%s-%s: got %v and %v, want %v", v.key, leg, got, err, want)
	}
}

// wantCaulked checks whether the activity of a leg has had an attempt since the data was opened, and that it has kept its id.
func (v stevedore) wantCaulked(leg string, want bool) {
	v.t.Helper()
	line := v.key + "-" + leg + " "
	if want {
		line += v.seen(leg + " attempt")["id"]
	}
	if got := v.pier.caulked.String(); strings.Contains(got, line) != want {
		v.t.Errorf("an attempt %q: got %v, want %v; all attempts:\n%s", line, !want, want, got)
	}
}

func (v stevedore) finishScopes() {
	v.t.Helper()
	v.await("workflows/refit/KEY-scoped", `"label":"in the shed"`)
	if status, got := v.send("POST promises/"+v.seen("stopped")["promise"]+"/resolve", `"late"`, ""); status != http.StatusConflict {
		v.t.Errorf("answer to a stopped promise: got %d %s, want a conflict", status, got)
	}
	v.refloat("refit", "scoped", "stop")
	for leg, activity := range map[string]string{"stopped": "cancelled", "scoped": "<nil>"} {
		v.refloat("refit", leg, "end")
		v.wantFitted("refit", leg, logbook{"activity": activity, "others": "[cancelled cancelled cancelled cancelled]"})
		v.await("workflows/refit/KEY-"+leg+"-idle", `"status":"cancelled"`)
		v.wantCaulked(leg, leg == "scoped")
	}
	v.wantFitted("refit", "timeouts", logbook{"1ms": "deadline_exceeded", soon.String(): "deadline_exceeded"})
}

func (v stevedore) finishRequests() {
	v.t.Helper()
	v.refloat("refit", "asked", "end")
	v.wantFitted("refit", "asked", nil)
	for _, e := range estimates {
		if status, got := v.askEstimate(e.input, "30s"); !strings.Contains(got, e.answer) {
			v.t.Errorf("request %s: got %d %s, want %s", e.input, status, got, e.answer)
		}
	}
}

// finishStream checks that the interrupted part begins again after its stored pieces.
func (v stevedore) finishStream() {
	v.t.Helper()
	whole, cut := v.seen("stream")["whole"], v.seen("stream attempt")["id"]
	v.wantFitted("refit", "stream", logbook{stubborn: cut})
	ctx, cancel := context.WithTimeout(v.t.Context(), v.patience)
	defer cancel()
	var executions []string
	for piece, err := range shanty.Follow(v.Client().With(ctx), v.key, "") {
		if err != nil {
			v.t.Fatalf("stream: got %q and %v", executions, err)
		}
		if piece.Begin {
			executions = append(executions, piece.Part)
		} else {
			executions[len(executions)-1] += fmt.Sprint(piece.Values)
		}
		if piece.End && piece.Part == cut {
			break
		}
	}
	// The restart between the parts of the data may have repeated the old execution. An end has no values.
	want := []string{whole + "[old whole][]", cut + "[old stubborn]", cut + "[new stubborn][]"}
	if got := slices.Compact(executions); !slices.Equal(got, want) {
		v.t.Errorf("stream: got %q, want %q", got, want)
	}
}

// finishLoops checks that an open pass keeps its edition, and that corrected code continues a parked one.
func (v stevedore) finishLoops() {
	v.t.Helper()
	for _, edition := range []string{"1", "2"} {
		v.refloat("repaint", "coat-"+edition, "end")
		v.await("workflows/repaint/KEY-coat-"+edition, `"status":"completed"`, "["+edition+",3]")
		v.wantRack("coat-"+edition, edition, "3")
	}
	v.await("workflows/scrape/KEY-scrape", `"status":"completed"`)
	v.wantRack("scrape", "1", "2", "3")
}
