//go:build integration && unix

package teams

import (
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var _ = fulltest.SpaciousWithStores()

// Goal: the table's values are those of a monolith. Method: each scenario runs on one real server, in virtual time.
func TestScenariosInAMonolith(t *testing.T) { inBubbles(t, monolith, 0) }

// Goal: a split changes no value. Method: each scenario runs on three real servers with their own data and tokens, in
// virtual time. They speak HTTP through gateways.
func TestScenariosInThreeApplications(t *testing.T) { inBubbles(t, split, severalApps) }

func inBubbles(t *testing.T, l func() layout, more need) {
	for _, s := range fitting(allScenarios(), realServers|outages|exactTime|oneProcess|more) {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newBubbleFleet(t, l())
				f.perform(t, s)
				time.Sleep(stopGrace)
				f.audit()
			})
		})
	}
}

// bubbleServer is an application on a store in memory, without sockets.
type bubbleServer struct {
	fleet *fleet
	name  team
	store *memory.Store
	port  livetest.Port
	front livetest.Port // of its gateway

	output  livetest.Buffer
	running *livetest.Running
}

func newBubbleFleet(t *testing.T, l layout) *fleet {
	f := newFleet(t, l, time.Second, 3*time.Minute)
	for _, app := range f.apps() {
		s := &bubbleServer{fleet: f, name: app, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 3}})}
		f.servers[app] = s
		f.gateways[app] = newGateway("localhost", &s.port)
		s.front.Open(f.gateways[app])
	}
	f.launch()
	return f
}

func (s *bubbleServer) start(l layout) {
	f := s.fleet
	dial := func(callee team) *holdfast.Client {
		front := &f.servers[l[callee]].(*bubbleServer).front
		return holdfast.Dial("localhost", client.WithHTTPClient(front.Client()), client.WithToken(f.callerTokens[l[callee]]))
	}

	data, err := s.store.Open()
	f.must(err)
	made, err := server.New(server.Config{App: l.app(s.name, dial), Host: data, Access: server.Access{Tokens: f.tokenFiles[s.name]},
		Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff, Console: server.ConsoleOff, Executors: 2,
		Logger: slog.New(slog.NewTextHandler(&s.output, nil))})
	f.must(err)
	s.running = livetest.Start(made)
	f.must(s.running.AwaitReady())
	s.port.Open(made.Handler())
}

// stop demands that no wait for another application delays the shutdown.
func (s *bubbleServer) stop() {
	began := time.Now()
	s.fleet.must(s.running.Stop())
	s.port.Close()
	if took := time.Since(began); took > 2*time.Second {
		s.fleet.t.Errorf("the shutdown of %s took %v, want at most 2s", s.name, took)
	}
}

func (s *bubbleServer) kill() {
	s.store.Crash()
	s.port.Close()
	if s.running != nil {
		_ = s.running.Stop() // the store has crashed
	}
}

func (s *bubbleServer) log() string { return s.output.String() }

func (s *bubbleServer) addresses() ([]string, *http.Client) {
	return []string{"localhost"}, s.port.Client()
}
