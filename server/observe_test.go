package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/holdfast-io/holdfast"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestEventsAndMachinesLogWithTheirKeys(t *testing.T) {
	tanks := holdfast.NewEntity[int]("tank")
	tapped := holdfast.NewEvent("tapped", func(key string) []holdfast.Ref { return []holdfast.Ref{tanks.Ref(key)} })
	valves := holdfast.NewMachine[int]("valve")
	shut, turn := valves.State("shut"), holdfast.NewMessage[int](valves, "turn")
	app := holdfast.NewApp("tanks",
		holdfast.On(tanks, tapped, func(ctx *holdfast.EventContext[int], _ string) error {
			ctx.Log().Info("event")
			return nil
		}),
		valves.Handle(shut.When(turn.Do(func(m *holdfast.MachineContext[int], _ int) error {
			m.Log().Info("machine")
			return nil
		}))))
	log := &livetest.Buffer{}
	s := startServer(t, Config{App: app, Host: openMemory(t), Logger: slog.New(slog.NewTextHandler(log, nil))}).waitReady()
	s.ask("POST", "/v1/events/tapped", `"a"`)
	s.ask("POST", "/v1/entities/valve/b/turn/send", "1")
	s.ask("GET", "/v1/entities/valve/b?watch&version=0&wait=1m", "")
	for _, want := range []string{"msg=event kind=tank key=a handler=tapped", "msg=machine kind=valve key=b handler=turn"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, log)
		}
	}
	if err := s.end(); err != nil {
		t.Error(err)
	}
}

func TestOwnRegistryAndLoggerSeeATurn(t *testing.T) {
	registry, log := prometheus.NewRegistry(), &livetest.Buffer{}
	registry.MustRegister(collectors.NewGoCollector())
	app := holdfast.NewApp("gauges", setGauge.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) {
		ctx.Log().Info("setting", "to", n)
		return n, nil
	}))
	s := startServer(t, Config{App: app, Host: openMemory(t), Registerer: registry, Logger: slog.New(slog.NewTextHandler(log, nil))}).waitReady()
	s.ask("POST", "/v1/entities/gauge/a/set", "7")
	if want := "msg=setting kind=gauge key=a handler=set to=7"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %q: %s", want, log)
	}
	if during := fmt.Sprint(registry.Gather()); !strings.Contains(during, "holdfast_turns_total") {
		t.Errorf("the registry lacks the metrics: %.300s", during)
	}
	if err := s.end(); err != nil || strings.Contains(fmt.Sprint(registry.Gather()), "holdfast_") {
		t.Errorf("the metrics outlast the server, which ended with %v", err)
	}
}
