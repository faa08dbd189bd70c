//go:build integration

package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// repairRig is a server whose runs charge as often as their input says, and then call a partner that is down.
type repairRig struct {
	*testing.T
	address string
	charges atomic.Int64
	mended  atomic.Bool
}

func newRepairRig(t *testing.T, retry holdfast.Retry) *repairRig {
	r := &repairRig{T: t}
	charge, mark := holdfast.NewActivity[int, int64]("charge"), holdfast.NewActivity[string, int]("mark")
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("billing",
		charge.Handle(func(context.Context, int) (int64, error) { return r.charges.Add(1), nil }),
		mark.Handle(func(_ context.Context, id string) (int, error) {
			if r.mended.Load() {
				return 0, nil
			}
			return 0, fmt.Errorf("mark %s/u0: the partner is down", id)
		}, retry),
		holdfast.NewWorkflow[int, int]("bill").Handle(func(ctx *holdfast.WorkflowContext, charges int) (int, error) {
			for n := range charges {
				_, _ = charge.Call(ctx, n)
			}
			return mark.Call(ctx, ctx.ID())
		})))
	t.Cleanup(stop)
	r.address = s.Addr()
	for n, id := range []string{"alpha", "beta", "gamma"} {
		r.want(fmt.Sprint("workflow start bill ", id, " ", n+1), "", 0)
	}
	return r
}

// want runs a command on a terminal.
func (r *repairRig) want(line, typed string, code int, texts ...string) string {
	r.Helper()
	screen := new(bytes.Buffer)
	if got := Run(r.Context(), Process{
		Arguments: strings.Fields(line + " --server " + r.address), Getenv: func(string) string { return "" },
		Stdin: bytes.NewBufferString(typed), Stdout: screen, Stderr: screen, StdinIsTerminal: true, StdoutIsTerminal: true,
	}); got != code {
		r.Fatalf("%s: got %d and %s, want %d", line, got, screen, code)
	}
	wantTexts(r.T, screen.String(), texts...)
	return screen.String()
}

func (r *repairRig) awaitAll(condition string, charges int64) {
	r.Helper()
	livetest.Eventually(r, condition, func() bool { return strings.Contains(r.want("overview --json", "", 0), `"`+condition+`","count":3`) })
	if got := r.charges.Load(); got != charges {
		r.Fatalf("got %d charges, want %d", got, charges)
	}
}

// onlyCause checks that the three texts are one trouble, and that each keeps its own cause.
func (r *repairRig) onlyCause() string {
	r.Helper()
	var o answer.Overview
	if err := json.Unmarshal([]byte(r.want("overview --json", "", 0)), &o); err != nil || len(o.Troubles) != 1 || len(o.Troubles[0].Texts) != 3 {
		r.Fatalf("got %+v, %v; want one trouble with three texts", o.Troubles, err)
	}
	r.want("overview", "", 0, "3 bill mark", "1 like mark beta/u0")
	r.want("workflows --cause "+o.Troubles[0].Cause, "", 0, "alpha", "beta", "gamma")
	r.want("bulk workflows retry --dry-run --cause "+o.Troubles[0].Texts[0].Cause, "", 0, "dry run: 1 matched")
	return o.Troubles[0].Cause
}

