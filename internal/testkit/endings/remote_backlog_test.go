//go:build integration

package endings

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a request that waits for another application costs the others nothing, and keeps its identity. Method: a shop
// and payments in virtual time, with a gateway that counts, holds or refuses requests.

// crowd is a number of requests that fills the slots and the permits.
const crowd = msg.RemoteSlots + msg.RemotePermits + 76

// debitOwnPayer debits the payer with the ID of the run, and the amount 1.
func debitOwnPayer(ctx flow, _ void) (void, error) { return debit.Call(ctx, ctx.ID(), 1) }

func (x *trade) submitCrowd(prefix string, count int) {
	for n := range count {
		x.submit(order, fmt.Sprint(prefix, n), 0)
	}
}

// traffic counts the requests at the gateway.
type traffic struct {
	total atomic.Int64

	mu             sync.Mutex
	open, openMost int
}

func (c *traffic) countOpen(change int) (most int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open += change
	c.openMost = max(c.openMost, c.open)
	return c.openMost
}

// intercept lets a function serve the requests for the payers with a prefix. All others reach payments.
func (x *trade) intercept(prefix string, serve http.HandlerFunc) *traffic {
	c, handler := new(traffic), x.payments.server.Handler()
	x.fault.Store(new(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.URL.Path, "/payer/"+prefix) {
			handler.ServeHTTP(w, r)
			return
		}
		c.total.Add(1)
		c.countOpen(1)
		defer c.countOpen(-1)
		serve(w, r)
	})))
	return c
}

func neverAnswer(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func tooManyRequests(w http.ResponseWriter, _ *http.Request) {
	w.WriteHeader(http.StatusTooManyRequests)
}

// wantRetried checks the count and the cause in the overview.
func (x *trade) wantRetried(count int, cause string) {
	x.Helper()
	var overview answer.Overview
	x.getInto("/v1/overview", &overview)
	if all := overview.Troubles; len(all) != 1 || all[0].Count != count || !strings.Contains(all[0].Error.Message, cause) {
		x.Errorf("got the troubles %+v, want %d requests with %q", all, count, cause)
	}
}

func (x *trade) wantDebits(want int) {
	x.Helper()
	if got := x.count("debit 1"); got != want {
		x.Errorf("got %d debits, want %d", got, want)
	}
}

func TestCallPassesTheRequestsThatGetNoAnswer(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.openShop()
		held := x.intercept("held", neverAnswer)
		x.submitCrowd("held", crowd)

		for n, pause := range []time.Duration{0, 0, 10 * time.Second, time.Minute} {
			time.Sleep(pause)
			x.submit(order, fmt.Sprint("free", n), 3*time.Second)
			x.wantStatus(order, fmt.Sprint("free", n), "completed")
		}
		if most := held.countOpen(0); most > msg.RemoteSlots+msg.RemotePermits {
			x.Errorf("got %d open requests at once", most)
		}

		x.kill(x.site)
		x.fault.Store(nil)
		x.openShop()
		time.Sleep(time.Minute)
		x.wantDebits(crowd + 4)
	})
}

func TestSlowAnswerKeepsASlotThatNoOtherWants(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.openShop()
		handler := x.payments.server.Handler()
		slow := x.intercept("slow", func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(20 * time.Second)
			handler.ServeHTTP(w, r)
		})

		x.submitCrowd("slow", msg.RemoteSlots)
		time.Sleep(21 * time.Second)
		x.wantDebits(msg.RemoteSlots)
		if got := slow.total.Load(); got != msg.RemoteSlots {
			x.Errorf("got %d requests, want one for each order", got)
		}
	})
}

func TestLongOutageCostsTheSameForAnyBacklog(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.openShop()
		refused := x.intercept("", tooManyRequests)
		x.submitCrowd("", crowd)
		time.Sleep(time.Minute)

		before := refused.total.Load()
		time.Sleep(15 * time.Second)
		if got := refused.total.Load() - before; got == 0 || got > msg.RemotePermits {
			x.Errorf("got %d attempts in 15 seconds, want some, and at most %d", got, msg.RemotePermits)
		}
		x.wantRetried(crowd, "429")
		if queues := x.get("/v1/queues"); strings.Contains(queues, "payments") {
			x.Errorf("the hidden queue is listed: %s", queues)
		}

		// An operator can end a request that only waits for a permit.
		var page answer.WaitingPage
		x.getInto("/v1/waiting?kind=remote.payments&limit=1000", &page)
		n := slices.IndexFunc(page.Waiting, func(item answer.Item) bool { return item.For == "retrying" && item.Due.IsZero() })
		if n < 0 || page.Waiting[n].Error == nil || page.Waiting[n].Queued != nil {
			x.Fatalf("no item waits for a permit and names its cause: the first is %+v", page.Waiting[0])
		}
		item := page.Waiting[n]
		x.post("/v1/waiting/" + item.Kind + "/" + url.PathEscape(item.Key) + "/" + item.ID + "/end")

		x.fault.Store(nil)
		time.Sleep(16 * time.Second)
		x.wantDebits(crowd - 1)
		x.wantStatus(order, item.Remote.Key, "failed")
	})
}

