//go:build integration

package protobuf

import (
	"testing"

	"github.com/holdfast-io/holdfast"
	pb "github.com/holdfast-io/holdfast/internal/testkit/pipelinepb"
)

// Goal: plain HTTP cannot misspell a field of a message, while a Go client may have another schema.

func TestHTTPRefusesAnUnknownFieldOnlyInAMessage(t *testing.T) {
	type note struct{ Text string }
	plain := holdfast.NewWorkflow[note, note]("plain")
	holdfast.NewRequest[*pb.Cell, *pb.Cell](plain, "ask")
	bound := plain.Handle(func(_ *holdfast.WorkflowContext, in note) (note, error) { return in, nil })
	l := serve(t, sumApp(holdfast.WithCodec(Codec()), bound), t.TempDir())
	for _, path := range []string{
		"workflows/sum/s", "workflows/sum/s?wait=1m", "workflows/sum/s/signals/more", "workflows/plain/p/requests/ask",
		"entities/total/s/raise", "entities/total/s/raise/send", "feeds/recent/all",
	} {
		l.request("POST", "/v1/"+path, `{"intValu":"7"}`, `no field \"intValu\"`)
	}
	l.request("PUT", "/v1/schedules/sum/nightly", `{"every":"24h","input":{"intValu":"7"}}`, `no field \"intValu\"`)
	l.request("POST", "/v1/workflows/plain/p?wait=1m", `{"intValu":"7"}`, "completed")
}

func TestGoClientMayHaveANewerField(t *testing.T) {
	l := serveRelay[*pb.Cell](t, t.TempDir(), same, holdfast.WithCodec(Codec()))
	newer := holdfast.NewWorkflow[*pb.WiderCell, *pb.WiderCell]("relay")
	for id, c := range map[string]*holdfast.ClientContext{"inside": l.client, "outside": holdfast.Dial("http://" + l.Addr()).With(t.Context())} {
		if _, err := newer.Submit(c, id, &pb.WiderCell{Note: "new"}); err != nil {
			t.Errorf("%s: got %v, want a run", id, err)
		}
	}
}
