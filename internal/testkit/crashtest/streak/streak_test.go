//go:build integration && unix

package streak

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

var _ = fulltest.Waiting()

// childVariable makes the test binary a server.
const childVariable = "HOLDFAST_STREAK_SERVER"

// The messages in the log for which the test waits.
const (
	began    = "the stream has begun"
	advanced = "the stream has advanced for half a minute"
	stopping = "shutting down"
)

var (
	follow    = holdfast.NewActivity[holdfast.Void, holdfast.Void]("follow")
	following = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("following")
)

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) == "" {
		os.Exit(m.Run())
	}
	if os.Getenv(childVariable) == "jobs" {
		server.Main(jobsApp())
	}
	server.Main(holdfast.NewApp("streak", follow.Handle(followStream),
		following.Handle(func(ctx *holdfast.WorkflowContext, v holdfast.Void) (holdfast.Void, error) {
			return follow.Call(ctx, v)
		})))
}

// followStream has long pauses between its heartbeats, so that a stop has to wait for it.
func followStream(ctx context.Context, v holdfast.Void) (holdfast.Void, error) {
	const pause = 5 * time.Second
	position, _ := holdfast.HeartbeatDetail[int](ctx)
	slog.Info(began)
	for age := pause; retry.Sleep(ctx, pause); age += pause {
		position++
		if err := holdfast.Heartbeat(ctx, position); err != nil {
			return v, err
		}
		if age == msg.SurviveAfter+pause {
			slog.Info(advanced)
		}
	}
	return v, ctx.Err()
}

// event is a message in the log of a server.
type event struct {
	server  int
	message string
}

// site runs one process for each list of flags.
type site struct {
	*testing.T
	flags   [][]string
	servers map[int]*child.Server
	log     child.Log
	events  chan event
	owner   int // runs the activity
}

func (s *site) start(n int) {
	command := launcher.Self(append([]string{"--listen=127.0.0.1:0", "--log-format=json", "--partitions=2"}, s.flags[n]...)...)
	started, err := child.Start(child.Config{Command: command, Environment: []string{childVariable + "=1"}, Log: &s.log, Message: func(m string) {
		if m == began || m == advanced || m == stopping {
			s.events <- event{n, m}
		}
	}})
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(started.Kill)
	s.servers[n] = started
}

// await waits for a message, and follows the activity meanwhile.
func (s *site) await(message string) {
	s.Helper()
	for timeout := time.After(2 * time.Minute); ; {
		select {
		case e := <-s.events:
			if e.message == began {
				s.owner = e.server
			}
			if e.message == message {
				return
			}
		case <-timeout:
			s.Fatalf("timeout: want %q\n%s", message, strings.Join(s.log.Last(20), "\n"))
		}
	}
}

// restart ends the process of the activity several times. The activity must begin again after each.
func (s *site) restart(times int, end func(*child.Server)) {
	s.Helper()
	for range times {
		n := s.owner
		end(s.servers[n])
		s.start(n)
		s.awaitServing(n)
		s.await(began)
	}
}

// supervise is a supervisor that allows only a second for a stop.
func (s *site) supervise(p *child.Server) {
	if err := syscall.Kill(p.Pid(), syscall.SIGTERM); err != nil {
		s.Fatal(err)
	}
	s.await(stopping)
	time.Sleep(time.Second)
	p.Kill()
}

func (s *site) awaitServing(n int) {
	if err := s.servers[n].Wait(s.Context()); err != nil {
		s.Fatalf("%v\n%s", err, &s.log)
	}
}

func (s *site) startStream() {
	for n := range s.servers {
		s.awaitServing(n)
	}
	if _, err := following.Submit(holdfast.Dial("http://"+s.servers[0].Address()).With(s.Context()), "a", holdfast.None); err != nil {
		s.Fatal(err)
	}
	s.await(began)
}

var modes = map[string]func(*testing.T) [][]string{
	"single": func(t *testing.T) [][]string { return [][]string{{"--data", t.TempDir()}} },
	"replicas": func(t *testing.T) (flags [][]string) {
		addresses := []string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}
		for _, own := range addresses {
			flags = append(flags, []string{"--data", t.TempDir(), "--replicas", strings.Join(addresses, ","), "--advertise", own, "--heartbeat=200ms"})
		}
		return flags
	},
	"cluster": func(t *testing.T) [][]string {
		schema, err := database.NewSchema(t.Context(), database.ForTest(t).URL(), "streak")
		if err != nil {
			t.Fatal(err)
		}
		return [][]string{{"--cluster", schema.URL, "--groups=2", "--advertise", livetest.FreeAddress(t)}}
	},
}

// Each series of kills would be enough to give the activity up, if it were added to the one before.
func TestActivityOutlivesCrashesThatAreNotInARow(t *testing.T) {
	fulltest.Slow(t, "kills real servers, and lets an activity run for half a minute")
	for name, flags := range modes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{T: t, flags: flags(t), servers: map[int]*child.Server{}, events: make(chan event, 100)}
			for n := range s.flags {
				s.start(n)
			}
			s.startStream()
			s.restart(3, s.supervise)
			s.restart(4, (*child.Server).Kill)
			s.await(advanced)
			s.restart(4, (*child.Server).Kill)
			s.restart(1, func(p *child.Server) { p.Stop(time.Minute) })
			s.restart(3, (*child.Server).Kill)
		})
	}
}
