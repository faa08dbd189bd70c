package proxy_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/model"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/proxy"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// BenchmarkCommand measures a durable event-sourced command without the public port, and whether its
// cost depends on the events before it. The user function and the server are in the same process.
func BenchmarkCommand(b *testing.B) {
	for _, c := range []struct{ entities, events int }{{1, 0}, {1, 200_000}, {64, 0}} {
		b.Run(fmt.Sprintf("entities=%d/events=%d", c.entities, c.events), func(b *testing.B) {
			l, s := livetest.Listen(b), model.NewServer()
			go func() { _ = s.Serve(l) }()
			defer s.Stop()
			p := startProxy(b, startRig(b, server.CloudstateConfig{}).direct, &function{relay: &relay{address: l.Addr().String()}}, proxy.Config{})
			for range c.events / 1000 {
				p.want("", sourced("0", slices.Repeat([]string{"emit "}, 1000)...))
			}
			var callers sync.WaitGroup
			var begun atomic.Int64
			b.ReportAllocs()
			b.ResetTimer()
			for n := range c.entities {
				call := &proxy.Call{Method: p.Spec().Method(model.Sourced, "Process"), Input: model.Pack(sourced(fmt.Sprint(n), "emit ")).Value,
					Send: func(*cloudstate.Message) error { return nil }}
				callers.Go(func() {
					for begun.Add(1) <= int64(b.N) {
						if err := p.Serve(b.Context(), call); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			callers.Wait()
			b.StopTimer()
		})
	}
}
