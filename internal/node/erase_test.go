//go:build integration

package node_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/members"
)

func TestErasureIsRefusedBesideAnOlderNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, older := guardedRig(t)
		r.config.Members = new(members.Gate)
		r.config.Members.Swap(func(ctx context.Context, _ int) error { return host.Raise(ctx, r.host, 1) })
		if err := r.startAs(novel{script: r.script}); err != nil {
			t.Fatal(err)
		}
		defer r.stop()
		erase := func(beside bool) msg.Reply {
			older.Store(beside)
			time.Sleep(2 * time.Second)
			return r.request(&msg.Request{Operation: msg.OperationErase, Target: msg.Ref{Kind: "cell", Key: "a"}, Payload: msg.Payload{Body: []byte(`{"Action":"remove"}`)}})
		}
		r.wantCode(erase(true), msg.CodeConflict)
		r.must(erase(false))
	})
}
