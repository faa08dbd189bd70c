//go:build integration

package consoletest

import (
	"html"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: pages and commands lead from a run to the other application and to the cause of its wait. Method: two servers,
// with a proxy between them that fails on command.

var (
	purses    = holdfast.NewEntity[int]("purse")
	debit     = holdfast.NewUpdate[int, int](purses, "debit")
	crates    = holdfast.NewWorkflow[int, int]("crate")
	purchases = holdfast.NewWorkflow[string, int]("purchase")
)

// partner is the proxy of another application. A request for /mend ends its outage.
type partner struct {
	url    string
	isDown atomic.Bool
	front  interface{ CloseClientConnections() }
}

func servePartner(t *testing.T) *partner {
	refusal := holdfast.NewError("broke", holdfast.Conflict)
	callee := serve(t, trustsProxy, func(c *server.Config) {
		c.App = holdfast.NewApp("partner",
			debit.Handle(func(_ *holdfast.UpdateContext[int], cents int) (int, error) {
				if cents < 0 {
					return 0, refusal.Withf("the purse is empty")
				}
				return cents, nil
			}),
			crates.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
				return holdfast.NewPromise[int](ctx).Await(ctx)
			}))
	})

	p := new(partner)
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(callee.url)))
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	front := livetest.NewUnstartedServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/mend":
			p.isDown.Store(false)
		case p.isDown.Load():
			http.Error(w, "no upstream "+hostile, http.StatusBadGateway)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	front.Start()
	t.Cleanup(front.Close)
	p.url, p.front = front.URL, front
	return p
}

// fail begins an outage, which also ends the requests that wait.
func (p *partner) fail() {
	p.isDown.Store(true)
	p.front.CloseClientConnections()
}

// caller is an option for the application that calls the partner.
func (p *partner) caller(c *server.Config) {
	c.App = holdfast.NewApp("shop", holdfast.Remote("partner", holdfast.Dial(p.url, client.OnlyHTTP()), purses, crates),
		purchases.Handle(func(ctx *holdfast.WorkflowContext, what string) (int, error) {
			switch what {
			case "child":
				return crates.Call(ctx, ctx.ID(), 0)
			case "refused":
				debit.Send(ctx, ctx.ID(), -5)
				return 0, nil
			}
			return debit.Call(ctx, ctx.ID(), 5)
		}))
}

// cutOffFrom makes a dead letter and a child, and then an outage in which a call waits.
func (s *site) cutOffFrom(p *partner) {
	must(purchases.Call(s.client, "refused", "refused"))
	must(purchases.Submit(s.client, "child", "child"))
	s.until("/v1/dead-letters", "the purse is empty")
	s.until("/v1/entities/remote.partner", "crate-waits")
	s.open("/ui/workflows/purchase/child").has("It waits for crate/child in application partner.")

	p.fail()
	must(purchases.Submit(s.client, "call", "call"))
	s.until("/v1/workflows/purchase/call", "no upstream")
	s.until("/v1/workflows/purchase/child", "no upstream")
}

var links = regexp.MustCompile(`href="(/ui/(?:workflows|entities|waiting|stuck)[^"]*)"`)

// hasOnlyLiveLinks opens the links to runs, entities and lists.
func (v *view) hasOnlyLiveLinks() *view {
	v.Helper()
	for _, link := range links.FindAllStringSubmatch(v.html, -1) {
		if to := v.open(html.UnescapeString(link[1])); to.status != http.StatusOK {
			v.Errorf("%s links to %s, which has the status %d", v.address, to.address, to.status)
		}
	}
	return v
}

func TestPagesAndCommandsFollowACallToAnotherApplication(t *testing.T) {
	t.Parallel()
	p := servePartner(t)
	s := serve(t, p.caller)
	s.cutOffFrom(p)

	shown := []*view{
		s.open("/ui/").has("2 requests to application partner get no answer").has("Messages to application partner have failed").lacks("without an error"),
		s.open("/ui/stuck").has("Application partner does not answer 2 requests").has("1 child is open there").has("purse/refused in partner").has("debit -5"),
		s.open("/ui/stuck").follow("Show the requests").has("purse/call in partner").has("from purchase/call"),
		s.open("/ui/workflows/purchase/call").has("It waits for purse/call debit in application partner, which has not answered").has("no upstream"),
		s.open("/ui/workflows/purchase/child").has("crate/child in application partner").has("no upstream"),
		s.open("/ui/workflows/purchase/child").follow("remote.partner.crate/child").has("the copy of a child that runs in application partner").lacks("Signals and queries"),
		s.open("/ui/workflows/purchase/refused?step=1").has("purse/refused").has("partner"),
		s.open("/ui/workflows/new?name=remote.partner.crate").has("Start purchase").lacks("remote.partner"),
		s.open("/ui/entities").lacks("remote.partner"),
	}
	for _, page := range shown {
		if strings.Contains(page.hasOnlyLiveLinks().html, "<script>alert") {
			t.Errorf("%s has the markup of the proxy", page.address)
		}
	}

	shown = append(shown,
		s.command("workflow describe purchase call").has("cause waits for debit of purse/call in application partner; last error:").
			has("call purse/call debit").has("in application partner; attempt"),
		s.command("workflow describe purchase child").has("child crate/child").has("no upstream"),
		s.command("workflow steps purchase refused").has("purse/refused debit in application partner"),
		s.command("overview").has("LAST ERROR partner 2 1 application partner:").has("entities 0"),
		s.command("dead-letters").has("remote.partner purse/refused debit -5").has("has failed in application partner: broke: the purse is empty"),
		s.command("waiting --kind remote.partner").has("debit of purse/call 5"),
		s.command("kinds").has("(children that run in application partner)").lacks("request"),
	)
	for _, page := range shown {
		page.lacks("ferr").lacks("deput").lacks("lookout")
	}
}

