//go:build integration

package server

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// nested returns an application whose activity waits for a run of the same activity.
func nested(p *press, options ...holdfast.ActivityOption) *holdfast.App {
	return holdfast.NewApp("nested",
		printJob.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) { return printPage.Call(ctx, text) }),
		printPage.Handle(func(ctx context.Context, text string) (string, error) {
			if text == "inner" {
				return text, nil
			}
			out, err := printJob.Call(holdfast.ClientFrom(ctx), "inner", "inner")
			if errors.Is(err, holdfast.ErrWouldDeadlock) {
				p.note("refused")
			}
			return out, err
		}, options...))
}

func TestAttemptThatWaitsForItsOwnRoomIsRetried(t *testing.T) {
	for name, option := range map[string]holdfast.ActivityOption{"concurrency": holdfast.Concurrency(1), "slot": holdfast.Pool("printers")} {
		t.Run(name, func(t *testing.T) {
			if name == "slot" {
				fulltest.Slow(t, "it waits for six leases")
			}
			p, c := newPress(t), memoryConfig(t)
			c.App, c.WorkerLease = nested(p, option), 2*time.Second
			s := startServer(t, c).waitReady()
			t.Cleanup(func() { s.ended <- s.end() })
			if name == "slot" {
				workFor(s, nested(p, option))
			}
			p.expect(s, "outer", "inner")
			if p.count("refused") == 0 {
				t.Error("no call has got would_deadlock")
			}
		})
	}
}

func TestDeadlockInFinishEndsAfterTheLastUpgrade(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	var log livetest.Buffer
	schema, c := newSchema(t, database.ForTest(t))
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	q := holdfast.NewQueue("one")
	c.App = holdfast.NewApp("nested", q.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}), printJob.InQueue(q, nil),
		printJob.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) {
			if text == "outer" {
				printJob.Send(ctx, "inner", "inner")
			}
			if errors.Is(ctx.Finish(), holdfast.ErrWouldDeadlock) {
				return "refused", nil
			}
			return text, nil
		}))
	s := startServer(t, c).waitReady()
	t.Cleanup(func() { s.ended <- s.end() })
	announce(t, schema, msg.ReaderRows) // as release 0.3.0 does
	p := newPress(t)
	p.submit(s, "outer")
	livetest.Eventually(t, "the end is postponed", func() bool { return strings.Contains(log.String(), "this feature is unknown to node") })
	if status, err := printJob.Status(p.client(s), "outer"); err != nil || len(status.Pending) == 0 {
		t.Errorf("got %+v, %v, want a run that waits", status, err)
	}
	announce(t, schema, msg.ReaderAnnounced)
	p.expect(s, "outer", "refused")
}

// announce sets the format that the nodes of a cluster claim to read.
func announce(t *testing.T, schema *database.Schema, reader int) {
	t.Helper()
	conn, err := schema.Connect(t.Context())
	if err == nil {
		_, err = conn.Exec(t.Context(), `UPDATE node SET format = $1`, reader)
		err = errors.Join(err, conn.Close(t.Context()))
	}
	if err != nil {
		t.Fatal(err)
	}
}
