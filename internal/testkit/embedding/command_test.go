//go:build integration

package embedding

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// command returns the output of a command, and its errors.
func command(t *testing.T, line string) (output, problems string) {
	var out, errs strings.Builder
	cli.Run(t.Context(), cli.Process{Arguments: strings.Fields(line), Getenv: func(string) string { return "" }, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &errs})
	return strings.TrimSpace(out.String()), errs.String()
}

func (r *rig) command(line string) string {
	output, problems := command(r.t, line+" --server "+r.Addr())
	return output + problems
}

func TestHelpBeginsWithFourCommands(t *testing.T) {
	help, _ := command(t, "--help")
	matches(t, help, `holdfast-data\n\nGet started:\n  new .*\n  overview .*\n  workflow .*\n  workflows .*\n\n`)
}

func TestCommandsRenewAndRequireARun(t *testing.T) {
	r := newRig(t).start(appOf(repliesOnce()), onLoopback)
	matches(t, r.command(`workflow signal job 1 next "" --if-started`), "there is no workflow job/1")
	const request = `workflow request job 1 ask "" --on-conflict renew `
	equal(t, r.command(request+`--start "a" --idempotency-key a`), `"a"`)
	equal(t, r.command(request+`--start "b" --header tenant=acme`), `"b"`)
	equal(t, r.command(request+`--start "c" --idempotency-key a`), `"a"`)
	matches(t, r.command("workflow steps job 1"), "header tenant=acme")
	matches(t, r.command("workflow history job 1"), "tenant=acme")
	matches(t, r.command(request), "is that of a start")
	equal(t, r.command(`workflow start job 1 "d" --on-conflict renew`), "1")
	equal(t, must(ask.Call(r.c, "1", "")), "d")
}

func TestStepsCommandExplainsAPanic(t *testing.T) {
	r := newRig(t).start(appOf(panicsAtError(), failsAloud(3)), onLoopback)
	must(job.Submit(r.c, "1", ""))
	livetest.Eventually(t, "the panic", func() bool { return must(job.Status(r.c, "1")).Parked != "" })
	matches(t, r.command("workflow steps job 1"), "2 +not yet processed: .*the bank is closed", `step 1:\n  level=INFO msg=dialling try=3`)
}
