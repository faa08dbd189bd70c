//go:build integration

package consoletest

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/node/nodetest"
)

// serveGate returns a site in virtual time. Each run of guard needs the only permit of a queue, and locks gate/g for an hour.
func serveGate(t *testing.T, pools httpapi.Pools) *site {
	gates, guard, line := holdfast.NewEntity[int]("gate"), holdfast.NewWorkflow[int, int]("guard"), holdfast.NewQueue("line")
	app := holdfast.NewApp("gates", line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), guard.InQueue(line, nil),
		holdfast.NewUpdate[int, int](gates, "pass").Handle(func(_ *holdfast.UpdateContext[int], n int) (int, error) { return n, nil }),
		guard.Handle(func(ctx *holdfast.WorkflowContext, n int) (int, error) { return n, ctx.Sleep(time.Hour) }).
			Locks(func(int) []holdfast.Ref { return []holdfast.Ref{gates.Ref("g")} }))
	h := must(memory.New(memory.Config{Identity: host.Identity{Partitions: 2}}).Open())
	n := must(node.Start(t.Context(), node.Config{Host: h, Program: app.Program(), Rows: nodetest.Rows(t)}))
	t.Cleanup(func() { must(0, n.Close(context.Background())) })
	api, routes := httpapi.New(httpapi.Config{Door: n.Door(), Pools: pools}), http.NewServeMux()
	routes.Handle("/v1/", api)
	routes.Handle("/ui/", console.New(console.Config{API: api}))
	return &site{TB: t, browser: &http.Client{Transport: inProcess{routes}, Timeout: patience}, url: "http://node"}
}

func TestOverviewFollowsLongWaitsToTheirHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serveGate(t, nil)
		for _, path := range []string{"workflows/guard/h", "workflows/guard/n", "entities/gate/g/pass/send"} {
			s.read(s.browser.Post(s.url+"/v1/"+path, "application/json", strings.NewReader("1")))
			synctest.Wait()
		}
		time.Sleep(2 * time.Minute)
		s.open("/ui/").has("A ticket waits for a permit of line, held by guard/h, which waits for its timer").lacks("A holder is stuck")
		s.post("/v1/workflows/guard/h/pause", nil)
		time.Sleep(time.Minute)
		s.open("/ui/").has("1 queue has a stuck holder.").has("it waits for the lock of gate/g, held by guard/h, which is paused")
		s.open("/ui/stuck").has("A holder is stuck: a ticket waits for a permit of line, held by guard/h, which is paused").lacks("Nothing is stuck")
	})
}

func TestPartThatDoesNotAnswerIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serveGate(t, func(context.Context) (answer.Pools, *msg.Error) {
			return answer.Pools{}, msg.Errorf(msg.CodeUnavailable, "no leader")
		})
		s.open("/ui/").has("A part of the server did not answer.").has("The pools did not answer").has("no leader")
		s.open("/ui/stuck").has("Nothing is stuck in the parts that answered")
	})
}

func TestStalledPoolIsInTheHeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serveGate(t, func(context.Context) (answer.Pools, *msg.Error) {
			return answer.Pools{Pools: []answer.Pool{{Name: "printers", Slots: 1, Waiting: 2, Stalled: []string{"print"},
				Holders: []answer.SlotHolder{{Kind: "job", Key: "outer"}}}}}, nil
		})
		s.open("/ui/").has("1 pool is stalled.").has("Pool printers has ended no attempt of print for a minute")
		s.open("/ui/stuck").has("Pool printers has ended no attempt").lacks("Nothing is stuck")
	})
}
