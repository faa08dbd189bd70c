//go:build integration

package consoletest

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

var (
	carrier  = holdfast.NewQueue("carrier")
	ship     = holdfast.NewActivity[string, int]("ship")
	shipment = holdfast.NewWorkflow[string, int]("shipment")
	imports  = holdfast.NewQueue("imports")
	importer = holdfast.NewWorkflow[string, int]("import")
)

// withQueues adds activities and runs that keep their permits during the test. Their inputs are their keys.
func withQueues(t *testing.T) server.Option {
	ticket := func(key string) holdfast.Ticket { return holdfast.Ticket{Key: key} }
	parts := holdfast.Parts{
		carrier.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Concurrency: 1, Rate: 100, Per: time.Hour}}),
		ship.InQueue(carrier, ticket),
		ship.Handle(func(context.Context, string) (int, error) { <-t.Context().Done(); return 0, nil }),
		shipment.Handle(func(ctx *holdfast.WorkflowContext, key string) (int, error) {
			ctx.Timer(time.Hour) // an earlier step that explains less
			return ship.Call(ctx, key)
		}),
		imports.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
		importer.InQueue(imports, ticket),
		importer.Handle(func(ctx *holdfast.WorkflowContext, _ string) (int, error) { return 0, ctx.Sleep(time.Hour) }),
	}
	return func(c *server.Config) { c.App = holdfast.NewApp("shop", c.App, parts) }
}

// crowded lets the runs with the ids that end in 1 hold a permit, and those with 2 wait.
func (s *site) crowded() *site {
	for _, c := range []struct{ id, key string }{{"a", "acme"}, {"h", hostile}, {"l", strings.Repeat("k", 1024)}, {"e", ""}} {
		must(shipment.Submit(s.client, c.id+"1", c.key))
		s.until("/v1/workflows/shipment/"+c.id+"1", `"state":"running"`)
		must(shipment.Submit(s.client, c.id+"2", c.key))
		s.until("/v1/workflows/shipment/"+c.id+"2", `"position":1`)
	}
	must(importer.Submit(s.client, "i1", "acme"))
	must(importer.Submit(s.client, "i2", "acme"))
	s.until("/v1/workflows/import/i1", `"kind":"timer"`)
	return s
}

func (s *site) sql(text string) *view { return s.open("/ui/query.json?sql=" + url.QueryEscape(text)) }

func TestWorkInAQueueSaysWhyItWaits(t *testing.T) {
	t.Parallel()
	s := serve(t, query.SQL(), withQueues(t)).crowded()
	const step, run = "in queue carrier, key acme, position 1: the key has as many running as it may",
		"in queue imports, key acme, position 1: the queue has as many running as it may"
	s.open("/ui/workflows/shipment/a2").has("It waits for ship, which waits " + step).
		follow("acme").has("1 permit is in use. 1 ticket waits").has("1 at once, 100 per 1 h").lacks("shipment/h1").
		follow("shipment/a1").has("ship, which is running")
	s.open("/ui/workflows/shipment/h2").follow("&lt;script").has(hostile).has("shipment/h1")
	s.open("/ui/workflows/import/i2").has("It has not begun: it waits " + run).follow("imports").has("import/i1the run")
	s.open("/ui/workflows").has(step).has("waits for a permit" + run)
	s.open("/ui/").has("All is well").has("4 tickets wait in queue carrier: each key is at a limit").has("1 ticket waits in queue imports")
	s.open("/ui/stuck").has("Nothing is stuck").has("4 tickets wait in queue carrier")
	s.open("/ui/queues").has("each key: 1 at once, 100 per").follow("carrier").has("4 of 4, the busiest first").has("(empty)")
	for sql, want := range map[string]string{
		"SELECT number, queue, queue_key, position, why FROM steps WHERE id = 'a2'":           `[[1,null,null,null,null],[2,"carrier","acme",1,"key_concurrency"]]`,
		"SELECT key FROM activities WHERE queue_key = 'acme'":                                 `[["a2"]]`,
		"SELECT id, queue, why FROM workflows WHERE queue NOT NULL":                           `[["i2","imports","concurrency"]]`,
		"SELECT name, running, waiting, why, concurrency FROM queues":                         `[["carrier",4,4,null,null],["imports",1,1,"concurrency",1]]`,
		"SELECT waiting, rate, per_ms FROM queue_keys WHERE queue = 'carrier' AND key = ''":   `[[1,100,3600000]]`,
		"SELECT kind, key, activity FROM permits WHERE queue_key = 'acme' ORDER BY kind DESC": `[["shipment","a1","ship"],["import","i1",null]]`,
	} {
		s.sql(sql).has(`"rows":` + want)
	}
}

func TestEachActionOnAQueueHasItsEffect(t *testing.T) {
	t.Parallel()
	s := serve(t, withQueues(t)).crowded()
	const whole = "/ui/queues/carrier"
	key := whole + "?key=" + url.QueryEscape(hostile)
	for _, c := range []struct{ page, button, fields, then, want string }{
		{whole, "Pause the queue…", "", "/ui/", "1 paused queue holds work back."},
		{key, "Resume the queue…", "", "/ui/", "All is well"},
		{whole, "Set limits in total…", "concurrency=50&rate=", whole, "In total50 at once overridden"},
		{whole, "Set limits in total…", "rate=500/s", whole, "500 per"},
		{whole, "Reset the total…", "", whole, "In totalno limits"},
		{whole, "Set limits of each key…", "rate=0&weight=2", whole, "Each key1 at once, unlimited rate overridden, weight 2 overridden"},
		{whole, "Reset each key…", "", whole, "Each key1 at once, 100 per 1 h"},
		{key, "Set limits of this key…", "concurrency=2", key, "2 permits are in use. Nothing waits."},
		{key, "Reset this key…", "", key, "This key1 at once, 100"},
		{"/ui/queues/imports", "Revoke…", "", "/ui/queues/imports", "import/i2"},
	} {
		if v := s.open(c.page).press(c.button, c.fields).has("Why?").confirm(""); !strings.Contains(v.html, `class="notice note" id="outcome"`) {
			t.Fatalf("%s at %s: %.1000s", c.button, c.page, v.text())
		}
		s.until(c.then, c.want)
	}
	s.open(whole).press("Set limits in total…", "rate=").has("no limit is given")
	s.open(whole).press("Set limits in total…", "rate=-1").has(`rate is "-1": want a whole number`)
	s.open(whole).press("Set limits in total…", "rate=5").confirm("").has("rate is 5 without per")
	s.open("/ui/queues/nowhere").has("there is no queue")
}
