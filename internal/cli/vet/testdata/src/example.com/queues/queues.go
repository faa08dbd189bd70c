// Package queues has functions of tickets, and calls that only a client can make.
package queues

import (
	"context"
	"math/rand"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast"
)

var (
	mail     holdfast.Queue
	deliver  holdfast.Activity[string, int]
	notify   holdfast.Workflow[string, int]
	progress holdfast.Progress[int]
	client   *holdfast.ClientContext
)

func lookUp(tenant string) holdfast.Ticket {
	_, _ = http.Get(tenant)
	return holdfast.Ticket{}
}

// spread is not executed again, so it may differ each time.
func spread(string) holdfast.Ticket {
	return holdfast.Ticket{Key: time.Now().Add(time.Duration(rand.Int())).String()}
}

var part = notify.InQueue(mail, lookUp) // want `lookUp leads to http.Get \(queues.go:22\), which blocks the entity or workflow that needs the ticket: put everything`

func parts() []holdfast.Part {
	time.Sleep(1)
	return []holdfast.Part{
		deliver.InQueue(mail, nil),
		deliver.InQueue(mail, spread),
		deliver.InQueue(mail, lookUp), // want `lookUp leads to http.Get`
		deliver.InQueue(mail, func(string) holdfast.Ticket {
			time.Sleep(1) // want `time.Sleep blocks the entity or workflow that needs the ticket`
			return holdfast.Ticket{Key: time.Now().String()}
		}),
	}
}

func run(ctx *holdfast.WorkflowContext, id string) error {
	progress.Set(ctx, 1)
	_, _ = progress.Get(client, id)       // want `holdfast.Progress.Get is not recorded by the workflow: call it in an activity, with holdfast.ClientFrom`
	_ = notify.DeleteSchedule(client, id) // want `holdfast.Workflow.DeleteSchedule is not recorded`
	_, err := holdfast.Step(ctx, "limit", func(context.Context) (int, error) { return 0, mail.SetLimits(client, id, holdfast.Limits{}) })
	return err
}

func update(ctx *holdfast.UpdateContext[int], id string) error {
	return mail.SetLimits(client, id, holdfast.Limits{}) // want `holdfast.Queue.SetLimits blocks the entity: send to an activity`
}
