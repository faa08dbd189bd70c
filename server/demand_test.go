//go:build integration

package server

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/node/demand"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// awaitDemand asks a server until it knows a count for the pool of a press.
func awaitDemand(s *runningServer, want int) (a demand.Answer) {
	s.t.Helper()
	livetest.Eventually(s.t, fmt.Sprint("a demand of ", want), func() bool {
		status, text := s.ask("GET", "/v1/demand", "")
		if a = (demand.Answer{}); status != http.StatusOK || json.Unmarshal([]byte(text), &a) != nil || a.Unknown != "" {
			return false
		}
		var e demand.Entry
		if at := slices.IndexFunc(a.Demand, func(e demand.Entry) bool { return e.String() == "pool/printers" }); at >= 0 {
			e = a.Demand[at]
		}
		return e.Count == want
	})
	return a
}

func TestDemandCountsTheAttemptsOfAPoolAndEndsALongPoll(t *testing.T) {
	p := newPress(t)
	s := p.serve(memoryConfig(t))
	none := awaitDemand(s, 0)
	polled := make(chan string)
	go func() {
		_, text := s.ask("GET", "/v1/demand?wait=2m&after="+none.State, "")
		polled <- text
	}()
	p.submit(s, "slow")
	var a demand.Answer
	if text := <-polled; json.Unmarshal([]byte(text), &a) != nil || len(a.Demand) != 1 || a.Demand[0].Count != 1 {
		t.Fatalf("got %s, want the waiting attempt", text)
	}
	p.submit(s, "slow2")
	p.work("w1", WorkConfig{Server: s.Addr()})
	p.await("begin", 2)
	if busy := awaitDemand(s, 2); busy.State != a.State {
		t.Errorf("got the states %s and %s, want one for all counts above 0", a.State, busy.State)
	}
	close(p.release)
	if done := awaitDemand(s, 0); done.State != none.State || len(done.Demand) != 1 {
		t.Errorf("got %+v, want an idle pool and the state %s", done, none.State)
	}
	for _, query := range []string{"wait=soon", "wait=-1s", "after=a&after=b", "pool=printers"} {
		s.expect("GET", "/v1/demand?"+query, "", http.StatusBadRequest, "")
	}
}
