package windows

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: all that the guide promises for Windows works there. Method: the checks use the real programs as a developer would.

var prebuilt = flag.String("programs", "", "`directory` with the programs; by default the test builds them")

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == "serve" || os.Args[1] == "work") {
		server.Main(invoices())
		return
	}
	os.Exit(m.Run())
}

func TestDeveloperCanWork(t *testing.T) {
	p := programs(*prebuilt)
	if p == "" {
		p = programs(buildPrograms(t))
	}

	t.Run("the calls of the platform keep their invariants", p.checkPlatform)
	t.Run("holdfast new makes a project", p.checkNewProject)
	t.Run("the tests of the tutorial pass", p.checkTutorialTests)
	t.Run("the planted mistake is found", p.checkPlantedMistake)
	t.Run("a golden trace is the same on all systems", p.checkGoldenTrace)
	t.Run("the data survives a kill", p.checkKill)
	t.Run("a second server is refused", p.checkSecondServer)
	t.Run("an encrypted backup is restored", p.checkBackup)
	t.Run("a worker runs an activity", p.checkWorker)
	t.Run("the bank loses no transfer", p.checkBank)
	t.Run("commands that need Unix name WSL 2", p.checkRefusals)
}

func (p programs) checkPlatform(t *testing.T) {
	out := p.succeed(t, "platform.test", "-test.v")
	wantParts(t, out, "--- PASS: TestOpenFileCanBeRenamed ", "--- PASS: TestCallsWaitForAScannerButNotForever ")
}

func (p programs) checkNewProject(t *testing.T) {
	project := filepath.Join(directoryWithSpace(t), "shop")
	p.succeed(t, "holdfast", "new", project, "--checkout", checkout)

	for name, want := range map[string]string{".gitignore": "*.exe\n", "go.sum": "golang.org/x/sys ", "main.go": "server.Main("} {
		text, err := os.ReadFile(filepath.Join(project, name))
		must(t, err)
		wantParts(t, string(text), want)
	}
}

func (p programs) checkTutorialTests(t *testing.T) {
	out := p.succeed(t, "shop.test", "-test.v")
	wantParts(t, out, "--- PASS: TestEachAdditionCountsOnce ", "--- PASS: TestTakeRefusesMoreThanIsLeft ", "--- PASS: TestAnOrderIsPaidOnce ")
}

func (p programs) checkPlantedMistake(t *testing.T) {
	out := p.fail(t, "mistake.test", "-test.run=TestAnOrderIsPaidOnce")
	wantParts(t, out, "not finally: one tea is taken and paid once", "$env:HOLDFAST_SEED='", "; $env:HOLDFAST_SEED=$null")
}

func (p programs) checkGoldenTrace(t *testing.T) {
	trace := filepath.Join(string(p), traceName)
	simulateFailingDisk(t, trace)

	text, err := os.ReadFile(trace)
	must(t, err)
	wantParts(t, string(text), "data/log/")
}

func (p programs) checkKill(t *testing.T) {
	data := directoryWithSpace(t)
	first := serve(t, p.path("shop"), "--data", data)
	first.wantReply(t, "stock/tea/restock", "delivery-1", "10", "10")
	first.wantReply(t, "stock/tea/take", "sale-1", "2", "8")

	first.Kill()
	second := serve(t, p.path("shop"), "--data", data)

	second.wantReply(t, "stock/tea/take", "sale-1", "2", "8")
	second.wantReply(t, "stock/tea/take", "sale-2", "2", "6")
	wantParts(t, second.log.String(), "Windows is only for development", "all acknowledged requests are in the log")
}

func (p programs) checkSecondServer(t *testing.T) {
	data := directoryWithSpace(t)
	first := serve(t, p.path("shop"), "--data", data)

	out := p.fail(t, "shop", "--data", data, "--listen", anyPort)
	wantParts(t, out, server.ErrDataInUse.Error(), first.name())

	out = p.fail(t, "shop", "--data", t.TempDir(), "--listen", first.Address())
	wantParts(t, out, server.ErrAddressInUse.Error(), "use another address")

	first.wantReply(t, "stock/tea/restock", "delivery-1", "10", "10")
}

func (p programs) checkBackup(t *testing.T) {
	dir := directoryWithSpace(t)
	keys := filepath.Join(dir, "keys")
	backup := filepath.Join(dir, "backup")
	restored := filepath.Join(dir, "restored")
	p.succeed(t, "holdfast", "key", "add", "first", "--encryption-keys", keys)
	original := serve(t, p.path("shop"), "--data", filepath.Join(dir, "data"), "--encryption-keys", keys)
	original.wantReply(t, "stock/tea/restock", "delivery-1", "10", "10")

	p.succeed(t, "holdfast", "backup", "--to", backup, "--server", original.Address())
	p.succeed(t, "holdfast", "restore", "--from", backup, "--data", restored, "--activate")

	serve(t, p.path("shop"), "--data", restored, "--encryption-keys", keys).wantReply(t, "stock/tea/take", "sale-1", "2", "8")
}

// invoices returns an application whose only activity runs on a worker.
func invoices() *holdfast.App {
	render := holdfast.NewActivity[string, string]("render")
	invoice := holdfast.NewWorkflow[string, string]("invoice")
	return holdfast.NewApp("invoices",
		render.Handle(func(_ context.Context, order string) (string, error) {
			return order + ".pdf by " + os.Args[1], nil
		}, holdfast.Pool("renderers")),
		invoice.Handle(func(ctx *holdfast.WorkflowContext, order string) (string, error) { return render.Call(ctx, order) }),
	)
}

func (p programs) checkWorker(t *testing.T) {
	self, err := os.Executable()
	must(t, err)
	s := serve(t, self, "--data", t.TempDir())
	start(t, self, "work", "--server", s.Address(), "--pool", "renderers")

	out := p.succeed(t, "holdfast", "workflow", "start", "invoice", "i-1", `"order-7"`, "--wait", "--server", s.Address())
	wantParts(t, out, `completed "order-7.pdf by work"`)
}

func (p programs) checkBank(t *testing.T) {
	// With little memory, the server also writes, renames and removes the files of its row store.
	for _, arguments := range [][]string{nil, {"drill", "--memory", "1MiB", "--accounts", "2000"}} {
		out := p.succeed(t, "bank", arguments...)
		_, result, ok := strings.Cut(out, "drill: ok ")
		if !ok {
			t.Fatalf("got no result:\n%s", out)
		}
		t.Log(strings.TrimSpace(result))
	}
}

func (p programs) checkRefusals(t *testing.T) {
	dir := t.TempDir()
	for _, command := range [][]string{
		{"shop", "--listen", anyPort, "--cluster", "postgres://127.0.0.1:1/shop"},
		{"shop", "--listen", anyPort, "--data", dir, "--replicas", "127.0.0.1:1,127.0.0.1:2,127.0.0.1:3"},
		{"bank", "cluster"},
		{"holdfast", "new", filepath.Join(dir, "cart"), "--typescript"},
	} {
		wantParts(t, p.fail(t, command[0], command[1:]...), "use WSL 2")
	}

	if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
		t.Errorf("the refused commands have left %v, %v; want nothing", left, err)
	}
}
