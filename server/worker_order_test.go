//go:build integration

package server

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: attempts that have their permits, and wait for a slot or for room in the server, keep the order of their
// queue, and all commands say that they wait. Method: one page at a time, behind one that the test holds.

// tenants returns an application whose pages have their first letter as their key. Those of U are urgent, and
// the test gives b the weight 2.
func (p *press) tenants() *holdfast.App {
	line := holdfast.NewQueue("line")
	return holdfast.NewApp("tenants", line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 50}}),
		printPage.InQueue(line, func(text string) holdfast.Ticket {
			return holdfast.Ticket{Key: text[:1], Priority: 9 * strings.Count(text, "U")}
		}),
		printPage.Handle(func(ctx context.Context, text string) (string, error) {
			p.note("%s", text[:1])
			select {
			case <-p.release:
			case <-ctx.Done():
			}
			return "done", ctx.Err()
		}, holdfast.Pool("printers"), holdfast.Concurrency(1)),
		printJob.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) { return printPage.Call(ctx, text) }))
}

func TestAttemptsWithPermitsWaitInTheOrderOfTheirQueue(t *testing.T) {
	for name, c := range map[string]struct {
		inServer       []string
		state, refusal string
	}{
		"for a slot":      {nil, "no_worker", "attempt 1 of step 1 of job/U waits for a worker: look at pool printers"},
		"for Concurrency": {[]string{"printers"}, "queued", "attempt 1 of step 1 of job/U is queued behind running attempts"},
	} {
		t.Run(name, func(t *testing.T) {
			p, config := newPress(t), memoryConfig(t)
			config.Pools = c.inServer
			s := serveApp(t, config, p.tenants())
			if c.inServer == nil {
				workFor(s, p.tenants())
			}
			s.expect("PATCH", "/v1/queues/line/keys/b", `{"weight":2}`, 200, "")
			p.submit(s, "held")
			p.await("h", 1)
			texts := []string{"a1", "a2", "a3", "a4", "a5", "b1", "b2", "b3", "b4", "U"}
			for n, text := range texts {
				p.submit(s, text)
				awaitPool(s, fmt.Sprintf(`"waiting":%d`, n+1))
			}
			if status, err := printJob.Status(p.client(s), "U"); err != nil || status.Pending[0].State != c.state {
				t.Errorf("got %+v, %v, want the state %s", status, err, c.state)
			}
			s.expectWithin("GET", "/v1/waiting?key=U", "", 200, `"for":"`+c.state+`"`)
			for id, want := range map[string]string{"U": c.refusal, "held": "attempt 1 of step 1 of job/held is running"} {
				s.expectWithin("POST", "/v1/workflows/job/"+id+"/steps/1/retry", "", 409, want)
			}
			close(p.release)
			for _, text := range texts {
				p.expect(s, text, "done")
			}
			if got, want := strings.Join(p.events, ""), "hUbabbabaaa"; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestPoolNamesTheHolderThatWaitsForItsOwnSlot(t *testing.T) {
	p, s := newPress(t), serveApp(t, memoryConfig(t), uploads("server", uploadAtOnce))
	s.expect("PATCH", "/v1/queues/line", `{"concurrency":2}`, 200, "")
	workFor(s, uploads("w1", func(ctx context.Context) error {
		_, err := printJob.Call(holdfast.ClientFrom(ctx), "inner", "inner")
		return err
	}))
	p.submit(s, "outer")
	var got answer.Pools
	livetest.Eventually(t, "a wait", func() bool {
		_, body := s.ask("GET", "/v1/pools", "")
		return json.Unmarshal([]byte(body), &got) == nil && got.Pools[0].Waiting == 1 && got.Pools[0].Running == 1
	})
	pool := got.Pools[0]
	if !slices.EqualFunc(pool.Holders, []string{"job/outer"}, func(h answer.SlotHolder, want string) bool { return h.Kind+"/"+h.Key == want }) ||
		pool.Slots != 1 || pool.Oldest.IsZero() {
		t.Errorf("got %+v, want the age of the wait, and job/outer in the one slot", pool)
	}
	s.expectWithin("GET", "/v1/workflows/job/inner", "", 200, `"cause":[{"text":"waits for a slot of pool printers, held by an activity of","target":{"kind":"job","key":"outer"}}]`)
	if _, metrics := s.ask("GET", "/metrics", ""); !strings.Contains(metrics, `holdfast_pool_oldest_seconds{pool="printers"}`) {
		t.Error("the metrics lack the age")
	}
}
