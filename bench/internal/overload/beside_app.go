package overload

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
)

// The programs of the workloads beside-* use only the API of release 0.5.0, which paces nothing and is their baseline.

const (
	reportTime        = 200 * time.Millisecond
	reportConcurrency = 4
	urgentWithin      = 6 * time.Second
)

var (
	fetch       = holdfast.NewActivity[void, void]("fetch")
	fetchUrgent = holdfast.NewActivity[void, void]("fetch-urgent") // has its own name, so its fan-out is a first one too

	purchase     = holdfast.NewWorkflow[void, void]("purchase")
	lookup       = holdfast.NewWorkflow[void, void]("lookup")
	survey       = holdfast.NewWorkflow[int, void]("survey")
	urgentSurvey = holdfast.NewWorkflow[int, void]("urgent-survey")
)

func (s *shop) besideParts() []holdfast.Part {
	return []holdfast.Part{
		chores[workReport].Handle(s.chore(0, reportTime), holdfast.Concurrency(reportConcurrency)),
		fetch.Handle(s.fetch),
		fetchUrgent.Handle(s.fetch),
		purchase.Handle(func(ctx *holdfast.WorkflowContext, none void) (void, error) { return fetch.Call(ctx, none) }),
		lookup.Handle(func(ctx *holdfast.WorkflowContext, none void) (void, error) {
			return holdfast.Step(ctx, "fetch", func(ctx context.Context) (void, error) { return s.fetch(ctx, none) })
		}),
		survey.Handle(func(ctx *holdfast.WorkflowContext, count int) (void, error) {
			return holdfast.None, fanOut(ctx, fetch, count)
		}),
		urgentSurvey.Handle(func(ctx *holdfast.WorkflowContext, count int) (void, error) {
			return holdfast.None, fanOut(ctx, fetchUrgent, count, holdfast.Within(urgentWithin))
		}),
	}
}

func (s *shop) fetch(ctx context.Context, none void) (void, error) {
	_, err := ask(ctx, s.partner+"/fetch")
	return none, err
}

// stayBusy stands for the service that embeds the server: it computes on as many goroutines as the partner says.
func (s *shop) stayBusy(ctx context.Context) error {
	for goroutines := 0; ; {
		stop := spin(goroutines)
		next, err := ask(ctx, s.partner+"/busy")
		stop()
		if err != nil {
			return err
		}
		if goroutines, err = strconv.Atoi(next); err != nil {
			return err
		}
	}
}

func spin(goroutines int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var spinning sync.WaitGroup
	for range goroutines {
		spinning.Go(func() {
			for ctx.Err() == nil {
				hash()
			}
		})
	}
	return func() {
		cancel()
		spinning.Wait()
	}
}
