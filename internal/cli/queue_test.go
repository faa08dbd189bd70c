package cli

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: an operator can see, limit, pause and unblock a queue, also after the code has lost it. Method: the
// commands, the Go client and plain HTTP against a whole server whose activities are stuck.
func TestOperatorManagesQueues(t *testing.T) {
	mail, runs := holdfast.NewQueue("mail"), holdfast.NewQueue("runs")
	deliver, notify := holdfast.NewActivity[string, int]("deliver"), holdfast.NewWorkflow[string, int]("notify")
	byTenant := func(tenant string) holdfast.Ticket { return holdfast.Ticket{Key: tenant} }
	unstuck := make(chan struct{})
	code := holdfast.Parts{
		deliver.Handle(func(ctx context.Context, _ string) (int, error) {
			select {
			case <-unstuck:
			case <-ctx.Done():
			}
			return 1, nil
		}),
		notify.Handle(func(ctx *holdfast.WorkflowContext, tenant string) (int, error) { return deliver.Call(ctx, tenant) }),
	}
	dir := t.TempDir()
	s, stop := serve(t, dir, holdfast.NewApp("shop", code, deliver.InQueue(mail, byTenant), notify.InQueue(runs, byTenant),
		mail.Options(holdfast.QueueOptions{PerKey: holdfast.Limits{Concurrency: 1}})))
	expect := func(command, want string) []string {
		t.Helper()
		var got outcome
		if !livetest.Wait(func() bool {
			got = runAt(t, s.Addr(), "", strings.Fields(command)...)
			return regexp.MustCompile(want).MatchString(got.stdout + got.stderr)
		}) {
			t.Fatalf("%s: got %+v, want %s", command, got, want)
		}
		return regexp.MustCompile(want).FindStringSubmatch(got.stdout + got.stderr)
	}
	expect(`workflow start notify 1 "a/b"`, "")
	permit := expect("queues show mail", `(?s)each key: concurrency 1\n.*\n(notify/1@\S+) +a/b +deliver`)[1]
	expect(`workflow start notify 2 "a/b"`, "")
	expect("workflow describe notify 2", "waits in queue mail, key a/b, position 1: at the key's concurrency")
	expect("queues pause runs", `runs +2 +0 +- +paused +none`)
	expect(`workflow start notify 3 "c"`, "")
	expect("workflow describe notify 3 --json", `"status":"running".*"queued":\{"queue":"runs","key":"c","position":1,"why":"paused"\}`)
	expect("workflow steps notify 3", "the run waits in queue runs, key c, position 1: paused")
	expect("workflow steps notify 2", "pending waits in queue mail, key a/b, position 1: at the key's concurrency")
	expect("workflows", `permit \(waits in queue runs, key c, .*\n.*activity deliver \(waits in queue mail, key a/b, position 1`)
	expect("overview", `\nmail +1 +1 .*\nruns +2 +1 .*paused`)
	expect("queues revoke mail "+permit, `mail +1 +0`)
	expect("queues revoke mail "+permit, "not_found: queue mail has no permit")
	expect("queues show mail --key a/b --json", `"key":"a/b","concurrency":1,"running":1.*\n.*"holder":\{"kind":"notify","key":"2"\}`)
	expect("queues set mail --each-key --rate 3 --per 1d", `concurrency 1, rate 3 per 24h0m0s \(overridden: rate\)`)
	expect("queues reset mail --each-key", "each key: concurrency 1\n")
	expect("queues set mail --rate 3", "invalid_argument: queue mail: rate is 3 without per")
	expect("queues set mail", "no limit is given")
	expect("queues pause post", `there is no queue "post"`)
	c, limits := holdfast.Dial(s.Addr()).With(t.Context()), holdfast.Limits{Weight: 3, Debounce: time.Second}
	if err := mail.SetLimits(c, "x/y", limits); err != nil {
		t.Fatal(err)
	}
	if got, err := mail.Status(c, "x/y"); err != nil || got != (holdfast.QueueStatus{Limits: limits}) {
		t.Errorf("got %+v and %v, want %+v", got, err, limits)
	}
	checkQueueRoutes(t, s.Addr())
	close(unstuck)
	expect("queues list", `mail +0 +0 `)
	stop()

	s, stop = serve(t, dir, holdfast.NewApp("shop", code))
	defer stop()
	expect("queues", `mail +0 +0 +- +open, not in the code.*\nruns +0 +1 .*paused, not in the code`)
	expect("queues resume runs", "runs")
	expect("workflow describe notify 3", "completed")
	if err := mail.ResetLimits(s.Client().With(t.Context()), "x/y"); err != nil {
		t.Fatal(err)
	}
	expect("queues --json", `^\{"queues":\[\]\}`)
}

func checkQueueRoutes(t *testing.T, address string) {
	for _, c := range []struct{ method, path, body, want string }{
		{"PATCH", "/v1/queues/mail", `{"concurency":1}`, `unknown field \"concurency\"`},
		{"PATCH", "/v1/queues/mail", `{"rate":null}`, "a limit is null"},
		{"PATCH", "/v1/queues/mail", "", "the body has no limits"},
		{"PATCH", "/v1/queues/mail", `{"weight":2}`, "limits of keys"},
		{"GET", "/v1/queues/mail/keys/%ff", "", "not UTF-8"},
		{"GET", "/v1/queues/mail/keys?limit=1", "", `"count":2,"keys":[{"name":"mail","key":"a/b"`},
		{"POST", "/v1/queues/mail/revoke", "", "?permit= is missing"},
		{"PUT", "/v1/queues/mail", "", "method_not_allowed"},
		{"GET", "/metrics", "", `holdfast_queue_waiting{queue="runs"} 1`},
	} {
		request, _ := http.NewRequestWithContext(t.Context(), c.method, "http://"+address+c.path, strings.NewReader(c.body))
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		if response.Body.Close(); !strings.Contains(string(body), c.want) {
			t.Errorf("%s %s %s: got %.300s, want %s", c.method, c.path, c.body, body, c.want)
		}
	}
}
