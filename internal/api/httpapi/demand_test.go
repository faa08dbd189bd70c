package httpapi

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/demand"
)

func TestWaitForDemandIsShortenedToTheLimitOfTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New(Config{Door: waitingDoor(), WaitMax: time.Second, Demand: func() (demand.Answer, *msg.Error) { return demand.Answer{State: "a"}, nil }})
		began := time.Now()
		if w := record(h, newRequest("GET", DemandPath+"?after=a&wait=1h")); w.Code != http.StatusOK || time.Since(began) != time.Second {
			t.Errorf("got %d after %v, want 200 after a second", w.Code, time.Since(began))
		}
	})
}
