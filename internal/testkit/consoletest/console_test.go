//go:build integration

package consoletest

import (
	"bufio"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

func TestNewUserMendsAFailedOrderAndFindsItAgain(t *testing.T) {
	t.Parallel()
	s := serve(t, query.SQL())
	s.open("/").has("Nothing has happened yet")
	must(0, shop.Open(s.client))
	order := s.until("/", "order/o-2 has failed").follow("1 workflow</a> has failed").follow("o-2").has("the printer has no paper")
	s.until("/ui/workflows/order/o-3", "which has failed")
	paid := must(shop.Count.Call(s.client, "front", holdfast.None))
	order.follow("printer/labels").press("Call refill", "handler=refill&in.sheets=").confirm("").has("Called refill").has("Sheets 0 500")
	order.press("Restart where it failed", "").has("Restart order/o-2 from the failed step?").confirm("reason=paper is back")
	s.until(order.address, "shipped with label 2").has("restarted here")
	if got := must(shop.Count.Call(s.client, "front", holdfast.None)); got != paid {
		t.Errorf("the till has %v after the restart, want %v", got, paid)
	}
	order.press("Restart where it failed", "").has("was replaced").follow("Show the present run").has("2nd run") // the page is stale
	s.open("/ui/goto?q=o-2").has("It completed")
	s.open("/ui/query?sql=" + url.QueryEscape("SELECT name, id FROM workflows")).follow("o-2").has("It completed")
	s.open("/ui/query.csv?sql=" + url.QueryEscape("SELECT '=1' AS a, -2 AS b")).has("a,b '=1,-2")
	if audit := string(must(os.ReadFile(s.audit))); !regexp.MustCompile(`o-2/restart.*console.*paper is back`).MatchString(audit) {
		t.Errorf("the audit log lacks the restart: %s", audit)
	}
}

func TestEachActionHasItsEffect(t *testing.T) {
	t.Parallel()
	s := serve(t).troubled()
	const retrying, awaiting = "/ui/workflows/order/o-3", "/ui/workflows/order/o-4"
	for _, c := range []struct{ page, button, fields, answer, then, want string }{
		{retrying, "Try now", "", "", retrying, "times and is tried again"},
		{retrying, "Pause…", "", "", retrying, "Paused:"},
		{retrying, "Resume", "", "", retrying, "Under way"},
		{retrying, "Let it fail…", "", "", retrying, "It failed"},
		{retrying, "Run again…", "", `force=true&json={"cents":99000}`, retrying, "waits for an answer"},
		{retrying, "Reject…", "", "reason=too dear", retrying, "rejected: too dear"},
		{awaiting, "Answer…", "json=false", "", awaiting, "declined"},
		{"/ui/workflows/new?name=march", "Start march…", "id=m&in.input=150", "", "/ui/workflows/march/m", "It completed"},
		{"/ui/entities/desk/front", "Take the lock from front…", "", "", "/ui/entities/desk/front", "by visit/second"},
		{"/ui/workflows/visit/second", "Send leave…", "handler=leave&in.input=bye", "", "/ui/workflows/visit/second", "It completed"},
		{"/ui/workflows", "Pause…", "target=visit/front", "", "/ui/workflows?is=paused", "visit/front"},
		{"/ui/workflows?is=paused", "Resume…", "all=true", "", "/ui/workflows?is=paused", "No workflow matches"},
		{"/ui/workflows?name=visit&is=active", "Cancel…", "all=true", "", "/ui/workflows?is=cancelled", "3 of 3"},
		{"/ui/entities/desk/front", "Delete…", "", "typed=front", "/ui/entities/desk/front", "It does not exist"},
		{"/ui/stuck", "Send 3 again…", "", "", "/ui/stuck", "3 dead letters"},
		{"/ui/stuck", "Discard 3…", "", "", "/v1/dead-letters", `"dead_letters":[]`},
		{"/ui/stuck", "Try again", "", "", "/ui/stuck", "jammed: 1 parked"},
		{"/ui/stuck", "Give up the message…", "", "", "/ui/stuck", "jammed: 1 dead letter"},
		{"/ui/schedules", "Pause…", "", "", "/v1/schedules", `"paused":true`},
		{"/ui/schedules", "Run now…", "", "", "/ui/schedules", ", completed"},
		{"/ui/schedules", "Resume", "", "", "/v1/schedules", `"every 1h0m0s","last_run":`},
		{"/ui/workflows/visit/front", "Erase…", "", "typed=erase&children=true", "/ui/workflows/visit/front", "It was erased"},
	} {
		v := s.open(c.page).press(c.button, c.fields).has("Why?").confirm(c.answer)
		if !strings.Contains(v.html, `class="notice note" id="outcome"`) {
			t.Fatalf("%s at %s: %.1000s", c.button, c.page, v.text())
		}
		s.until(c.then, c.want)
	}
	s.open("/ui/workflows/march/m").follow("Earlier").has("50 of 150 steps")
	s.open("/ui/workflows/march/m?step=7").has("call, step 7")
}

func TestConfirmationHasOneEffectAtAnyNode(t *testing.T) {
	t.Parallel()
	s := serve(t)
	question := s.open("/ui/entities/till/a").press("Call pay", "handler=pay&in.input=5")
	var clicks sync.WaitGroup
	for range 4 {
		clicks.Go(func() { question.confirm("") })
	}
	clicks.Wait()
	other := httptest.NewServer(s.server.Handler()) // has a console of its own
	defer other.Close()
	s.url = other.URL
	question.confirm("").has("Called pay").has("Payments: 1")
	s.open("/ui/entities/till/a").press("Delete", "").confirm("typed=b").has("nothing was done")
}

func TestActionOnAllThatMatchSparesLaterRuns(t *testing.T) {
	t.Parallel()
	s := serve(t)
	must(visits.Submit(s.client, "early", "a"))
	list := s.until("/ui/workflows", "visit/early")
	must(visits.Submit(s.client, "late", "b"))
	list.press("Pause", "all=true").has("Pause 1 workflow?").confirm("").has("Paused 1 workflow")
	s.open("/ui/workflows/visit/late").has("Under way")
}

// The crawl also shows that hostile texts are escaped, and that addresses keep their prefix.
func TestEveryLinkOfAReadOnlyConsoleLeadsToAPageWithoutActions(t *testing.T) {
	t.Parallel()
	s := serve(t, query.SQL(), func(c *server.Config) { c.Console = server.ConsoleRead }, withQueues(t), withPools, withBroker).troubled().crowded().shortOfWorkers().connected()
	s.post("/ui/do?do=cancel&target=order/o-3", nil).has("read-only")
	s.open("/ui/entities/till/front?handler=pay&in.input=1").has("Payments: 3")
	s.open("/ui/workflows/order/o-4?handler=stage").has(`"approval"`)
	mounted := httptest.NewServer(http.StripPrefix("/below", s.server.Handler()))
	defer mounted.Close()
	s.url = mounted.URL
	links, seen := regexp.MustCompile(`(?:href|src)="(/[^"]*)"`), map[string]bool{}
	for next := []string{"/below/"}; len(next) > 0; next = next[1:] {
		v := s.open(next[0])
		page := strings.HasPrefix(v.html, "<!doctype")
		if v.status != http.StatusOK || page && regexp.MustCompile(`<script>|formaction|ZgotmplZ|role="alert"`).MatchString(v.html) {
			t.Fatalf("%s: status %d: %.2000s", next[0], v.status, v.text())
		}
		for _, link := range links.FindAllStringSubmatch(v.html, -1) {
			if address := html.UnescapeString(link[1]); !seen[address] && !strings.Contains(address, "&") {
				seen[address], next = true, append(next, address)
			}
		}
	}
	if len(seen) < 60 {
		t.Errorf("found %d links, want at least 60", len(seen))
	}
}

func TestConsoleNeedsTheRoleOperate(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "tokens")
	operator := must(access.AddToken(file, access.Entry{Name: "olga", Grant: access.Grant{Role: access.Operate}}))
	caller := must(access.AddToken(file, access.Entry{Name: "carl", Grant: access.Grant{Role: access.Call}}))
	s := serve(t, func(c *server.Config) { c.Access.Tokens = file })
	for _, v := range []*view{
		s.open("/"), s.open("/ui/workflows.json"), s.open("/ui/events?page=/ui/"), s.open("/ui/query.csv?sql=SELECT+1"),
		s.post("/ui/do?do=cancel&target=a/b", nil), s.post("/ui/login", url.Values{"token": {"wrong"}}),
	} {
		if v.status != http.StatusUnauthorized || strings.Contains(v.html, "shop") {
			t.Errorf("%s: got %d, want 401 without the application's name", v.address, v.status)
		}
	}
	s.post("/ui/login", url.Values{"token": {caller}}).has("denied")
	s.post("/ui/login", url.Values{"token": {operator}, "back": {"//elsewhere.invalid/ui/"}}).has("Nothing has happened yet")
	if got := s.open("/v1/overview").status; got != http.StatusUnauthorized {
		t.Errorf("the cookie opens the HTTP interface: status %d", got)
	}
	forged := must(http.NewRequest(http.MethodPost, s.url+"/ui/do?do=run-schedule&target=report/hourly", nil))
	forged.Header.Set("Origin", "http://elsewhere.invalid")
	s.read(s.browser.Do(forged)).has("other origins")
	s.post("/ui/logout", nil).has("Log in")
}

