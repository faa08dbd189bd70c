package proxy_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// functionWith returns a user function with only some services, which all have the persistence id "entity".
func functionWith(t *testing.T, services ...string) *function {
	f := newFunction(t)
	on(f, func(_ context.Context, s *wire.EntitySpec) error {
		s.Entities = slices.DeleteFunc(s.Entities, func(e *wire.Entity) bool { return !slices.Contains(services, e.ServiceName) })
		for _, e := range s.Entities {
			e.PersistenceId = "entity"
		}
		return nil
	})
	return f
}

// startRival starts a proxy whose service is model.Sourced. The channel gets the error of its Run.
func startRival(t *testing.T, server string) (*process, <-chan error) {
	f, ended := functionWith(t, model.Sourced), make(chan error, 1)
	p := &process{Proxy: proxy.New(proxy.Config{Server: server, UserFunction: f.address, Logger: quiet}), t: t, f: f}
	p.stop = background(t, func(ctx context.Context) error {
		ended <- p.Run(ctx)
		return nil
	})
	livetest.Eventually(t, "the discovery", func() bool { return p.Spec() != nil })
	return p, ended
}

func wantRefusal(t *testing.T, ended <-chan error) {
	t.Helper()
	livetest.Eventually(t, "the proxy has ended", func() bool { return len(ended) > 0 })
	wantIn(t, fmt.Sprint(<-ended), `"entity" as `+model.SourcedTwo, "--app", "--share-entities")
}

func (p *process) awaitReady() {
	p.t.Helper()
	livetest.Eventually(p.t, "the proxy is ready", func() bool { return p.Ready() == nil })
}

func TestSecondFunctionWithAPersistenceIDIsRefusedAndStoresNothing(t *testing.T) {
	r := newRig(t)
	first := startProxy(t, r.address, functionWith(t, model.SourcedTwo), proxy.Config{})

	second, ended := startRival(t, r.address)
	if got, err := second.call(sourced("ada", "emit x")); err == nil {
		t.Errorf("got %q from the refused proxy, want an error", got)
	}
	wantRefusal(t, ended)
	first.awaitReady()

	// After the end of the first, the same function is only a new name for its service.
	first.stop()
	startProxy(t, r.address, functionWith(t, model.Sourced), proxy.Config{}).want("", sourced("ada"))
}

func TestProxiesThatMayShareAPersistenceIDRun(t *testing.T) {
	for name, c := range map[string]struct {
		first, second proxy.Config
		services      []string // of the first
	}{
		"a replica":              {services: []string{model.Sourced}},
		"a service was removed":  {services: []string{model.Sourced, model.SourcedTwo}},
		"another type of entity": {services: []string{model.Value}},
		"an action":              {services: []string{model.Action}},
		"another application":    {first: proxy.Config{App: "other"}, services: []string{model.SourcedTwo}},
		"the first shares":       {first: proxy.Config{ShareEntities: true}, services: []string{model.SourcedTwo}},
		"the second shares":      {second: proxy.Config{ShareEntities: true}, services: []string{model.SourcedTwo}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			first := startProxy(t, r.address, functionWith(t, c.services...), c.first)
			second := startProxy(t, r.address, functionWith(t, model.Sourced), c.second)
			second.want("x", sourced("ada", "emit x"))

			r.switchTo(r.direct)
			second.want("xy", sourced("ada", "emit y"))
			first.awaitReady()
		})
	}
}

func TestOlderProxyKeepsItsEntitiesIfAnotherConnectsFirst(t *testing.T) {
	r := newRig(t)
	away := newRelay(t, r.direct)
	first := startProxy(t, away.address, functionWith(t, model.SourcedTwo), proxy.Config{})
	away.switchTo("")
	r.stop()
	r.start()

	second, ended := startRival(t, r.address)
	second.awaitReady()
	away.switchTo(r.direct)
	wantRefusal(t, ended)
	first.awaitReady()
}