func TestLostAnswerIsRepeatedBeforeTheRequestsThatKeepFailing(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.openShop()
		x.intercept("", tooManyRequests)
		x.submitCrowd("refused", 3*msg.RemotePermits)
		time.Sleep(time.Minute)

		// All permits are held through pauses of 15 seconds, and twice as many requests have waited longer.
		x.submit(order, "unlucky", time.Millisecond)
		x.intercept("refused", tooManyRequests)
		time.Sleep(16 * time.Second)
		x.wantStatus(order, "unlucky", "completed")
	})
}

func TestPauseThatTheOtherSideNamesNeedsNoPermit(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.openShop()
		paused := x.intercept("", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusTooManyRequests)
		})

		const count = msg.RemotePermits + 10
		x.submitCrowd("", count)
		time.Sleep(70 * time.Second)
		if got := paused.total.Load(); got != 2*count {
			x.Errorf("got %d attempts, want two for each of %d requests", got, count)
		}
	})
}

func TestOnlyTheRequestsThatHaveLeftHaveAnAge(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		var seen sync.Map
		x.openShop()
		x.intercept("", func(w http.ResponseWriter, r *http.Request) {
			_, isRepeat := seen.LoadOrStore(r.URL.Path, true)
			if age := r.Header.Get(crossing.HeaderAge); isRepeat != (age != "") {
				x.Errorf("%s: got the age %q, and it is a repeat: %v", r.URL.Path, age, isRepeat)
			}
			neverAnswer(w, r)
		})

		x.submitCrowd("", crowd)
		time.Sleep(2200 * time.Millisecond)
		x.wantRetried(crowd-msg.RemoteSlots, "no answer within 2s")
		time.Sleep(time.Minute)
	})
}

func TestRepeatThatACrashHasCutOffKeepsItsAgeThroughTheNextCrash(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.openShop()
		x.intercept("", tooManyRequests)
		x.submit(order, "1", time.Minute)

		// The only attempt that arrives is open at the crash.
		handler := x.payments.server.Handler()
		x.intercept("", func(w http.ResponseWriter, r *http.Request) {
			handler.ServeHTTP(w, r)
			neverAnswer(w, r)
		})
		time.Sleep(16 * time.Second)
		x.kill(x.site)
		x.port.Close()
		x.openShop()
		x.kill(x.site)

		x.fault.Store(nil)
		x.outlastKeys()
		x.must(x.payments.stop())
		x.openPayments()
		x.openShop()
		x.endDoubt("--retention")
		x.wantEffects("debit 1")
	})
}

func TestRequestsFromAnOlderFormatGiveUpTheirSlots(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		const count = msg.RemoteSlots + 10
		x.useFormat7("full-slots", 37*time.Second) // All orders have had no answer for 35 seconds.
		x.intercept("", neverAnswer)
		x.openShop()
		x.submit(order, "1000", 0)
		x.intercept("none", neverAnswer)
		time.Sleep(3 * time.Second)
		x.wantStatus(order, "1000", "completed")

		time.Sleep(time.Minute)
		x.wantDebits(count + 1)
	})
}

func TestMessageIsOneRequestUnlessTheServerIgnoresItsHeader(t *testing.T) {
	send := func(ctx flow, _ void) (void, error) {
		for _, line := range []int{1, -1, 2} {
			debit.Send(ctx, "ann", line)
		}
		return void{}, nil
	}
	for requests, header := range map[int64]string{3: "", 6: crossing.HeaderUntilEnd} {
		inTrade(t, send, func(x *trade) {
			x.openShop()
			handler := x.payments.server.Handler()
			passed := x.intercept("", func(w http.ResponseWriter, r *http.Request) {
				r.Header.Del(header)
				handler.ServeHTTP(w, r)
			})

			x.submit(order, "1", time.Second)
			if got := passed.total.Load(); got != requests || x.count("debit 1") != 1 || x.count("debit 2") != 1 {
				x.Errorf("without the header %q: got %d requests and the effects %q, want %d and two", header, got, x.effects, requests)
			}
			x.redeliver(1)
		})
	}
}