func TestEachTableAndEachQueryOfTheGuideHasRows(t *testing.T) {
	t.Parallel()
	s, guide := serve(t, query.SQL(), withQueues(t), withPools).troubled().crowded().shortOfWorkers(), string(must(os.ReadFile("../../../docs/guide/how-to/query.md")))
	queries := regexp.MustCompile(`(?m)^SELECT .*;`).FindAllString(guide, -1)
	for _, table := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|.*\\| (.*) \\|$").FindAllStringSubmatch(guide, -1) {
		queries = append(queries, "SELECT "+table[2]+" FROM "+table[1])
	}
	for _, sql := range queries {
		if got := s.open("/ui/query.json?sql=" + url.QueryEscape(sql)).has(`"rows":[[`).html; strings.Contains(got, "[[null") || len(queries) < 15 {
			t.Errorf("%s, one of %d queries: got %s", sql, len(queries), got)
		}
	}
}

func TestEntityShowsItsLastChangesAfterACleanRestart(t *testing.T) {
	t.Parallel()
	data, keys := t.TempDir(), filepath.Join(t.TempDir(), "keys")
	must(0, keyring.Add(keys, "first"))
	same := func(c *server.Config) { c.DataDir, c.EncryptionKeys = data, keys }
	t.Run("before", func(t *testing.T) {
		s := serve(t, same)
		must(shop.Pay.Call(s.client, "a", 5))
		must(shop.Pay.Call(s.client, "a", 7))
	})
	serve(t, same).open("/ui/entities/till/a").has("Cents 5 12")
}

