//go:build integration

package protobuf

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
	pb "github.com/holdfast-io/holdfast/internal/testkit/pipelinepb"
)

// Goal: a state stays readable if older code sets a member of a oneof beside one that it does not know.

func TestOneofKeepsTheMemberThatOlderCodeHasSet(t *testing.T) {
	type older struct { // a Cell before int_value was added
		Float float64 `json:"float_value,omitempty"`
	}
	const path = "/v1/entities/cell/c/merge"
	dir := t.TempDir()
	l := serveCells[pb.Cell](t, dir)
	l.request("POST", path, `{"intValue":1}`, "int_value")
	l.stop()
	set := holdfast.NewUpdate[older, older](holdfast.NewEntity[older]("cell"), "merge")
	l = serve(t, holdfast.NewApp("cells", set.Handle(func(ctx *holdfast.UpdateContext[older], in older) (older, error) {
		ctx.State = in
		return in, nil
	})), dir)
	l.request("POST", path, `{"float_value":2}`, `{"float_value":2}`)
	l.request("GET", "/v1/entities/cell/c", "", `{"int_value":"1","float_value":2}`)
	l.stop()
	l = serveCells[pb.Cell](t, dir)
	if state, _, err := holdfast.NewEntity[pb.Cell]("cell").Inspect(l.client, "c"); state.GetFloatValue() != 2 {
		t.Errorf("got %v and %v, want 2", &state, err)
	}
	l.request("POST", path, `{}`, `{"float_value":2}`)
}

func TestLastMemberOfAOneofWinsInListsAndMaps(t *testing.T) {
	Install()
	const both = `{"float_value":1,"int_value":"2"}`
	got := new(pb.Row)
	err := shape.DecodeMessageState([]byte(`{"values":[`+both+`],"by_column":{"1":`+both+`}}`), got)
	if want := (&pb.Row{Values: []*pb.Cell{cell(2)}, ByColumn: map[int32]*pb.Cell{1: cell(2)}}); err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
}
