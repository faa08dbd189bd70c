//go:build integration

package consoletest

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a program without Remote may give its kinds the names that Remote would add, and no tool mistakes them.

// command has the fields of a request to another application.
type command struct {
	Sender string `json:"sender"`
	Kind   string `json:"kind"`
}

var (
	controls = holdfast.NewEntity[int]("remote.control")
	press    = holdfast.NewUpdate[command, int](controls, "request")
	sshJobs  = holdfast.NewWorkflow[command, int]("remote.ssh.job")
	sshLogin = holdfast.NewActivity[command, int]("login")
	louder   = command{Sender: "alice", Kind: "volume"}
)

func withRemoteNames(c *server.Config) {
	c.App = holdfast.NewApp("home",
		press.Handle(func(*holdfast.UpdateContext[int], command) (int, error) { return 0, holdfast.ErrConflict }),
		sshLogin.Handle(func(context.Context, command) (int, error) { return 0, errors.New("no route") }),
		sshJobs.Handle(func(ctx *holdfast.WorkflowContext, in command) (int, error) { return sshLogin.Call(ctx, in) }))
}

func TestMessagesToAnOwnKindAreNeverUnwrapped(t *testing.T) {
	t.Parallel()
	s := serve(t, withRemoteNames)

	must(press.Submit(s.client, "tv1", louder))
	must(press.Submit(s.client, "tv2", louder, holdfast.After(time.Hour)))

	s.until("/v1/dead-letters", "tv1").has(`"handler":"request"`).has("alice").lacks(`"remote":`)
	s.until("/v1/waiting", "tv2").has(`"name":"request"`).has("alice").lacks(`"remote":`)
	s.open("/v1/waiting?kind=remote.control&key=volume/").has(`"total":0`)
	s.command("dead-letters").has("remote.control tv1 request")
	s.command("overview").has("tv1:").lacks("volume/")
}

func TestOwnWorkflowIsNeverTakenForACopy(t *testing.T) {
	t.Parallel()
	log := must(os.Create(filepath.Join(t.TempDir(), "log")))
	t.Cleanup(func() { _ = log.Close() })
	s := serve(t, withRemoteNames, func(c *server.Config) { c.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	for _, id := range []string{"one", "many"} {
		must(sshJobs.Submit(s.client, id, louder))
		s.until("/v1/workflows/remote.ssh.job/"+id, "no route")
	}

	s.command("workflow terminate remote.ssh.job one").lacks("warning")
	s.command("bulk workflows terminate --name remote.ssh.job --find many").has("1 done").lacks("warning")

	if got := string(must(os.ReadFile(log.Name()))); !strings.Contains(got, "failures=1 key=one ") {
		t.Errorf("got the log\n%swant the failure of the run with the key one", got)
	}
}

func TestErasureNeverTakesAnOwnKindForAnotherApplication(t *testing.T) {
	t.Parallel()
	zapper := holdfast.NewWorkflow[command, int]("zapper")
	s := serve(t, withRemoteNames, func(c *server.Config) {
		c.App = holdfast.NewApp("home", c.App, zapper.Handle(func(ctx *holdfast.WorkflowContext, in command) (int, error) {
			press.Send(ctx, "tv1", in)
			return 0, nil
		}))
	})
	must(zapper.Call(s.client, "1", louder))
	s.until("/v1/dead-letters", "tv1")

	page := s.open("/ui/workflows/zapper/1").press("Erase…", "").confirm("typed=erase")

	page.has("1 left, such as remote.control/tv1").lacks("other applications")
}
