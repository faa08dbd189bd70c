//go:build integration

package endings

import (
	"encoding/json"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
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

// endWaitingInWorld ends the items that wait at the wallet, until a survey of the only partition finds none.
func endWaitingInWorld(c *world.Client) {
	for ; ; c.Pass(time.Second) {
		found := c.Do(msg.Request{Operation: msg.OperationSurvey, Survey: &msg.Survey{Subject: msg.SubjectWaiting}})
		if found.Err != nil {
			continue
		}
		n := slices.IndexFunc(found.Findings.Rows, func(row msg.Row) bool { return row.Ref.Kind == "wallet" })
		if n < 0 {
			return
		}
		row := found.Findings.Rows[n]
		id, _ := msg.ParseItemID(row.Name)
		c.Do(*id.EndRequest(row.Ref))
	}
}

func TestEndingItsWaitingUpdateFreesACancelledRunInAWorld(t *testing.T) {
	app := holdfast.NewApp("shop", walletParts(6*time.Hour), order.Handle(func(ctx flow, _ void) (void, error) {
		ctx.OnFailure(func(ctx flow) error { return errorOf(draw.Call(ctx, "undone", -1)) })
		return void{}, payByUpdate(ctx)
	}))

	for seed := range uint64(fulltest.Count(8, 100)) {
		w := world.New(world.Config{Seed: seed, Program: app.Program(), Partitions: 1, Rates: fault.Rates{fault.Crash: 0.02, fault.PowerCut: 0.02}})
		w.Go("operator", func(c *world.Client) {
			door := holdfast.NewClient(c.Conn()).With(c.Context())
			insist := func(do func() error) {
				for do() != nil {
					c.Pass(time.Second)
				}
				c.Pass(10 * time.Minute)
			}
			want := func(key string, cents int) {
				insist(func() error {
					got, err := balance.Call(door, key, void{})
					if err == nil && got != cents {
						w.Fail("wallet %s has %d, want %d", key, got, cents)
					}
					return err
				})
			}

			insist(func() error { return errorOf(walletHolder.Submit(door, "1", void{})) })
			insist(func() error { return errorOf(order.Submit(door, "1", void{})) })
			insist(func() error { return order.Cancel(door, "1") })
			want("undone", 0)

			endWaitingInWorld(c)
			c.Pass(10 * time.Minute)
			want("undone", 1)
			c.Pass(6 * time.Hour)
			want("a", 0)
		})
		if result := w.Run(); result.Violation != "" {
			t.Fatalf("seed %d: %s", seed, result.Violation)
		}
	}
}
