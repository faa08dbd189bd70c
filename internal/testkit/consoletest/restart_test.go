//go:build integration

package consoletest

import (
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/server"
)

func TestRestartAfterACompensationNeedsTheOverride(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	wantCents := func(want int) {
		t.Helper()
		if got := must(shop.Count.Call(s.client, "undo", holdfast.None)).Cents; got != want {
			t.Fatalf("the till has %d cents, want %d", got, want)
		}
	}
	run := s.errand("undo", "It failed").has("pay compensation").has("store-the-parcel clean-up").has("A restart from here is not safe")
	repeating := run.lacks("Restart from here").lacks("Restart from step 2").press("Restart from step 1", "")
	repeating.has("the restart will be refused").has("has succeeded, and would run again").confirm("force=true")
	s.until(run.address, "2nd run from step 1, by force failed")
	wantCents(0)
	run = s.open(run.address) // the page above may have read its steps before the end
	question := run.press("Force it from here", "force=true").has("a compensation may have undone step 1")
	if !strings.Contains(question.html, `name="force" value="true" required>`) {
		t.Errorf("want a required checkbox: %s", question.html)
	}
	question.confirm("").has("or force the restart")
	wantCents(0)
	run.press("Force it from here", "").confirm("force=true")
	s.until(run.address, "3rd run from step 2, by force failed")
	wantCents(-5)
}

func TestEarlierRunsAreReadableAndSayWhoDidWhat(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "tokens")
	token := must(access.AddToken(file, access.Entry{Name: "olga", Grant: access.Grant{Role: access.Operate}}))
	s := serve(t, withErrands(1), func(c *server.Config) { c.Access.Tokens = file })
	s.post("/ui/login", url.Values{"token": {token}})
	run := s.errand("a", "waits for the signal agree").has("Run1stTrace").lacks("Runs of this id")
	run.press("Send agree", "handler=agree").confirm("reason=a slip")
	run = s.until(run.address+"?step=1", "It failed").has("signal agree false by olga a slip")
	run.press("Restart from here", "").confirm("force=true&drop_signals=true&reason=" + url.QueryEscape(hostile))
	run = s.until(run.address, "waits for the signal agree").has("Run2ndTrace").has("restarted here by olga " + hostile).lacksHTML("<script>")
	run.has("2nd run from step 1, by force, without later signals by olga")
	run.follow("1st run").has("This is the 1st run").has("it was not agreed").has("signal agree false").lacksHTML("formaction").follow("Show the present run").has("Under way")
	run.press("Cancel", "").confirm("reason=too late")
	s.until(run.address, "It was cancelled").has("asked to stop by olga too late").has("Cancelledby olga too late")

	must(shop.Orders.Submit(s.client, "o", shop.Order{Cents: 90_000}))
	s.until("/ui/workflows/order/o", "It waits for an answer").press("Answer", "json=false").confirm("")
	s.until("/ui/workflows/order/o", "It failed").has("promise by olga")
}

func TestRestartStartsAFailedChildAnewIfAsked(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	const child = "/ui/workflows/errand/child"
	parent := s.errand("parent", "errand/child")
	s.until(child, "waits for the signal agree").press("Send agree", "handler=agree").confirm("")
	s.until(parent.address, "It failed").press("Restart from here", "").confirm("force=true&restart_children=true")
	s.until(child, "Run2ndTrace")
	s.open(parent.address).has("with failed children rerun")
}

func TestDelayedStartIsScheduled(t *testing.T) {
	t.Parallel()
	s := serve(t, withErrands(1))
	s.errand("later", "Scheduled: it starts in 2 d", holdfast.After(60*time.Hour)).lacks("Under way").lacks("Started")
	s.open("/ui/workflows").has("scheduled, starts in 2 d")
}
