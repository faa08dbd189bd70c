//go:build integration

package cli

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// tidyApp has an order with a cleanup, whose child returns the number of its charge.
func tidyApp() *holdfast.App {
	var charges atomic.Int64
	pay := holdfast.NewWorkflow[int, int64]("pay")
	return holdfast.NewApp("tidy",
		pay.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int64, error) {
			return holdfast.Step(ctx, "charge", func(context.Context) (int64, error) { return charges.Add(1), nil })
		}),
		holdfast.NewWorkflow[int, int64]("order").Handle(func(ctx *holdfast.WorkflowContext, _ int) (int64, error) {
			ctx.Cleanup(func(ctx *holdfast.WorkflowContext) error {
				_, err := holdfast.Step(ctx, "tidy", func(context.Context) (int, error) { return 0, nil })
				return err
			})
			return pay.Call(ctx, "p7", 0)
		}))
}

func TestRestartListsCompletedChildrenAndTakesAnAnswer(t *testing.T) {
	for _, restart := range []string{"workflow restart order 7 --yes", "bulk workflows restart --name order --yes"} {
		s, stop := serve(t, t.TempDir(), tidyApp())
		t.Cleanup(stop)
		r := &repairRig{T: t, address: s.Addr()}
		r.want("workflow start order 7 0 --wait", "", 0)
		r.want(restart+" --force", "", 1, "pay/p7", "--completed-children keep or repeat")
		r.want(restart+" --dry-run", "", 1, "pay/p7 undecided a cleanup may have undone it")
		r.want(restart+" --dry-run --json", "", 1, `"completed_children":[{"name":"pay","id":"p7","run":`, `"decision":"undecided"`)
		r.want(restart+" --dry-run --force --completed-children repeat", "", 0, "pay/p7 repeat")
		r.want(restart+" --completed-children all", "", 2, "want keep or repeat")
		r.want(restart+" --completed-children keep", "", 0)
		r.want("workflow describe order 7 --wait --json", "", 0, `"result":1`)
		r.want(restart+" --force --completed-children repeat", "", 0)
		r.want("workflow describe order 7 --wait --json", "", 0, `"result":2`)
		r.want("workflow runs order 7", "", 0, "restarted --completed-children keep", "restarted --force --completed-children repeat")
	}
}

func TestRestartJudgesButDoesNotNameChildrenOutsideTheCallersLimits(t *testing.T) {
	site := accesstest.NewSite(t)
	token := runAt(t, "", "", "token", "add", "ann", "--role", "operate", "--handler", "order/run", "--handler", "order/restart", "--tokens", site.Tokens)
	s, err := server.New(server.Config{App: tidyApp(), DataDir: t.TempDir(), Partitions: 4, Listen: "127.0.0.1:0",
		Logger: slog.New(slog.DiscardHandler), Access: server.Access(site.Config)})
	if err != nil || token.code != 0 {
		t.Fatal(err, token.stderr)
	}
	livetest.Serve(t, s)
	r := &repairRig{T: t, address: s.Addr()}
	workflow := "--tls-ca " + site.TLSClientCA + " --token " + token.stdout + " workflow "
	r.want(workflow+"start order 7 0 --wait", "", 0)
	if text := r.want(workflow+"restart order 7 --dry-run --json", "", 1, "outside your limits"); strings.Contains(text, "p7") {
		t.Errorf("got %s, want no id of the child", text)
	}
	r.want(workflow+"restart order 7 --yes --force --completed-children repeat", "", 0)
	r.want(workflow+"describe order 7 --wait --json", "", 0, `"result":2`)
}
