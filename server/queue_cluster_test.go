//go:build integration

package server

import (
	"context"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/queue"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestNodeTellsTheLimitsOfANewQueueToAnOwnerWithOtherCode(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	c := Config{Cluster: database.ForTest(t).URL(), Partitions: 1, Groups: 1} // the first node keeps the log group
	work := holdfast.NewActivity[int, int]("work")
	handler := work.Handle(func(context.Context, int) (int, error) { return 0, nil })
	c.App = holdfast.NewApp("shop", handler)
	old := startServer(t, c).waitReady()
	q := holdfast.NewQueue("mail")
	c.App = holdfast.NewApp("shop", handler, work.InQueue(q, nil), q.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 7}}))
	newer := startServer(t, c).waitReady()
	livetest.Eventually(t, "the owner has the limits", func() bool {
		reply := old.gate.door.Do(t.Context(), &msg.Request{Operation: msg.OperationInspect, Hidden: true, Target: queue.Ref("mail")})
		if reply.State == nil {
			return false
		}
		contents, err := queue.Inspect(reply.State)
		return err == nil && contents.Total.Concurrency == 7
	})
	endAll(t, newer, old)
}

// checkQueueRoutes changes a queue through each node, and reads it through each. One run has a permit and one waits.
func (p *press) checkQueueRoutes(nodes []*runningServer) {
	for _, id := range []string{"first", "second"} {
		if _, err := bindBook.Submit(p.client(nodes[0]), id, "a/b"); err != nil {
			p.t.Fatal(err)
		}
	}
	const binders, key = "/v1/queues/binders", "/v1/queues/binders/keys/a%2Fb"
	for at, changer := range nodes {
		for _, c := range []struct{ method, path, body, read, want string }{
			{"PATCH", binders, `{"backlog":7}`, binders, `"concurrency":1,"backlog":7,"overridden":["backlog"],"running":1,"waiting":1`},
			{"POST", binders + "/pause", "", "/v1/queues", `"paused":true`},
			{"DELETE", binders, "", "/v1/queues", `{"name":"binders","concurrency":1,"running":1,"waiting":1`},
			{"POST", binders + "/resume", "", binders, `"why":"concurrency"}`},
			{"PATCH", binders + "/keys", `{"weight":2}`, binders + "/keys", `"weight":2,"overridden":["weight"],"count":1`},
			{"PATCH", key, `{"weight":3}`, key, `"key":"a/b","weight":3,"overridden":["weight"],"running":1`},
			{"DELETE", key, "", key, `"key":"a/b","weight":2,`},
			{"DELETE", binders + "/keys", "", binders + "/keys", `{"name":"binders","count":1`},
			{"GET", binders + "/permits", "", binders + "/permits?key=a%2Fb", `"first"`},
		} {
			changer.expect(c.method, c.path, c.body, 200, "")
			for n, reader := range nodes {
				if _, got := reader.ask("GET", c.read, ""); !strings.Contains(got, c.want) {
					p.t.Errorf("%s at node %d, after %s %s at node %d: got %s, want %s", c.read, n, c.method, c.path, at, got, c.want)
				}
			}
		}
		changer.expect("GET", "/v1/queues/nothing", "", 404, "")
		changer.expect("PATCH", binders, `{"weight":2}`, 400, "")
	}
}
