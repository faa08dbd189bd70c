//go:build integration

package server

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// Goal: a check accepts open requests to another application while the program still sends them there, and reads the
// results that have come from it. Method: two real servers, of which the callee becomes unreachable.

// severable is a network that fails once it is cut.
type severable struct {
	http.Transport
	isCut atomic.Bool
}

func (n *severable) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.isCut.Load() {
		return nil, errors.New("the cable is cut")
	}
	return n.Transport.RoundTrip(r)
}

// feeTeam has the handles of an application whose results have the type F.
type feeTeam[F any] struct {
	desks    holdfast.Entity[string, int]
	quote    holdfast.Update[string, int, bool, F]
	appraise holdfast.Workflow[bool, F]
}

func newFeeTeam[F any]() feeTeam[F] {
	desks := holdfast.NewEntity[int]("desk")
	return feeTeam[F]{desks, holdfast.NewUpdate[bool, F](desks, "quote"), holdfast.NewWorkflow[bool, F]("appraise")}
}

// parts binds the handles. An appraisal ends only if its input is true.
func (team feeTeam[F]) parts(fee F) holdfast.Parts {
	return holdfast.Parts{
		team.quote.Handle(func(*holdfast.UpdateContext[int], bool) (F, error) { return fee, nil }),
		team.appraise.Handle(func(ctx *holdfast.WorkflowContext, ends bool) (F, error) {
			if ends {
				return fee, nil
			}
			return holdfast.NewPromise[F](ctx).Await(ctx)
		}),
	}
}

// caller returns an app whose runs read neither the result of their call nor that of their first child.
func (team feeTeam[F]) caller(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("orders", holdfast.Parts(parts), holdfast.NewWorkflow[bool, F]("order").Handle(func(ctx *holdfast.WorkflowContext, _ bool) (F, error) {
		team.quote.Start(ctx, ctx.ID(), true)
		team.appraise.Start(ctx, ctx.ID()+"-1", true)
		return team.appraise.Call(ctx, ctx.ID()+"-2", false)
	}))
}

func TestCheckFollowsRequestsToAnotherApplication(t *testing.T) {
	t.Parallel()
	team, renamed := newFeeTeam[feeInCents](), newFeeTeam[feeAsAmount]()
	callee := startServer(t, Config{DataDir: t.TempDir(), App: holdfast.NewApp("fees", team.parts(feeInCents{7})), Partitions: 2}).waitReady()
	network := new(severable)
	defer network.CloseIdleConnections()
	fees := holdfast.Dial("http://"+callee.Addr(), client.WithHTTPClient(&http.Client{Transport: network}))
	same := team.caller(holdfast.Remote("fees", fees, team.desks, team.appraise))
	dir := t.TempDir()
	s := startServer(t, Config{DataDir: dir, App: same, Partitions: 2}).waitReady()

	s.does("POST workflows/order/answered?wait=0 true")
	s.answerWith("workflows/order/answered", `"pending_total":1`)
	callee.answerWith("workflows/appraise/answered-2", `"promises"`)
	network.isCut.Store(true)
	s.does("POST workflows/order/open?wait=0 true")
	s.answerWith("waiting?find=open", `"total":3`)
	checked(t, same, 0, "--server", s.Addr())
	endAll(t, s, callee)

	const ofCall = `a request from order/open to desk/open is open: keep desk in Remote("fees")`
	const ofStart = `to appraise/open-2 is open: keep appraise in Remote("fees")`
	const ofWait = `workflow remote.fees.appraise has no code: if it belongs to Remote("fees"), keep that`
	local := team.parts(feeInCents{})
	for name, c := range map[string]struct {
		app  *holdfast.App
		want []string
	}{
		"the same program":       {same, nil},
		"results of other types": {renamed.caller(holdfast.Remote("fees", fees, renamed.desks, renamed.appraise)), []string{"desk quote", "appraise"}},
		"the entity has moved":   {team.caller(local[0], holdfast.Remote("fees", fees, team.appraise)), []string{ofCall}},
		"the workflow has moved": {team.caller(local[1], holdfast.Remote("fees", fees, team.desks)), []string{ofStart, ofWait}},
		"Remote is removed":      {team.caller(local), []string{ofCall, ofStart, ofWait}},
		"Remote is renamed":      {team.caller(holdfast.Remote("tolls", fees, team.desks, team.appraise)), []string{ofCall, ofStart, ofWait}},
	} {
		found := checked(t, c.app, min(len(c.want), 1), "--data", dir)
		if len(c.want) == 0 && len(found) > 0 {
			t.Errorf("%s: got %+v, want not even a warning", name, found)
		}
		for _, want := range c.want {
			if !slices.ContainsFunc(found, func(f finding) bool { return !f.Warning && strings.Contains(f.Problem, want) }) {
				t.Errorf("%s: got %+v, want a problem with %q", name, found, want)
			}
		}
	}
}
