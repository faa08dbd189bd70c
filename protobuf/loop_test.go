package protobuf

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	pb "github.com/holdfast-io/holdfast/internal/testkit/pipelinepb"
)

func TestLoopIsParkedIfTheCodecRefusesTheChangeOfItsCleanup(t *testing.T) {
	loop := holdfast.NewLoop[*pb.Row]("loop")
	app := holdfast.NewApp("loop", holdfast.WithCodec(Codec()), loop.Handle(func(ctx *holdfast.WorkflowContext, state **pb.Row) (bool, error) {
		row := *state
		ctx.Cleanup(func(*holdfast.WorkflowContext) error {
			row.Job = &pb.Job{Extra: &anypb.Any{TypeUrl: "example.com/not.Linked"}}
			return nil
		})
		row.Values = append(row.Values, cell(7))
		return len(row.Values) == 2, nil
	}))
	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := loop.Submit(c, "1", new(pb.Row)); err != nil {
			w.Fatalf("start: %v", err)
		}
		w.Sleep(c, time.Minute)

		if status, err := loop.Status(c, "1"); err != nil || !strings.Contains(status.Parked, "not.Linked") {
			t.Errorf("got %+v and %v, want the run parked for the type that is not linked", status, err)
		}
		if err := loop.Terminate(c, "1"); err != nil {
			t.Error(err)
		}
	})
}
