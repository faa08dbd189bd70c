//go:build integration

package recipes

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

type Contract struct {
	Customer string
	End      time.Time
}

var (
	Rent       = holdfast.NewWorkflow[Contract, string]("rent")
	Unschedule = holdfast.NewActivity[string, holdfast.Void]("unschedule")
)

func rent(ctx *holdfast.WorkflowContext, in Contract) (string, error) {
	at := strings.LastIndex(ctx.ID(), "@")
	due, err := time.Parse(time.RFC3339, ctx.ID()[at+1:])
	if at < 0 || err != nil {
		return "", holdfast.ErrInvalidArgument.Withf("%s is not the ID of a scheduled run", ctx.ID())
	}
	if due.After(in.End) {
		_, err := Unschedule.Call(ctx, ctx.ID()[:at])
		return "ended", err
	}

	return Bill.Call(ctx, "rent/"+ctx.ID(), Invoice{Customer: in.Customer}) // a schedule of Bill may have the same ID
}

func unschedule(ctx context.Context, id string) (holdfast.Void, error) {
	err := Rent.DeleteSchedule(holdfast.ClientFrom(ctx), id)
	if errors.Is(err, holdfast.ErrNotFound) { // Another run or attempt has deleted it.
		err = nil
	}
	return holdfast.None, err
}

type Invoice struct{ Customer string }

var Bill = holdfast.NewWorkflow[Invoice, string]("bill")

func rentals() *holdfast.App {
	return holdfast.NewApp("rentals", Rent.Handle(rent), Unschedule.Handle(unschedule), counting,
		Bill.Handle(func(ctx *holdfast.WorkflowContext, in Invoice) (string, error) {
			_, err := increment.Call(ctx, in.Customer, holdfast.None)
			return "billed", err
		}))
}

// hasSchedule asks with a request that changes nothing while no time waits.
func hasSchedule(c *holdfast.ClientContext, id string) bool {
	return !errors.Is(Rent.DropTimes(c, id), holdfast.ErrNotFound)
}

func TestScheduleEndsAfterThreeRuns(t *testing.T) {
	inUnitsOf := func(unit time.Duration) func(*holdfasttest.World, *holdfast.ClientContext) {
		return func(w *holdfasttest.World, c *holdfast.ClientContext) {
			const id = "ada@example.com"
			must(w, Rent.PutSchedule(c, id, holdfast.Every(3*unit), Contract{Customer: "ada", End: w.Now().Add(11 * unit)}))
			if !hasSchedule(c, id) {
				w.Fatalf("the schedule is missing before its end")
			}

			w.Sleep(c, 20*unit)
			wantCount(w, c, "ada", 3)
			if hasSchedule(c, id) {
				w.Fatalf("the schedule is still there")
			}
		}
	}

	holdfasttest.Once(t, rentals(), inUnitsOf(time.Second))
	withFaults(t, rentals(), inUnitsOf(10*time.Minute)) // An outage would skip times that are seconds apart.
}

func TestScheduleEndsOnAServerWithTokens(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	var token, problems strings.Builder
	if code := cli.Run(t.Context(), cli.Process{
		Arguments: []string{"token", "add", "ada", "--role", "operate", "--tokens", tokens},
		Getenv:    func(string) string { return "" }, Stdin: strings.NewReader(""), Stdout: &token, Stderr: &problems,
	}); code != 0 {
		t.Fatal(&problems)
	}
	s, err := server.New(server.Config{
		App: rentals(), DataDir: t.TempDir(), Listen: "127.0.0.1:0", Access: server.Access{Tokens: tokens}, Logger: slog.New(slog.DiscardHandler),
	})
	must(t, err)
	livetest.Serve(t, s)
	c := holdfast.Dial("http://"+s.Addr(), client.WithToken(strings.TrimSpace(token.String()))).With(t.Context())

	must(t, Rent.PutSchedule(c, "ada", holdfast.Every(time.Second), Contract{Customer: "ada"}))
	livetest.Eventually(t, "the schedule is gone", func() bool { return !hasSchedule(c, "ada") })
	wantCount(t, c, "ada", 0)
}
