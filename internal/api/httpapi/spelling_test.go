package httpapi

import (
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a request that a release has accepted stays valid. Method: it must have the same answer
// and the same request for the Door as its documented spelling.

func TestSpellingsOfEarlierReleasesMeanTheSame(t *testing.T) {
	type request struct {
		route  string
		header []string
	}
	same := map[*request]request{
		{callRoute, []string{"Request-Timeout", "1s", "Request-Timeout", "1h"}}:      {callRoute, []string{"Request-Timeout", "1s"}},
		{callRoute, []string{"Holdfast-Session", aSession, "Holdfast-Session", "x"}}: {callRoute, []string{"Holdfast-Session", aSession}},
	}
	add := func(route, documented string, others ...string) {
		for _, other := range others {
			same[&request{route: route + other}] = request{route: route + documented}
		}
	}
	add(callRoute+"?peek=", "true", "1", "t", "T", "TRUE", "True")
	add(callRoute+"?peek=", "false", "0", "f", "F", "FALSE", "False")
	add(startRoute+"?on_conflict=", "attach", "", "Attach")
	add("GET /v1/workflows/transfer", "", "?status=", "?status=&limit=&after=")
	add("GET /v1/workflows/transfer/7/history?journal=", "false", "", "0", "no")
	for _, list := range []string{"entities/account", "workflows/transfer", "locks", "parked", "dead-letters"} {
		add("GET /v1/"+list+"?limit=", "100", "", "%2B100", "0100")
		add("GET /v1/"+list+"?limit=", "1000", "1001", "5000", "9223372036854775807")
	}
	ask := func(r request) (int, string, []msg.Request) {
		door := &fakeDoor{reply: msg.Reply{Workflow: &msg.Workflow{Status: msg.WorkflowCompleted}}}
		method, path, _ := strings.Cut(r.route, " ")
		w := exchange(door, method, path, "1", r.header...)
		return w.Code, w.Body.String(), door.asked()
	}
	for other, documented := range same {
		status, body, got := ask(*other)
		_, wantBody, want := ask(documented)
		if status != http.StatusOK || body != wantBody || !reflect.DeepEqual(got, want) {
			t.Errorf("%v: got %d %s for %+v, want 200 %s for %+v", *other, status, body, got, wantBody, want)
		}
	}
}

func TestLimitOfAClientAboveTheMaximumMeansTheMaximum(t *testing.T) {
	var got msg.Request
	err := translate.Translate(&got, &client.Request{Operation: client.List, Kind: "account", Limit: 5000}, nil)
	if want := translate.ListLimitMax + 1; err != nil || got.Limit != want {
		t.Errorf("got the limit %d and %v, want %d", got.Limit, err, want)
	}
}

func TestHandlerMayHaveTheNameOfTheDetails(t *testing.T) {
	c := routeCase{method: "POST", path: "/v1/entities/account/alice/_details", want: msg.Request{Target: alice, Handler: "_details"}, wantStatus: 200, wantBody: "null"}
	c.run(t)
}
