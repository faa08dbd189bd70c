package proxy_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
)

func TestUserFunctionLosesItsCopyOfAnErasedEntity(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	p.want("tea", sourced("a", "emit tea"))
	p.want("x", model.Append(model.Value, "b", "x"))
	for _, path := range []string{sourcedPath("a"), "/v1/entities/cloudstate-value/default%2Fvalue-entity-tck-model%2Fb"} {
		wantIn(t, r.http(http.MethodPost, strings.Replace(path, "entities", "erase", 1)), `"found":true`)
	}
	p.want("milk", sourced("a", "emit milk"))
	p.want("y", model.Append(model.Value, "b", "y"))
}
