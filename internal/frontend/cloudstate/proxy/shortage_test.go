package proxy_test

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire/valuemodel"
	"github.com/holdfast-io/holdfast/internal/node/shortage/shortagetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestShortageOfMemoryRefusesCommandsThatStoreMore(t *testing.T) {
	shortagetest.Limit(t)
	r := startRig(t, server.CloudstateConfig{})
	p := r.join(proxy.Config{})
	update := &valuemodel.Request{Id: "v", Actions: []*valuemodel.RequestAction{{Action: &valuemodel.RequestAction_Update{Update: &valuemodel.Update{Value: "V"}}}}}
	remove := &valuemodel.Request{Id: "v", Actions: []*valuemodel.RequestAction{{Action: &valuemodel.RequestAction_Delete{Delete: &valuemodel.Delete{}}}}}
	p.want("V", update)
	p.want("A", sourced("a", "emit A"), "idempotency-key", "first")

	free := shortagetest.Hoard(t, r.direct)
	p.wantError(codes.ResourceExhausted, "short of memory", sourced("a", "emit B"))
	p.wantError(codes.ResourceExhausted, "short of memory", sourced("a", "emit C"), "idempotency-key", "second")
	p.want("A", sourced("a", "emit A"), "idempotency-key", "first")
	p.want("A", sourced("a")) // the user function has forgotten the refused event
	p.want("", remove)

	free()
	p.want("AC", sourced("a", "emit C"), "idempotency-key", "second")
}