func TestRestartChargesAgainOnlyAfterAYesOrByForce(t *testing.T) {
	r := newRepairRig(t, holdfast.Retry{Attempts: 1})
	r.awaitAll("failed", 6)
	all := "bulk workflows restart --cause " + r.onlyCause()
	r.mended.Store(true)
	r.want(all+" --dry-run", "", 1, "would fail for 3 of 3", "has succeeded, and would run again")
	r.want(all+" --dry-run --force", "", 0, "3 matched", "6 successful activities would run again")
	r.want(all+" --dry-run --force --from 3 --json", "", 0, `"done":0`, `"repeats":{"activities":1,"others":1}`)
	r.want(all+" --dry-run --from 4", "", 1, "would fail for 1 of 3")
	r.want(all+" --dry-run --from failed", "", 0, "0 successful activities")
	r.want(all, "\n", 1, "6 successful activities would run again", "Force 3 of the 3 restarts?")
	r.want(all+" --force", "\n", 1, "6 successful activities would run again", "Continue?")
	r.want("workflow restart bill beta --dry-run --force", "", 0, "2 successful activities")
	r.want("workflow restart bill beta", "n\n", 1, "has succeeded", "Force the restart?", "nothing was restarted")
	r.want("workflow restart bill beta --from last", "", 2, "or failed")
	r.want("workflow restart bill beta --from Failed", "", 0)
	r.want(all+" --from failed", "", 0, "2 matched, 2 done")
	r.awaitAll("completed", 6)

	r.want("bulk workflows restart --name bill", "y\n", 0, "3 done")
	r.awaitAll("completed", 12)
	r.want("bulk workflows restart --name bill --yes", "", 1, "0 done, 3 failed")
	r.want("bulk workflows restart --name bill --yes --force", "", 0, "3 done")
	r.awaitAll("completed", 18)
	wantTexts(t, runAt(t, r.address, "", "bulk", "workflows", "restart", "--name", "bill").stdout, "0 done, 3 failed")
	r.want("workflow restart bill beta", "y\n", 0)
	r.awaitAll("completed", 20)
}

func TestOutageIsOneCauseThatCanBeRetriedNow(t *testing.T) {
	r := newRepairRig(t, holdfast.Retry{First: time.Hour, Max: time.Hour})
	r.awaitAll("retrying", 6)
	cause := r.onlyCause()
	r.mended.Store(true)
	for _, action := range []string{"pause", "resume", "cancel", "terminate", "restart --force", "retry", "accept"} {
		r.want("bulk workflows "+action+" --dry-run --cause "+cause, "", 0, "dry run: 3 matched")
	}
	r.want("bulk waiting end --kind bill --dry-run", "", 0, "dry run: 3 matched")
	r.want("bulk workflows retry --cause "+cause, "", 0, "3 matched, 3 done")
	r.awaitAll("completed", 6)
	r.want("bulk workflows retry --name bill", "", 0, "0 done, 0 failed 3 skipped")
}

func TestMisspeltNameInAFilterIsNotFound(t *testing.T) {
	r := newRepairRig(t, holdfast.Retry{Attempts: 1})
	for _, line := range []string{
		"workflows --name", "timers --kind", "waiting --kind", "parked --kind", "dead-letters --kind", "bulk workflows cancel --name",
		"bulk parked resume --kind", "bulk dead-letters discard --dry-run --kind", "bulk waiting end --kind",
	} {
		r.want(line+" bills", "", 1, `did you mean "bill"?`)
	}
}

// lateTerminal lets something happen while a question is open.
type lateTerminal struct {
	*bytes.Buffer
	meanwhile func()
}

func (l lateTerminal) Read(b []byte) (int, error) {
	l.meanwhile()
	return l.Buffer.Read(b)
}

func TestLateYesSparesARunThatHasReplacedTheOneInTheQuestion(t *testing.T) {
	for line, want := range map[string]string{"workflow restart bill beta": "was replaced", "bulk workflows restart --name bill --find beta": "1 left alone"} {
		r := newRepairRig(t, holdfast.Retry{Attempts: 1})
		r.awaitAll("failed", 6)
		repair := func() {
			r.want("workflow restart bill beta --from failed --yes", "", 0)
			r.awaitAll("failed", 6)
		}

		screen := new(bytes.Buffer)
		Run(r.Context(), Process{
			Arguments: strings.Fields(line + " --server " + r.address), Getenv: func(string) string { return "" },
			Stdin: lateTerminal{bytes.NewBufferString("y\n"), repair}, Stdout: screen, Stderr: screen, StdinIsTerminal: true, StdoutIsTerminal: true,
		})

		wantTexts(t, screen.String(), want)
		r.awaitAll("failed", 6)
	}
}
