//go:build integration

package runs

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family script.Revivals.

// shipmentTime leaves time for a cancellation, whose grace it does not use up.
const shipmentTime = 3 * time.Second

// chainFlow runs the order and its links. Its input is the depth.
var chainFlow = holdfast.NewWorkflow[int, task]("chain")

// reviver has the program and the operator of a case.
type reviver struct {
	*site
	links    []*script.Node
	firstIDs sync.Map // of the run at each depth
}

func (r *reviver) app(process context.Context) *holdfast.App {
	return holdfast.NewApp("shop", chainFlow.Handle(r.run), work.Handle((&program{site: r.site, process: process}).attempt))
}

func (r *reviver) run(ctx flow, depth int) (task, error) {
	r.firstIDs.LoadOrStore(depth, ctx.ID())
	if depth == 0 {
		if r.root.Has("refunds") {
			ctx.OnFailure(performing(request{Key: theOrder, Effect: refunded}))
		}
		if _, err := work.Call(ctx, request{Key: theOrder, Effect: charged}); err != nil {
			return task{}, err
		}
	}
	if depth == len(r.links) {
		return work.Call(ctx, request{Key: theParcel, Effect: done, Manner: ships, Takes: shipmentTime})
	}

	next := r.links[depth]
	id := map[string]string{script.FixedID: fmt.Sprint("link-", depth), script.NamedID: ctx.ID() + "-next"}[next.Word("is")]
	if next.Has("tail") {
		return chainFlow.Tail(ctx, id, depth+1)
	}
	return chainFlow.Call(ctx, id, depth+1)
}

// revive executes a case.
func revive(s *site) history {
	r := &reviver{site: s, links: slices.DeleteFunc(slices.Clone(s.root.Body), func(n *script.Node) bool { return n.Op != "link" })}
	r.start(r.app)
	defer r.crash()
	r.must(errorOf(chainFlow.Submit(r.client, firstID, 0)))
	if s.root.Has("cancelled") {
		pass(shipmentTime / 2)
		r.must(chainFlow.Cancel(r.client, firstID))
	}
	pass(orderTime)

	r.partner.mended.Store(true)
	for _, n := range s.root.Body {
		r.act(n)
	}

	status, err := chainFlow.Status(r.client, firstID)
	r.must(err)
	return history{records: r.partner.recorded(), status: status.Status}
}

func (r *reviver) act(n *script.Node) {
	switch n.Op {
	case "link":
		return
	case "crash":
		r.crash()
		r.start(r.app)
	case "bulk":
		r.operate(http.MethodPost, fmt.Sprint("/v1/bulk/workflows/restart?is=failed&until=0s&from=failed&force=", n.Has("force")))
	case "restart":
		r.restart(min(n.Int("n"), len(r.links)), n.Has("failed"))
	}
	pass(orderTime)
}

// restart asks for the restart of a failed run, without force.
func (r *reviver) restart(depth int, fromFailed bool) {
	id, _ := r.firstIDs.Load(depth)
	status, err := chainFlow.Status(r.client, fmt.Sprint(id))
	if r.must(err); status.Status != "failed" {
		return
	}

	var options holdfast.RestartOptions
	if fromFailed {
		options.From = holdfast.FailedStep
	}
	err = chainFlow.RestartWith(r.client, fmt.Sprint(id), options)
	r.noteAction(fmt.Sprint("restart ", depth, ": ", err))
	if !errors.Is(err, holdfast.ErrConflict) {
		r.must(err)
	}
}
