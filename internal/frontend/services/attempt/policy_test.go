package attempt

import (
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestRetriesOfAStepDoNotCountAgainstTheHandler(t *testing.T) {
	ofStep := frame(frames.TypeError, frames.Message{}.Number(1, 500).Number(8, 1))
	for script, want := range map[string]string{"sssss": "1", "sssssbb": "1", "bsbsss": "1", "sbsbsb": ""} {
		r := newRig(t, registry.Handler{AttemptsMax: 3, Kill: true}, func(p peer) {
			switch {
			case int(p.number) > len(script):
				p.send(output("1"), end)
			case script[p.number-1] == 's':
				p.send(ofStep)
			default:
				p.send(boom)
			}
		})
		r.wantOutput(r.start("script"), want)
		if got := int(r.requests.Load()); got != len(script)+len(want) {
			t.Errorf("%s: got %d attempts, want %d", script, got, len(script)+len(want))
		}
	}
}

func TestHandlerOverridesEachOptionOfTheServer(t *testing.T) {
	server := Policy{First: time.Second, Max: 5 * time.Second, Factor: 3, AttemptsMax: 4, Kill: true}
	by := func(who string) registry.Contract { return registry.Contract{KillBy: who} }
	for name, c := range map[string]struct {
		server  Policy
		handler registry.Handler
		want    Policy
	}{
		"no options": {server, registry.Handler{Contract: by(registry.ByServer)}, server},
		"all options": {server, registry.Handler{RetryFirst: 1, RetryMax: 2, RetryFactor: 5, AttemptsMax: 6, Contract: by(registry.ByHandler)},
			Policy{1, 2, 5, 6, false}},
		"an earlier release has stored it":      {server, registry.Handler{}, Policy{time.Second, 5 * time.Second, 3, 4, false}},
		"a first delay beyond the server's":     {server, registry.Handler{RetryFirst: time.Hour}, Policy{time.Hour, time.Hour, 3, 4, false}},
		"a first delay beyond the default":      {Policy{}, registry.Handler{RetryFirst: time.Hour}, Policy{time.Hour, time.Hour, 2, 70, false}},
		"the server's first delay is so, too":   {Policy{First: time.Hour}, registry.Handler{}, Policy{time.Hour, time.Hour, 2, 70, false}},
		"the server's longest delay is shorter": {Policy{Max: 1}, registry.Handler{}, Policy{retryFirstDefault, 1, 2, 70, false}},
	} {
		if got := c.server.of(&c.handler); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// The request has ended before the cancellation, so only another attempt can pass it on.
func TestCancellationDuringTheLastAttemptReachesTheHandler(t *testing.T) {
	for _, kill := range []bool{false, true} {
		cancelled := make(chan struct{})
		r := newRig(t, registry.Handler{AttemptsMax: 1, Kill: kill, Inactivity: new(time.Duration)}, func(p peer) {
			if p.await(frames.TypeSignal) {
				p.send(output("1"), end)
				return
			}
			<-cancelled
			p.send(run, boom)
		})
		to := r.start("script")
		livetest.Eventually(t, "the attempt has begun", func() bool { return r.requests.Load() == 1 })
		r.do(msg.OperationCancel, to)
		r.node.Door().Do(t.Context(), invoke.Request(msg.OperationPeek, msg.Outgoing{Target: to.Target, Handler: invoke.RunOutput})) // follows the cancellation
		close(cancelled)
		r.wantOutput(to, "1")
	}
}
