//go:build integration

package server

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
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

// splitShop returns an app, and a function that returns the same app with its tills and audits in a Remote.
func splitShop() (before *holdfast.App, after func(*holdfast.Client) *holdfast.App) {
	tills := holdfast.NewEntity[int]("till")
	ring := holdfast.NewUpdate[string, int](tills, "ring")
	audit := holdfast.NewWorkflow[string, int]("audit")
	visit := holdfast.NewWorkflow[string, int]("visit")
	errShut := holdfast.NewError("shut", holdfast.Conflict)
	moving := holdfast.Parts{
		ring.Handle(func(ctx *holdfast.UpdateContext[int], what string) (int, error) {
			switch what {
			case "refused":
				return 0, errShut
			case "reminded":
				ring.Remind(ctx, "again", holdfast.After(time.Hour), "")
			}
			ctx.State++
			return ctx.State, nil
		}),
		audit.Handle(func(ctx *holdfast.WorkflowContext, _ string) (int, error) { return 0, ctx.Sleep(time.Hour) }),
	}
	staying := visit.Handle(func(ctx *holdfast.WorkflowContext, what string) (int, error) {
		switch id := ctx.ID(); what {
		case "delayed":
			ring.Send(ctx, id, "", holdfast.After(time.Hour))
		case "refused":
			ring.Send(ctx, id, what)
		case "child":
			return audit.Call(ctx, id, "")
		case "blocked":
			ring.Send(ctx, "held", "")
			return ring.Call(ctx, "held", "")
		default:
			return ring.Call(ctx, id, what)
		}
		return 0, nil
	})
	holder := holdfast.NewWorkflow[string, int]("holder").Handle(func(ctx *holdfast.WorkflowContext, _ string) (int, error) {
		return holdfast.NewPromise[int](ctx).Await(ctx)
	}).Locks(func(string) []holdfast.Ref { return []holdfast.Ref{tills.Ref("held")} })
	return holdfast.NewApp("shop", moving, staying, holder), func(c *holdfast.Client) *holdfast.App {
		return holdfast.NewApp("shop", staying, holder, holdfast.Remote("tills", c, tills, audit))
	}
}

func TestCheckReportsTheWorkUnderWayAtAKindThatMovesOut(t *testing.T) {
	t.Parallel()
	before, split := splitShop()
	s := startServer(t, Config{DataDir: t.TempDir(), App: before, Partitions: 2}).waitReady()
	after := split(holdfast.Dial("http://" + s.Addr())) // A check never dials it.
	wantFound := func(code int, want ...string) {
		t.Helper()
		livetest.Eventually(t, "the outboxes are empty", func() bool {
			var out bytes.Buffer
			run(t.Context(), after, []string{"shop", "workflow", "check", "--server", s.Addr()}, &out, &out)
			return !strings.Contains(out.String(), "on its way")
		})

		var got []string
		for _, f := range checked(t, after, code, "--server", s.Addr()) {
			_, text, _ := strings.Cut(f.Problem, ` moves to Remote("tills"), but `)
			fact, _, _ := strings.Cut(text, ":")
			got = append(got, fmt.Sprintf("%s warning=%t: %s", f.ID, f.Warning, cmp.Or(fact, f.Problem)))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}

	s.does(`POST workflows/visit/quiet?wait=0 ""`, `POST workflows/visit/refused?wait=0 "refused"`)
	s.answerWith("workflows/visit/quiet", `"completed"`)
	s.answerWith("dead-letters?kind=till", `"total":1`)
	s.answerWith("waiting", `"total":0`)
	wantFound(0, "quiet warning=true: its state stays here", "refused warning=true: a dead letter stays here")

	s.does(`POST workflows/holder/h?wait=0 ""`)
	s.answerWith("workflows/holder/h", `"promises"`)
	for _, what := range []string{"delayed", "child", "reminded", "blocked"} {
		s.does(fmt.Sprintf("POST workflows/visit/%s?wait=0 %q", what, what))
	}
	s.answerWith("timers", `"total":3`)
	s.answerWith("waiting?key=held", `"total":2`)
	wantFound(1,
		"child warning=false: this run is open",
		"delayed warning=false: a delayed message waits",
		"held warning=false: a call waits",
		"held warning=false: a message waits",
		"quiet warning=true: its state stays here",
		"refused warning=true: a dead letter stays here",
		"reminded warning=false: a reminder is set",
		"reminded warning=true: its state stays here")
	checked(t, before, 0, "--server", s.Addr())
}
