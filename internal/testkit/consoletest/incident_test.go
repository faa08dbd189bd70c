//go:build integration

package consoletest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the console serves a person who is on call for several applications, and its words do not mislead during an incident.

// serveGuarded starts a server that needs a login, and returns the token of its operator.
func serveGuarded(t *testing.T, operator string, options ...server.Option) (*site, string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "tokens")
	token := must(access.AddToken(file, access.Entry{Name: operator, Grant: access.Grant{Role: access.Operate}}))
	return serve(t, append(options, func(c *server.Config) { c.Access.Tokens = file })...), token
}

// refunded starts runs that pay, fail and refund, and waits for their end.
func (s *site) refunded(c *holdfast.ClientContext, count int) {
	for n := range count {
		must(errand.Submit(c, fmt.Sprint("undo-", n+1), holdfast.None))
	}
	for n := range count {
		if _, err := errand.Result(c, fmt.Sprint("undo-", n+1)); !errors.Is(err, errMail) {
			s.Fatalf("got the error %v, want %v", err, errMail)
		}
	}
}

func TestConsolesOnTwoPortsKeepTheirLogins(t *testing.T) {
	t.Parallel()
	orders, ordersToken := serveGuarded(t, "olga")
	payments, paymentsToken := serveGuarded(t, "olga")
	payments.browser = orders.browser

	orders.post("/ui/login", url.Values{"token": {ordersToken}})
	payments.open("/ui/").lacks("Log out").lacks("the token is unknown")
	payments.post("/ui/login", url.Values{"token": {paymentsToken}})

	orders.open("/ui/schedules").has("report/hourly").has("Log out")
	payments.open("/ui/schedules").has("report/hourly").has("Log out")
	payments.post("/ui/logout", nil).lacks("Log out")
	orders.open("/ui/schedules").has("report/hourly")
}

func TestLargeTokensOfTwoConsolesLockNoOneOut(t *testing.T) {
	t.Parallel()
	provider := accesstest.NewProvider(t)
	first, second := serveGroups(t, provider), serveGroups(t, provider)
	second.browser = first.browser
	logIn := func(s *site, groups int) {
		s.post("/ui/login", url.Values{"token": {provider.Sign(inGroups(groups))}, "back": {"/ui/schedules"}}).has("report/hourly")
	}

	logIn(first, 200)
	logIn(second, 200)
	first.open("/ui/schedules").has("report/hourly")

	logIn(first, 850)
	logIn(second, 850)
	first.open("/ui/schedules").has("Log in with OpenID Connect")
}

func TestRefusedRestartsAreCountedByReason(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	s.refunded(s.client, 103)
	s.errand("plain", "It failed")
	const reason = "has succeeded, and would run again, but a compensation may have undone it"
	list := s.open("/ui/workflows?is=failed")

	chosen := list.press("Restart from the failed step", "target=errand/undo-1&target=errand/undo-2")
	chosen.has("all 2 restarts will be refused").has("2 times, as for errand/undo-1").has(reason)
	chosen.confirm("").has("2 times, as for errand/undo-1").has("errand/undo-1, errand/undo-2")
	list.press("Restart from the failed step", "target=errand/plain").lacks("will be refused")

	all := list.press("Restart from the failed step", "all=true").has("103 of 104 restarts will be refused").has("100 times").has("reasons of 3 more")
	result := all.confirm("").has("1 done, 103 failed").has("100 times").has("reasons of 3 more")
	if got := strings.Count(result.text(), reason); got != 1 {
		t.Errorf("the result has the reason %d times, want once", got)
	}
}

func TestStuckCountsFailingRunsAndTryNowSaysThatAttemptsRun(t *testing.T) {
	t.Parallel()
	var hangs atomic.Bool
	begun, release := make(chan struct{}, 2), make(chan struct{})
	bill, mark := holdfast.NewWorkflow[int, int]("bill"), holdfast.NewActivity[int, int]("mark")
	s := serve(t, func(c *server.Config) {
		c.App = holdfast.NewApp("billing",
			bill.Handle(func(ctx *holdfast.WorkflowContext, cents int) (int, error) { return mark.Call(ctx, cents) }),
			mark.Handle(func(_ context.Context, cents int) (int, error) {
				if cents == 0 {
					return 0, shop.ErrDeclined
				}
				if hangs.Load() {
					begun <- struct{}{}
					<-release
				}
				return 0, errors.New("no answer")
			}, holdfast.Retry{First: time.Hour, Max: time.Hour}))
	})
	defer close(release)
	s.open("/ui/stuck").has("Nothing is stuck").lacksHTML(`id="failing"`)

	for id, cents := range []int{0, 1, 1} {
		must(bill.Submit(s.client, fmt.Sprint(id), cents))
	}
	stuck := s.until("/ui/stuck", "2 workflows cannot get past an activity, and are tried again. 1 workflow has failed.").lacks("Nothing is stuck")
	stuck.follow("1 workflow").has("1 of 1")

	hangs.Store(true)
	first := stuck.follow("2 workflows").press("Try all now", "")
	second := stuck.follow("2 workflows").press("Try all now", "")
	first.confirm("").has("Started the attempts of 2 workflows.")
	<-begun
	<-begun
	second.confirm("").has("The attempts of 2 workflows are running already").lacks("Started the attempts")
}

func TestPageOfARunNamesItsCaller(t *testing.T) {
	t.Parallel()
	s, token := serveGuarded(t, "orders", withErrands(1))
	s.post("/ui/login", url.Values{"token": {token}})

	must(errand.Submit(holdfast.Dial(s.url, client.WithToken(token)).With(t.Context()), "parent", holdfast.None))

	s.until("/ui/workflows/errand/parent", "errand/child").has("Started byorders")
	s.until("/ui/workflows/errand/child", "waits for the signal agree").lacks("Started by")
}

// Incident has two servers that need a login. Three runs have failed in the first.
func (scenes) Incident(t *testing.T) scene {
	s, token := serveGuarded(t, "olga", withErrands(1))
	other, otherToken := serveGuarded(t, "olga")
	s.refunded(holdfast.Dial(s.url, client.WithToken(token)).With(t.Context()), 3)
	return scene{"server": s.url, "token": token, "other": other.url, "otherToken": otherToken}
}
