package translate_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Goal: the caller learns what the removed runs have left in another application, although the erasure by attribute has
// failed. A repeat would not select them. Method: a Door that refuses one part of the erasure, as no real one does at will.

// failingShop has the orders 1 and 2, each with a remote shipment of its id.
type failingShop struct {
	refuses func(*msg.Request) bool
}

func (failingShop) Describe() program.Description {
	far := &msg.Remote{Name: "far"}
	return program.Description{
		Kinds: []msg.Kind{
			{Name: "order", Form: msg.FormWorkflow, Attributes: []string{"customer"}},
			{Name: far.RemoteOutboxKind(), Remote: far},
			{Name: far.RemoteChildKind("shipment"), Form: msg.FormWorkflow, Remote: far},
		},
		Index: func(*view.Call) view.Result { return view.Result{Derived: true} },
	}
}

func (s failingShop) Do(_ context.Context, r *msg.Request) msg.Reply {
	if s.refuses(r) {
		return msg.Reply{Err: msg.Errorf(msg.CodeConflict, "refused")}
	}
	if r.Operation == msg.OperationErase {
		reply := msg.ErasureReply{Erasure: msg.Erasure{Found: true}}
		if r.Target.Kind == "order" {
			reply.Started = []msg.ErasureChild{{Ref: msg.Ref{Kind: "remote.far.shipment", Key: r.Target.Key}}}
		}
		body, _ := json.Marshal(reply) // all its types have a JSON form
		return msg.Reply{Payload: msg.Payload{ContentType: msg.ErasureContentType, Body: body}}
	}

	if r.Operation == msg.OperationWaiting { // the search for the messages of erased runs
		return msg.Reply{Payload: msg.Payload{Body: []byte(`{"Partitions":1}`)}}
	}

	found := &msg.Findings{Partitions: 1}
	if r.Survey != nil && r.Survey.Subject == msg.SubjectRuns {
		found.Rows = []msg.Row{{Place: msg.Place{Ref: msg.Ref{Kind: "order", Key: "1"}}}, {Place: msg.Place{Ref: msg.Ref{Kind: "order", Key: "2"}}}}
	}
	return msg.Reply{Findings: found}
}

// bulkAnswer is a connection that answers as the HTTP interface does.
type bulkAnswer string

func (b bulkAnswer) Invoke(context.Context, client.Request) (client.Reply, error) {
	return client.Reply{Body: []byte(b)}, nil
}

func TestFailedErasureByAttributeReportsTheRemoteRunsOfTheErasedOnes(t *testing.T) {
	customer := holdfast.NewAttribute[string](holdfast.NewWorkflow[int, int]("order"), "customer")
	refusing := func(refuses func(*msg.Request) bool) client.Conn { return translate.NewConn(failingShop{refuses}) }
	hasRemoved := false

	for _, c := range []struct {
		name    string
		conn    client.Conn
		wantErr error
		want    []string
	}{{
		name:    "a run fails",
		conn:    refusing(func(r *msg.Request) bool { return r.Target == msg.Ref{Kind: "order", Key: "2"} }),
		wantErr: holdfast.ErrConflict,
		want:    []string{"shipment/1"},
	}, {
		name: "the search for answers fails after the removal",
		conn: refusing(func(r *msg.Request) bool {
			var step msg.ErasureStep
			_ = json.Unmarshal(r.Payload.Body, &step) // Other requests have no action.
			hasRemoved = hasRemoved || step.Action == msg.ErasureRemove
			return hasRemoved && step.Action == msg.ErasureFind
		}),
		wantErr: holdfast.ErrConflict,
		want:    []string{"shipment/1", "shipment/2"},
	}, {
		name: "a run fails over HTTP",
		conn: bulkAnswer(`{"failures":[{"kind":"order","key":"2","error":{"code":"conflict"}}],"left":[
			{"type":"not_begun","kind":"order","key":"3"},{"type":"remote","kind":"shipment","key":"1"},{"type":"waiting","kind":"remote.far","key":"k"}]}`),
		wantErr: holdfast.ErrConflict,
		want:    []string{"shipment/1", "remote.far/k"},
	}, {
		name: "the search for schedules fails after the removal",
		conn: refusing(func(r *msg.Request) bool { return r.Survey != nil && r.Survey.Kind == program.ScheduleKind }),
		want: []string{"order/*", "shipment/1", "shipment/2"},
	}} {
		t.Run(c.name, func(t *testing.T) {
			var left []holdfast.Leftover
			_, err := customer.Erase(holdfast.NewClient(c.conn).With(t.Context()), "ada", holdfast.WithChildren(), holdfast.ReportLeftovers(&left))

			var got []string
			for _, l := range left {
				got = append(got, l.Kind+"/"+l.Key)
			}
			if !errors.Is(err, c.wantErr) || !slices.Equal(got, c.want) {
				t.Errorf("got %v and the leftovers %q, want %v and %q", err, got, c.wantErr, c.want)
			}
		})
	}
}