func TestWaitForASignalIsALine(t *testing.T) {
	t.Parallel()
	s := serve(t)
	wantLine := func(v *view) {
		t.Helper()
		line := regexp.MustCompile(`(?s)signal <code>leave.*?<line class="wait[^"]*" x1="([^"]*)" x2="([^"]*)"`).FindStringSubmatch(v.html)
		if line == nil || line[1] == line[2] {
			t.Errorf("want a thin line for the signal: %s", v.html)
		}
	}
	must(visits.Submit(s.client, "v", "a"))
	waiting := s.until("/ui/workflows/visit/v", "waits for the signal leave")
	wantLine(waiting)
	waiting.press("Send leave", "handler=leave&in.input=bye").confirm("")
	wantLine(s.until(waiting.address, "It completed"))
}

func TestMissingPartsAreExplained(t *testing.T) {
	t.Parallel()
	serve(t).open("/ui/query").has("server.Main(app, query.SQL())")
	serve(t, func(c *server.Config) { c.Console = server.ConsoleOff }).open("/ui/").has(`"not_found"`)
}

func TestEntityOfAnotherProcessHasItsDetails(t *testing.T) {
	t.Parallel()
	s := serve(t, func(c *server.Config) { c.Frontends = []server.Frontend{server.Cloudstate(server.CloudstateConfig{})} })
	s.open("/ui/entities/cloudstate-value/a").has("It belongs to a program in another process.").has("holdfast details cloudstate-value a").has("Last changes")
}

func TestLivePageGetsChangedParts(t *testing.T) {
	t.Parallel()
	s := serve(t)
	stream := must(s.browser.Get(s.url + "/ui/events?page=/ui/entities/till/a"))
	defer stream.Body.Close()
	must(shop.Pay.Call(s.client, "a", 4711))
	for lines := bufio.NewScanner(stream.Body); !strings.Contains(lines.Text(), "<b>Cents:</b> 4711"); {
		if !lines.Scan() {
			t.Fatalf("the stream has ended without the new state: %v", lines.Err())
		}
	}
}

// How long does a first page take with 100,000 workflows, and with a history of 50,000 steps?
func BenchmarkFirstPages(b *testing.B) {
	s := serve(b, func(c *server.Config) { c.Partitions = 0 })
	var clients sync.WaitGroup
	clients.Go(func() { must(marches.Call(s.client, "long", 50_000)) })
	for client := range 200 {
		clients.Go(func() {
			for i := range 500 {
				must(marches.Call(s.client, fmt.Sprint(client, "-", i), 1))
			}
		})
	}
	clients.Wait()
	for _, page := range []string{"", "workflows", "workflows?find=77-7", "workflows/march/long"} {
		b.Run("/"+page, func(b *testing.B) {
			for b.Loop() {
				if v := s.open("/ui/" + page); v.status != http.StatusOK {
					b.Fatal(v.text())
				}
			}
		})
	}
}
