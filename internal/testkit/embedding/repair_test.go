//go:build integration

package embedding

import (
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a restart from the failed step repeats only what the operator has asked for. The laws of package runs have more programs.

// payroll sends its wires at once, in a child if its input says so. The first one fails.
func (b *bank) payroll() *holdfast.App {
	wires := func(ctx flow, _ string) (_ string, err error) {
		for _, f := range []*holdfast.Future[string]{work.Start(ctx, "error"), work.Start(ctx, "ann"), work.Start(ctx, "bob")} {
			err = errors.Join(err, errorOf(f.Await(ctx)))
		}
		return "", err
	}
	return b.app(holdfast.Parts{child.Handle(wires), job.Handle(func(ctx flow, in string) (string, error) {
		if strings.HasPrefix(in, "undone") {
			ctx.OnFailure(func(ctx flow) error { return errorOf(work.Call(ctx, "refund")) })
		}
		if strings.HasSuffix(in, "child") {
			return child.Call(ctx, "", in)
		}
		return wires(ctx, in)
	})})
}

func (b *bank) checkRepairs(t *testing.T, r *rig, prefix string) {
	for in, refusal := range map[string]string{
		"own":          `step 2 \(work\), step 3 \(work\);`,
		"child":        `step 2 \(work\) of child/\S+, step 3 \(work\) of child/`,
		"undone":       "",
		"undone-child": "",
	} {
		id := prefix + in
		restart := "POST /v1/workflows/job/" + id + "/restart?from="
		before := strings.Count(b.calls.String(), "ann;")
		is(t, errorOf(job.Call(r.c, id, in)), holdfast.ErrFailed)
		allowed := "failed&force=true"
		if refusal != "" {
			for _, options := range []string{"failed", "failed&force=true", "failed&force=true&dry_run=true"} {
				matches(t, r.send(restart+options, ""), "^409")
			}
			matches(t, r.send(restart+allowed, ""), refusal, "restart from step 1 ")
			allowed = "1&force=true"
		}
		matches(t, r.send(restart+allowed, ""), "^202")
		is(t, errorOf(job.Result(r.c, id)), holdfast.ErrFailed)
		equal(t, strings.Count(b.calls.String(), "ann;")-before, 2)
	}
}

func TestRepairRepeatsOnlyUndoneWires(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		b.checkRepairs(t, r.start(b.payroll()), "")
	})
}

// twoNodes starts a cluster in which each node has log groups.
func twoNodes(t *testing.T, app func() *holdfast.App) []*rig {
	fulltest.Drill(t)
	t.Parallel()
	inCluster := inNewCluster(t)
	nodes := []*rig{newRig(t).start(app(), inCluster), newRig(t).start(app(), inCluster)}
	livetest.Eventually(t, "the balance", func() bool { return strings.Count(nodes[1].log.String(), "log group opened") >= 2 })
	return nodes
}

func TestRepairInAClusterRepeatsOnlyUndoneWires(t *testing.T) {
	var b bank
	for n, r := range twoNodes(t, b.payroll) {
		b.checkRepairs(t, r, strconv.Itoa(n))
	}
}

func TestRepairRepeatsNoSentWireAndNoneOfACleanup(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		r.start(b.app(job.Handle(func(ctx flow, in string) (string, error) {
			failing := work.Start(ctx, "error")
			if in == "sent" {
				work.Send(ctx, in)
			} else {
				ctx.Cleanup(func(ctx flow) error { return errorOf(work.Call(ctx, in)) })
			}
			return failing.Await(ctx)
		})))
		for _, in := range []string{"sent", "cleanup"} {
			is(t, errorOf(job.Call(r.c, in, in)), holdfast.ErrFailed)
			matches(t, r.send("POST /v1/workflows/job/"+in+"/restart?from=failed&force=true", ""), `^409 .*step 2 \(work\)`)
		}
	})
}

func TestForcedRepairShipsTheSagaOfTheGuide(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var b bank
		var mended atomic.Bool
		r.start(appOf(work.Handle(b.wire), child.Handle(func(ctx flow, _ string) (string, error) {
			if !mended.Load() {
				return "", holdfast.ErrConflict
			}
			return work.Call(ctx, "ship")
		}), job.Handle(func(ctx flow, in string) (string, error) {
			ctx.OnFailure(func(ctx flow) error { return errorOf(work.Call(ctx, "refund")) })
			must(work.Call(ctx, "charge"))
			return child.Call(ctx, "", in)
		})))
		is(t, errorOf(job.Call(r.c, "7", "")), holdfast.ErrConflict)
		mended.Store(true)
		matches(t, r.send("POST /v1/workflows/job/7/restart?from=failed&force=true", ""), "^202")
		must(job.Result(r.c, "7"))
		must(job.Call(r.c, "7", "", renew))
		equal(t, b.calls.String(), "charge;refund;charge;ship;charge;ship;")
	})
}