func TestMessageThatWaitsForALockIsNotPassedByTheNext(t *testing.T) {
	audit := holdfast.NewWorkflow[void, void]("audit")
	send := func(ctx flow, _ void) (void, error) {
		debit.Send(ctx, "ann", 1)
		debit.Send(ctx, "ann", 2)
		return void{}, nil
	}
	inTrade(t, send, func(x *trade) {
		x.must(x.payments.stop())
		x.payments.app = holdfast.NewApp("payments", x.debits(), x.notes(),
			audit.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(time.Minute) }).
				Locks(func(void) []holdfast.Ref { return []holdfast.Ref{payers.Ref("ann")} }))
		x.openPayments()
		x.payments.submit(audit, "1", time.Second)
		x.openShop()

		handler := x.payments.server.Handler()
		passed := x.intercept("", handler.ServeHTTP)
		x.submit(order, "1", 20*time.Second)
		if got := passed.total.Load(); got != 1 {
			x.Errorf("got %d requests while the first message waits, want 1", got)
		}

		time.Sleep(time.Minute)
		if x.count("debit 1") != 1 || x.count("debit 2") != 1 {
			x.Errorf("got the effects %q, want each debit once", x.effects)
		}
	})
}

func TestAttemptThatHasTimedOutCountsFromItsOwnTime(t *testing.T) {
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.openShop()
		x.intercept("1", tooManyRequests)
		x.submit(order, "1", time.Minute)
		x.outlastKeys()

		// Payments has dropped keys since the request began to wait, but none since the attempt that gets no answer.
		x.intercept("1", neverAnswer)
		time.Sleep(16 * time.Second)
		x.fault.Store(nil)
		x.wantEffects("debit 1")
	})
}

func TestCallsInTheMidstOfABurstForOneKeyPassIt(t *testing.T) {
	debitByPrefix := func(ctx flow, _ void) (void, error) {
		payer, _, _ := strings.Cut(ctx.ID(), "-")
		return debit.Call(ctx, payer, 1)
	}
	inTrade(t, debitByPrefix, func(x *trade) {
		x.openShop()
		x.intercept("held", neverAnswer)
		x.submitCrowd("held-early", crowd)
		x.submitCrowd("ann-", 5)
		x.submitCrowd("bob-", 5)
		x.submitCrowd("held-late", msg.RemoteSlots)

		time.Sleep(3 * time.Second)
		x.wantDebits(10)
	})
}

func TestRequestThatHasFailedTwiceGetsItsTurnUnderASteadyLoad(t *testing.T) {
	fulltest.Slow(t, "passes thousands of requests through the queue")
	const attemptLag, answerTime = 15 * time.Minute, 29 * time.Second
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.openShop()
		handler := x.payments.server.Handler()
		var seen sync.Map
		x.intercept("", func(w http.ResponseWriter, r *http.Request) {
			isUnlucky := strings.Contains(r.URL.Path, "unlucky")
			count, _ := seen.LoadOrStore(r.URL.Path, new(atomic.Int64))
			switch attempt := count.(*atomic.Int64).Add(1); {
			case attempt == 1, attempt == 2 && isUnlucky:
				tooManyRequests(w, r)
			case isUnlucky:
				handler.ServeHTTP(w, r)
			default:
				time.Sleep(answerTime)
				handler.ServeHTTP(w, r)
			}
		})

		// As many orders arrive as end, and some second attempt always waits for a permit.
		x.submit(order, "unlucky", 0)
		x.submitCrowd("first", msg.RemotePermits+10)
		for began := time.Now(); time.Since(began) < attemptLag+2*answerTime; {
			x.submitCrowd(fmt.Sprint(time.Now().Unix(), "-"), msg.RemotePermits)
			time.Sleep(answerTime)
		}
		x.wantStatus(order, "unlucky", "completed")
	})
}

func TestDetailsOfALockedKeyShowTheCallOfAnotherApplication(t *testing.T) {
	audit := holdfast.NewWorkflow[void, void]("audit")
	inTrade(t, debitOwnPayer, func(x *trade) {
		x.must(x.payments.stop())
		x.payments.app = holdfast.NewApp("payments", x.debits(), x.notes(),
			audit.Handle(func(ctx flow, _ void) (void, error) { return void{}, ctx.Sleep(time.Minute) }).
				Locks(func(void) []holdfast.Ref { return []holdfast.Ref{payers.Ref("ann")} }))
		x.openPayments()
		x.payments.submit(audit, "1", time.Second)
		x.openShop()

		x.submit(order, "ann", 10*time.Second)
		if shown := x.payments.get("/v1/entities/payer/ann/_details"); !strings.Contains(shown, `"debit"`) {
			x.Errorf("the details lack the call: %s", shown)
		}
	})
}
