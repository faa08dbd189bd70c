//go:build integration

package endings

import (
	"encoding/json"
	"net/url"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Goal: an operator can free a cancelled run from an update that gets no answer, and the run then compensates.
// It fails with the error of that update.

// endWaiting ends the only item that waits at a kind.
func (s *site) endWaiting(kind string) {
	s.Helper()
	var page answer.WaitingPage
	s.must(json.Unmarshal([]byte(s.get("/v1/waiting?kind="+kind)), &page))
	if len(page.Waiting) != 1 {
		s.Fatalf("got the items %+v, want one", page.Waiting)
	}
	item := page.Waiting[0]
	s.post("/v1/waiting/" + item.Kind + "/" + url.PathEscape(item.Key) + "/" + item.ID + "/end")
}

func TestEndingItsWaitingUpdateFreesACancelledRun(t *testing.T) {
	inSite(t, func(s *site) {
		s.serveWallet(time.Hour, order.Handle(func(ctx flow, _ void) (void, error) {
			ctx.OnFailure(noting("release", time.Second))
			return paysAndWaits(payByUpdate, noting("refund", 0))(ctx, void{})
		}))
		s.cancelSoon()
		s.wantEffects("")
		s.wantStatus(order, "1", "running")

		s.endWaiting("wallet")
		s.crash()
		s.wantEffects("release")
		s.wantStatus(order, "1", "failed")

		time.Sleep(time.Hour)
		s.wantBalance(0)
	})
}

func TestEndingItsRemoteCallFreesACancelledRun(t *testing.T) {
	inTrade(t, func(ctx flow, _ void) (void, error) {
		ctx.OnFailure(func(ctx flow) error { return errorOf(dispatch.Call(ctx, "recall", 0)) })
		return void{}, debitLine(ctx, 1)
	}, func(x *trade) {
		x.openShop()
		x.port.Close()
		x.cancelSoon()
		x.wantEffects("")
		x.wantStatus(order, "1", "running")

		x.endWaiting("remote.payments")
		time.Sleep(time.Second)
		x.kill(x.site)
		x.port.Open(x.payments.server.Handler())
		x.openShop()
		x.wantEffects("dispatch 0")
		x.wantStatus(order, "1", "failed")
	})
}
