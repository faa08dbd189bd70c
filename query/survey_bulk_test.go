package query_test

import (
	"context"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// replacing is a partition with one workflow, which has a new run at each request.
type replacing struct {
	translate.Door
	started msg.Time
}

func (*replacing) Describe() program.Description { return program.Description{} }

func (d *replacing) Do(context.Context, *msg.Request) msg.Reply {
	d.started++
	row := msg.Row{Place: msg.Place{Time: d.started, Ref: msg.Ref{Kind: "order", Key: "a"}}, Detail: &msg.Detail{Workflow: new(msg.Workflow)}}
	return msg.Reply{Findings: &msg.Findings{Partitions: 1, Total: 1, Rows: []msg.Row{row}}}
}

func TestBulkActionSparesARunThatBeganAfterItsSelection(t *testing.T) {
	got, err := survey.New(survey.Config{Door: new(replacing)}).Act(t.Context(), survey.Targets{Survey: msg.Survey{Subject: msg.SubjectRuns}}, msg.Request{Operation: msg.OperationTerminate})
	if err != nil || got.Done != 0 || got.Failed != 1 {
		t.Errorf("got %+v, %v; want one failure", got, err)
	}
}
