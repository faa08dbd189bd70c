package survey

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// seventhRun is a partition whose run has the number 7. It keeps the request of an action.
type seventhRun struct {
	translate.Door
	action *msg.Request
}

func (d *seventhRun) Do(_ context.Context, r *msg.Request) msg.Reply {
	if r.Survey == nil {
		d.action = r
		return msg.Reply{}
	}
	row := msg.Row{Place: msg.Place{Ref: msg.Ref{Kind: r.Survey.Kind, Key: r.Survey.Key}}, Detail: &msg.Detail{Workflow: &msg.Workflow{Run: 7}}}
	return msg.Reply{Findings: &msg.Findings{Rows: []msg.Row{row}}}
}

// Another run can take the id between the last read and the action, so only the partition can spare it.
func TestActionWithoutASelectionNamesTheRunThatItHasRead(t *testing.T) {
	d := new(seventhRun)
	r := New(Config{Door: d, Now: time.Now})
	row := &msg.Row{Place: msg.Place{Ref: msg.ParseRef("order/1")}}

	err := r.actOn(t.Context(), row, Targets{Survey: msg.Survey{Subject: msg.SubjectRuns}}, msg.Request{Operation: msg.OperationTerminate})

	if err != nil || d.action == nil || d.action.Holder.Run != 7 {
		t.Errorf("got %v and the request %+v, want one for run 7", err, d.action)
	}
}
