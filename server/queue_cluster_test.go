package server

import (
	"context"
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
