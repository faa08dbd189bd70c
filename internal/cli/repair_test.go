//go:build integration

package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// newFamilyRig serves the workflow w. The first letter of an id chooses its action, and the rest is the id of its callee.
func newFamilyRig(t *testing.T) *repairRig {
	r := &repairRig{T: t}
	w, mark := holdfast.NewWorkflow[int, int]("w"), holdfast.NewActivity[int, int]("mark")
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("family",
		mark.Handle(func(context.Context, int) (int, error) {
			if r.mended.Load() {
				return 0, nil
			}
			return 0, errors.New("down")
		}, holdfast.Retry{First: time.Hour, Max: time.Hour}),
		w.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			switch id := ctx.ID(); id[0] {
			case 'c':
				return w.Call(ctx, id[1:], 0)
			case 't':
				return w.Tail(ctx, id[1:], 0)
			case 'r':
				_, err := holdfast.All(ctx, mark.Start(ctx, 0), mark.Start(ctx, 1))
				return 0, err
			}
			_, _ = holdfast.Step(ctx, "charge", func(context.Context) (int64, error) { return r.charges.Add(1), nil })
			return mark.Call(ctx, 0, holdfast.Retry{Attempts: 1})
		})))
	t.Cleanup(stop)
	r.address = s.Addr()
	return r
}

func TestBulkRestartRepairsCalleesFirstAndChargesOnce(t *testing.T) {
	r := newFamilyRig(t)
	for n := range 8 {
		r.want(fmt.Sprint("workflow start w tccp", n, " 0 --wait"), "", 1, "down")
	}
	r.mended.Store(true)
	const one, all = "workflow restart w tccp0 --from failed --restart-children", "bulk workflows restart --is failed --from failed"
	r.want(one, "", 1, "step 1 (local charge) of w/p0 has succeeded")
	r.want(one+" --force --dry-run", "", 0, "1 other step")
	r.want(all+" --dry-run", "", 0, "32 matched")
	r.want(all+" --force --yes", "", 0, "32 matched, 32 done")
	for n := range 8 {
		r.want(fmt.Sprint("workflow describe --wait w tccp", n), "", 0, "completed")
	}
	if got := r.charges.Load(); got != 8 {
		t.Errorf("got %d charges, want 8", got)
	}
}

func TestRetryAndFailFindTheirSteps(t *testing.T) {
	r := newFamilyRig(t)
	r.want("workflow start w r 0", "", 0)
	livetest.Eventually(t, "two pauses", func() bool {
		return strings.Count(r.want("workflow describe w r --json", "", 0), `"state":"retrying"`) == 2
	})
	r.want("workflow fail w r", "", 2, "one STEP of 1, 2")
	r.mended.Store(true)
	r.want("workflow retry w r --json", "", 0, `"step":1`, `"step":2`)
	r.want("workflow describe w r --wait", "", 0, "completed")
	r.want("workflow retry w r", "", 1, "no activity of w/r")

	r = newRepairRig(t, holdfast.Retry{First: time.Hour, Max: time.Hour})
	r.awaitAll("retrying", 6)
	r.want("workflow fail bill beta --json", "", 0, `"step":3`)
	r.want("workflow describe bill beta --wait", "", 0, "status failed")
}

func TestRetryNamesThePoolOrPlaceThatHasNoWorker(t *testing.T) {
	w, apply := holdfast.NewWorkflow[string, int]("w"), holdfast.NewActivity[int, int]("apply")
	s, stop := serve(t, t.TempDir(), holdfast.NewApp("infra",
		apply.Handle(func(context.Context, int) (int, error) { return 0, nil }, holdfast.Pool("builders")),
		w.Handle(func(ctx *holdfast.WorkflowContext, pool string) (int, error) {
			return apply.Call(ctx, 0, holdfast.Pool(pool))
		})))
	t.Cleanup(stop)
	r := &repairRig{T: t, address: s.Addr()}

	for id, pool := range map[string]string{"any": "builders", "placed": "builders/a"} {
		r.want(fmt.Sprintf("workflow start w %s %q", id, pool), "", 0)
		livetest.Eventually(t, "the wait for a worker", func() bool {
			return strings.Contains(r.want("workflow describe --json w "+id, "", 0), `"state":"no_worker"`)
		})

		want := "step 1 of w/" + id + " waits for a worker: look at pool " + pool
		r.want("workflow retry w "+id, "", 1, want)
		r.want("workflow retry w "+id+" 1", "", 1, want)
	}
}

func TestDryRunPredictsTheRefusalsOfItsAction(t *testing.T) {
	r := newFamilyRig(t)
	r.want("workflow start w tp 0 --wait", "", 1)
	for _, action := range []string{"cancel", "terminate"} {
		r.want("workflow start w "+action+" 0 --delay 1h", "", 0)
		r.want("workflow "+action+" w "+action, "", 0)
	}
	r.want("workflow start w later 0 --delay 1h", "", 0)
	refusals := func(line string) map[string]string {
		var b answer.Bulk
		if err := json.NewDecoder(strings.NewReader(r.want("bulk workflows --name w --json "+line, "", 1))).Decode(&b); err != nil {
			t.Fatal(err)
		}
		texts := map[string]string{}
		for _, f := range b.Failures {
			texts[f.Key] = f.Error.Message
		}
		return texts
	}
	for _, action := range []string{"pause", "resume", "accept", "cancel", "terminate"} {
		if got, want := refusals(action+" --dry-run"), refusals(action); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, want %v", action, got, want)
		}
	}
}