func TestTerminationOfACopyWarnsThatTheOtherRunContinues(t *testing.T) {
	t.Parallel()
	s := serve(t, servePartner(t).caller)
	for _, id := range []string{"one", "many", "parent"} {
		must(purchases.Submit(s.client, id, "child"))
		s.until("/v1/workflows/remote.partner.crate/"+id, `"running"`)
	}

	const warning = "its run of crate in application partner continues"
	s.command("workflow terminate remote.partner.crate one").has(warning)
	s.command("bulk workflows terminate --name remote.partner.crate --find many").has(warning).has("1 done")
	s.command("workflow terminate purchase parent").lacks("warning")
}

func TestActionOnAllRunsCountsNoCopies(t *testing.T) {
	t.Parallel()
	s := serve(t, servePartner(t).caller)
	must(purchases.Submit(s.client, "one", "child"))
	s.until("/v1/workflows/remote.partner.crate/one", `"running"`)

	list := s.open("/ui/workflows?is=active").has("remote.partner.crate")
	list.press("Cancel…", "all=true").has("Cancel 1 workflow?").confirm("").has("Asked 1 workflow to stop")
}

func TestEachNodeOfAClusterHasTheAgeOfTheOldestRequest(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	address := database.ForTest(t).URL()
	clustered := func(c *server.Config) {
		c.DataDir = ""
		c.Cluster = address
		c.Groups = 2
	}
	p := servePartner(t)
	nodes := []*site{serve(t, p.caller, clustered), serve(t, p.caller, clustered)}
	ageAt := func(s *site) float64 {
		sample := regexp.MustCompile(`holdfast_remote_oldest_request_seconds\{application="partner"\} (\S+)`).FindStringSubmatch(s.open("/metrics").html)
		if sample == nil { // A log group is moving.
			return -1
		}
		return must(strconv.ParseFloat(sample[1], 64))
	}

	began := time.Now()
	nodes[0].cutOffFrom(p)
	for _, s := range nodes {
		livetest.Eventually(t, "the request is a second old", func() bool { return ageAt(s) >= 1 })
		if age := ageAt(s); age > time.Since(began).Seconds() {
			t.Errorf("got %v s after %v", age, time.Since(began))
		}
		s.until("/v1/workflows/purchase/call", "no upstream")
	}

	p.isDown.Store(false)
	for _, s := range nodes {
		livetest.Eventually(t, "the request is answered", func() bool { return ageAt(s) == 0 })
	}
}

// Remote is cut off from an application that it calls.
func (scenes) Remote(t *testing.T) scene {
	p := servePartner(t)
	s := serve(t, p.caller, trustsProxy, func(c *server.Config) { c.VerboseErrors = new(true) }) // or only the log has the proxy's text
	s.cutOffFrom(p)
	return scene{"server": s.behindProxy(), "partner": p.url}
}

func TestBulkErasureShowsEachEntryAboutAnotherApplication(t *testing.T) {
	t.Parallel()
	p := servePartner(t)
	s := serve(t, p.caller)
	s.cutOffFrom(p)
	ids := []string{"second", strings.Repeat("long", 20), hostile}
	for _, id := range ids {
		must(purchases.Submit(s.client, id, "child"))
		s.until("/v1/workflows/remote.partner.crate/"+url.PathEscape(id), `"running"`)
	}

	page := s.open("/ui/workflows?name=purchase").press("Erase…", "all=true").confirm("typed=erase&children=true")

	page.isText().has("Copy these entries").has("from the erased purchase/call").has("from the erased purchase/refused")
	for _, id := range append(ids, "child") {
		page.has("crate/" + id + ": application partner may have this run")
	}
}
