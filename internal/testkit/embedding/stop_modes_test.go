//go:build integration

package embedding

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: the rules of a stop also hold for a leader and for a worker. Method: real servers on loopback.

// startReplicas starts three replicas, each with its own application.
func startReplicas(t *testing.T, appFor func(*rig) *holdfast.App, options ...server.Option) []*rig {
	var listeners []net.Listener
	var addresses []string
	for range 3 {
		l := livetest.Listen(t)
		listeners = append(listeners, l)
		addresses = append(addresses, l.Addr().String())
	}
	var replicas []*rig
	for n, l := range listeners {
		r := newRig(t)
		replicas = append(replicas, r.start(appFor(r), patiently, inDirectory(t.TempDir()), func(c *server.Config) {
			c.Replicas = strings.Join(addresses, ",")
			c.Advertise = addresses[n]
			c.Heartbeat = 500 * time.Millisecond // a busy machine must not cause an election
			c.ListenForReplicas = func(context.Context, string, string) (net.Listener, error) { return l, nil }
			for _, set := range options {
				set(c)
			}
		}))
	}
	return replicas
}

func TestStoppingLeaderServesABegunPayment(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	wiring := make(chan *rig, 3)
	wired := make(chan struct{})
	replicas := startReplicas(t, func(r *rig) *holdfast.App {
		return appOf(appends, callsWork, work.Handle(func(ctx context.Context, in string) (string, error) {
			wiring <- r
			<-wired
			return touch.Call(holdfast.ClientFrom(ctx), "books", in)
		}, holdfast.AtMostOnce()))
	})
	must(job.Submit(replicas[0].c, "a", "a"))
	leader := <-wiring
	follower := replicas[(slices.Index(replicas, leader)+1)%len(replicas)]
	go leader.stop()
	livetest.Eventually(t, "the first phase", func() bool { return strings.Contains(leader.log.String(), "waiting for activities with AtMostOnce") })
	must(job.Submit(follower.c, "b", "b"))
	close(wired)
	equal(t, codeOf(job.Result(follower.c, "a")), "a")
	equal(t, codeOf(job.Result(follower.c, "b")), "ab")
	equal(t, <-wiring == leader, false)
}

func TestStoppingWorkerHandsALongAttemptOnAtItsHeartbeat(t *testing.T) {
	t.Parallel()
	began := make(chan int, 3)
	ended := make(chan int, 3)
	app := appOf(callsWork, work.Handle(func(ctx context.Context, _ string) (string, error) {
		at, _ := holdfast.HeartbeatDetail[int](ctx)
		err := holdfast.Heartbeat(ctx, at)
		began <- at
		for err == nil && retry.Sleep(ctx, time.Millisecond) {
			at++
			err = holdfast.Heartbeat(ctx, at)
		}
		ended <- at
		return strconv.Itoa(at), nil
	}, holdfast.Pool("p"), failsFast))
	r := newRig(t).start(app, onLoopback)
	must(job.Submit(r.c, "a", ""))
	// The first worker cancels the young attempt at its timeout. The others would keep the test for an hour.
	last := -1
	for _, timeout := range []time.Duration{time.Millisecond, time.Hour, time.Hour} {
		ctx, stop := context.WithCancel(t.Context())
		config := server.WorkConfig{App: app, Pool: "p", Server: r.Addr(), ShutdownTimeout: timeout, Logger: slog.New(slog.DiscardHandler)}
		var working sync.WaitGroup
		working.Go(func() { is(t, server.Work(ctx, config), nil) })
		if at := <-began; last >= 0 {
			equal(t, at, last)
		}
		stop()
		working.Wait()
		if at := <-ended; timeout == time.Hour {
			last = at
		}
	}
}

func TestStoppingWorkerLetsALongPaymentFinish(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	const timeout = 5 * time.Second
	var log livetest.Buffer
	working, stop := context.WithCancel(t.Context())
	defer stop()
	app := appOf(callsWork, work.Handle(func(ctx context.Context, in string) (string, error) {
		holdfast.HeartbeatDetail[int](ctx)
		retry.Sleep(ctx, timeout+time.Millisecond) // an attempt is long once it is older than the timeout
		stop()
		for ctx.Err() == nil && !strings.Contains(log.String(), "draining") {
			retry.Sleep(ctx, time.Millisecond)
		}
		return in, holdfast.Heartbeat(ctx, 1)
	}, holdfast.Pool("p"), holdfast.AtMostOnce()))
	r := newRig(t).start(app, onLoopback)
	must(job.Submit(r.c, "a", "paid"))
	config := server.WorkConfig{App: app, Pool: "p", Server: r.Addr(), ShutdownTimeout: timeout, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	is(t, server.Work(working, config), nil)
	equal(t, codeOf(job.Result(r.c, "a")), "paid")
}
