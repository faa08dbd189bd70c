package proxy_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestDetailsShowTheChangesOfEachKind(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	p.want("tea", sourced("a", "emit tea"))
	p.want("x", model.Append(model.Value, "b", "x"))
	p.wantCRDT("-3", "PNCounter-c", "update {pncounter {change: -3}}")
	value := "/v1/entities/cloudstate-value/" + url.PathEscape("default/value-entity-tck-model/b")
	for range 2 { // from memory, and from the log
		wantIn(t, r.http(http.MethodGet, sourcedPath("a")+"/_details"), `"path":"events[]"`, `"fields":{"1":["tea"]}`)
		wantIn(t, r.http(http.MethodGet, value+"/_details"), `"fields":[{"path":"value","after":{"type":`, `"fields":{"1":["x"]}`)
		wantIn(t, r.http(http.MethodGet, crdtPath("PNCounter-c")+"/_details"), `"path":"deltas.1"`, `"value":-3`)
		wantIn(t, r.http(http.MethodGet, sourcedPath("missing")+"/_details"), `"queue":[]`)
		wantIn(t, r.http(http.MethodGet, sourcedPath("a")+"/reminders"), `{"reminders":[]}`)
		r.stop()
		r.start()
	}
}

func TestDetailsShowTheCommandsThatWait(t *testing.T) {
	r := newRig(t)
	p := r.join(proxy.Config{})
	resume := p.f.stall("b")
	p.want("", sourced("a", "effect "+to("b", "x"), "effect "+to("b", "y")))
	details := func() string { return r.http(http.MethodGet, sourcedPath("b")+"/_details") }
	livetest.Eventually(t, "two commands wait", func() bool {
		got := details()
		return strings.Contains(got, `"waiting":2`) && strings.Count(got, `{"handler":"`+model.Sourced) == 2
	})
	wantIn(t, details(), `"state":"running"`, `"state":"queued"`)
	resume()
	p.await("b", "xy")
}
