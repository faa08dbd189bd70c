//go:build integration

package cli

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestLabelIsShownAsTextAndOnlyToReadersOfTheHistory(t *testing.T) {
	refund, ask := holdfast.NewWorkflow[int, bool]("refund"), holdfast.NewActivity[int, int]("ask")
	asked := make(chan struct{})
	app := holdfast.NewApp("refunds", ask.Handle(func(context.Context, int) (int, error) { close(asked); return 0, nil }),
		refund.Handle(func(ctx *holdfast.WorkflowContext, _ int) (bool, error) {
			scope, stop := ctx.WithCancel()
			scope.Timer(time.Hour)
			stop()
			approval := holdfast.NewPromise[bool](ctx.WithLabel("Refund\x1b[2J 40 EUR"))
			ask.Send(ctx, 0)
			return approval.Await(ctx)
		}))
	site := accesstest.NewSite(t)
	s, err := server.New(server.Config{App: app, DataDir: t.TempDir(), Partitions: 1, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Access: server.Access(site.Config)})
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	output := func(line string) string {
		t.Helper()
		got := runAt(t, s.Addr(), "", strings.Fields("--tls-ca "+site.TLSClientCA+" "+line)...)
		if got.code != 0 || drivesTerminal(got) {
			t.Fatalf("%s: got %+v, want a success without control characters", line, got)
		}
		return got.stdout
	}
	if err := os.Remove(site.Tokens); err != nil {
		t.Fatal(err)
	}
	reader := " --token " + output("token add reader --role call --kind refund --tokens "+site.Tokens)
	starter := " --token " + output("token add starter --role call --handler refund/run --tokens "+site.Tokens)
	c := s.Client().With(t.Context())
	if _, err := refund.Submit(c, "r", 0); err != nil {
		t.Fatal(err)
	}
	<-asked
	for _, command := range []string{"describe", "steps", "history"} {
		if got := output("workflow " + command + " refund r" + reader); !strings.Contains(got, `"Refund\x1b[2J 40 EUR"`) {
			t.Errorf("%s: got %s, want the label", command, got)
		}
	}
	if got := output("workflow steps refund r" + reader); !strings.Contains(got, "cancelled: its scope was stopped in step 2") || strings.Contains(got, "failed") {
		t.Errorf("got %s, want the timer to be cancelled", got)
	}
	if got := output("workflow describe refund r --json" + starter); strings.Contains(got, "EUR") || !strings.Contains(got, `"kind":"promise"`) {
		t.Errorf("got %s, want the pending promise without its label", got)
	}
}
