package httpapi

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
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
