//go:build integration

package server

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the times of a leader's stop. Method: a single server in virtual time, which believes that it has a successor.

func newLeader(t *testing.T, parts ...holdfast.Part) *Server {
	t.Helper()
	s, err := New(Config{App: holdfast.NewApp("leader", parts...), Host: openMemory(t), Listen: ListenOff, MemoryBytesMax: MemoryOff,
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s.backend.(*singleBackend).start = func(ctx context.Context, h host.Host, c node.Config) (running, error) {
		s.config.Replicas = "others"
		n, err := s.startNode(ctx, h, c)
		return termNode{n, s}, err
	}
	return s
}

// termNode shows and ends its work as a replicaNode does.
type termNode struct {
	running
	server *Server
}

func (n termNode) Work() node.Work {
	if n.server.opening.Load() {
		return node.NoWork
	}
	return n.running.Work()
}

func (n termNode) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, termEndMax)
	defer cancel()
	_ = n.running.Close(node.WithWorkEnd(ctx, time.Now())) // the next leader continues unfinished work
	return nil
}

func wantStopAfter(t *testing.T, stop func() error, want time.Duration) {
	t.Helper()
	synctest.Wait()
	began := time.Now()
	err := stop()
	if got := time.Since(began).Truncate(time.Second); err != nil || got != want {
		t.Errorf("the stop took %v with the error %v, want %v", got, err, want)
	}
}

func TestLeaderGivesItsLastRequestsSixSeconds(t *testing.T) {
	for takes, want := range map[time.Duration]time.Duration{5 * time.Second: 5 * time.Second, 20 * time.Second: 6 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(takes)
			s := newLeader(t, hold.Handle(func(_ *holdfast.UpdateContext[tally], n int64) (int64, error) {
				time.Sleep(takes)
				return n, nil
			}))
			stop := livetest.Serve(t, s)
			answered := make(chan error, 1)
			go func() {
				_, err := hold.Call(s.Client().With(t.Context()), "a", 1)
				answered <- err
			}()
			wantStopAfter(t, stop, want)
			if err := <-answered; (err == nil) != (takes == want) {
				t.Errorf("a call of %v got the error %v", takes, err)
			}
		})
	}
}

func TestStopWaitsForThePaymentOfATermThatOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		order := holdfast.NewWorkflow[int, int]("order")
		pay := holdfast.NewActivity[int, int]("pay")
		s := newLeader(t, order.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return pay.Call(ctx, n) }),
			pay.Handle(func(_ context.Context, n int) (int, error) {
				time.Sleep(10 * time.Second)
				return n, nil
			}, holdfast.AtMostOnce()))
		stop := livetest.Serve(t, s)
		if _, err := order.Submit(s.Client().With(t.Context()), "a", 1); err != nil {
			t.Fatal(err)
		}
		s.opening.Store(true)
		time.AfterFunc(time.Second, func() { s.opening.Store(false) })
		wantStopAfter(t, stop, 10*time.Second)
	})
}
