package translate_test

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// emptyServer is a Door for a program that has stored nothing yet.
type emptyServer struct{ program.Program }

func (emptyServer) Do(context.Context, *msg.Request) msg.Reply { return msg.Reply{} }

func TestDeclaredScheduleHasItsPlanBeforeItsFirstTurn(t *testing.T) {
	report := holdfast.NewWorkflow[int, int]("report")
	plan := holdfast.Plan{When: holdfast.Every(time.Hour), Overlap: holdfast.AllowOverlap, Jitter: time.Minute}
	app := holdfast.NewApp("reports", report.Handle(func(_ *holdfast.WorkflowContext, n int) (int, error) { return n, nil }).Schedule("hourly", plan, 0))
	c := holdfast.NewClient(translate.NewConn(emptyServer{app.Program()})).With(t.Context())

	status, err := report.ScheduleStatus(c, "hourly")

	if err != nil || !reflect.DeepEqual(status.Plan, plan) {
		t.Errorf("got %+v and %v, want %+v", status.Plan, err, plan)
	}
}
