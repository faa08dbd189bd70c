//go:build integration

package books

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// newTill returns a workflow that receives no request before a signal, and then replies with the sum so far.
func newTill() *holdfast.App {
	till := holdfast.NewWorkflow[int, void]("till")
	open := holdfast.NewSignal[int](till, "open")
	add := holdfast.NewRequest[int, int](till, "add")
	return holdfast.NewApp("books", till.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, sum int) error {
		if _, err := open.Receive(ctx).Await(ctx); err != nil {
			return err
		}
		for {
			asked, err := add.Receive(ctx).Await(ctx)
			if err != nil {
				return err
			}
			sum += asked.In
			asked.Reply(ctx, sum, nil)
		}
	})))
}

func TestEndedRequestIsNeverReceived(t *testing.T) {
	const run = "/v1/workflows/till/a"
	for name, between := range map[string]func(*site){
		"in memory":       func(*site) {},
		"after a crash":   (*site).crash,
		"after a restart": func(s *site) { s.deploy(s.config.App) },
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, newTill(), func(s *site) {
				s.want("POST "+run+"?wait=0 0", "^20")
				for _, amount := range []string{"1", "10", "100"} {
					s.want("POST "+run+"/requests/add?wait=0 "+amount, "^202", "Idempotency-Key: "+amount)
					time.Sleep(time.Second)
				}
				between(s)
				list := get[answer.WaitingPage](s, "/v1/waiting").Waiting
				if len(list) != 3 || fmt.Sprintln(list[1].Type, list[1].Name, list[1].Input, list[1].For) != "request add 10 deferred\n" {
					s.Fatalf("got %+v, want the three requests", list)
				}
				time.Sleep(time.Second)
				s.want("POST /v1/waiting/till/a/"+list[1].ID+"/end", "^20")
				s.want("POST /v1/waiting/till/a/"+list[1].ID+"/end", "^404")
				between(s)
				s.want("GET /v1/waiting", `"total":2`)
				s.want("POST "+run+"/signals/open 0", "^20")
				time.Sleep(time.Second)
				s.want("GET "+run+"/requests/add/10", `^409 .*"unhandled"`)
				s.want("GET "+run+"/requests/add/100", `^200 101\b`)
				between(s)
				s.want("POST "+run+"/requests/add 1000", `^200 1101\b`, "Idempotency-Key: 1000")
				s.want("GET /v1/waiting", `"total":0`)
			})
		})
	}
}
