package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/queue"
)

func TestOverviewHasThePoolsWhoseHoldersDoNotEnd(t *testing.T) {
	holders, late := []answer.SlotHolder{{Kind: "job", Key: "outer"}}, []string{"print"}
	h := New(Config{Door: &fakeDoor{reply: msg.Reply{Findings: &msg.Findings{}}}, Pools: func(context.Context) (answer.Pools, *msg.Error) {
		return answer.Pools{Pools: []answer.Pool{{Name: "busy", Waiting: 1, Holders: holders},
			{Name: "empty", Waiting: 1, Stalled: late, Unserved: late}, {Name: "stalled", Waiting: 1, Stalled: late, Holders: holders}}}, nil
	}})
	var got answer.Overview
	body := record(h, newRequest("GET", "/v1/overview")).Body
	if err := json.Unmarshal(body.Bytes(), &got); err != nil || len(got.StalledPools) != 1 || got.StalledPools[0].Name != "stalled" {
		t.Errorf("got %s, %v, want the pool stalled alone", body, err)
	}
}

func TestOverviewNamesThePartsThatDoNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away := msg.Errorf(msg.CodeUnavailable, "away")
		door := &fakeDoor{description: queue.New(map[string]queue.Options{"mail": {}}).Describe(), answer: func(ctx context.Context, r *msg.Request) msg.Reply {
			if r.Operation == msg.OperationPeek || r.Operation == msg.OperationExists {
				<-ctx.Done()
				return msg.Reply{Err: away}
			}
			return msg.Reply{Findings: &msg.Findings{}}
		}}
		h := New(Config{Door: door, Connections: new(connect.Config), Pools: func(context.Context) (answer.Pools, *msg.Error) { return answer.Pools{}, away }})
		const want = "[{queue mail unavailable: away} {pools unavailable: away} {sources and sinks unavailable: away}]"
		var got answer.Overview
		body := record(h, newRequest("GET", "/v1/overview")).Body
		if err := json.Unmarshal(body.Bytes(), &got); err != nil || fmt.Sprint(got.Unanswered) != want {
			t.Errorf("got %s, %v, want %s", body, err, want)
		}
	})
}
