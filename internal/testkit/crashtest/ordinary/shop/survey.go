package shop

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
)

// A survey makes its server and a worker busy, and then starts many activities that only wait for the partner.
// It has no Within, because a time would then decide whether the drill passes.

type surveyPlan struct {
	Keys      []string
	BusyUntil time.Time
}

var (
	survey = holdfast.NewWorkflow[surveyPlan, holdfast.Void]("survey")
	occupy = holdfast.NewActivity[surveyPlan, holdfast.Void]("occupy")
	fetch  = holdfast.NewActivity[string, holdfast.Void]("fetch")
)

const (
	surveyPeriod  = 17 * time.Second
	surveyFetches = 200         // at the full rate
	busyTime      = time.Second // at the full rate
	fetchTime     = time.Second
)

func surveyParts(p *process) []holdfast.Part {
	return []holdfast.Part{
		survey.Handle(holdfast.NoResult(p.runSurvey)).Retain(p.retention),
		occupy.Handle(holdfast.NoResult(p.occupy), p.options()...),
		fetch.Handle(p.calling("fetch", fetchTime), p.options()...),
	}
}

func (p *process) runSurvey(ctx *holdfast.WorkflowContext, plan surveyPlan) error {
	if _, err := occupy.Call(ctx, plan); err != nil {
		return err
	}
	_, err := holdfast.Step(ctx, "occupy the server", func(context.Context) (holdfast.Void, error) {
		p.service.occupy(plan.BusyUntil)
		return holdfast.None, nil
	})
	if err != nil {
		return err
	}
	var fetches []*holdfast.Future[holdfast.Void]
	for _, key := range plan.Keys {
		fetches = append(fetches, fetch.Start(ctx, key))
	}
	_, err = holdfast.All(ctx, fetches...)
	return err
}

func (p *process) occupy(ctx context.Context, plan surveyPlan) error {
	if err := p.call(ctx, "occupy", plan.Keys[0], 0); err != nil {
		return err
	}
	p.service.occupy(plan.BusyUntil)
	return nil
}

func surveyTraffic(d *Day) {
	d.every(surveyPeriod, func(number int) {
		id := fmt.Sprint("survey-", number)
		plan := surveyPlan{BusyUntil: time.Now().Add(time.Duration(float64(busyTime) * d.Rate))}
		for i := range max(1, int(surveyFetches*d.Rate)) {
			plan.Keys = append(plan.Keys, fmt.Sprint(i, " of ", id))
		}
		runAndCheck(d, survey, id, plan, "fetch", plan.Keys...)
	})
}
