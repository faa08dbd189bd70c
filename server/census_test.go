//go:build integration

package server

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the start and the command "workflow check" report stored names that the program does
// not have, with the remedy. Method: one version of an app stores every sort of name, and the
// next version has renamed everything.

type (
	shelfV1 struct {
		Paid  int
		Place struct{ Row, Floor int }
	}
	shelf struct {
		Settled int
		Place   struct{ Row int }
	}
)

// stocked is the first version, with kinds, a machine and a schedule.
func stocked() *holdfast.App {
	boxes, shelves := holdfast.NewEntity[int]("box"), holdfast.NewEntity[shelfV1]("shelf")
	fill, put := holdfast.NewUpdate[int, int](boxes, "fill"), holdfast.NewUpdate[int, int](shelves, "put")
	later := holdfast.NewUpdate[int, int](shelves, "later")
	doors := holdfast.NewMachine[int]("door")
	closed, knock := doors.State("closed"), holdfast.NewMessage[int](doors, "knock")
	notify := holdfast.NewActivity[int, int]("notify")
	report := holdfast.NewWorkflow[int, int]("report")
	return holdfast.NewApp("store", holdfast.NewFeed[int]("news").Options(holdfast.FeedOptions{}),
		notify.Handle(func(ctx context.Context, _ int) (int, error) { <-ctx.Done(); return 0, ctx.Err() }),
		fill.Handle(func(ctx *holdfast.UpdateContext[int], n int) (int, error) { ctx.State = n; return n, nil }),
		put.Handle(func(ctx *holdfast.UpdateContext[shelfV1], n int) (int, error) {
			ctx.State.Paid, ctx.State.Place.Floor = n, n
			later.Remind(ctx, "r", holdfast.After(time.Hour), n)
			notify.Send(ctx, n, holdfast.After(time.Hour))
			return n, nil
		}),
		later.Handle(func(*holdfast.UpdateContext[shelfV1], int) (int, error) { return 0, nil }),
		doors.Handle(closed.When(knock.Do(func(*holdfast.MachineContext[int], int) error { return nil }))),
		report.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			return holdfast.NewPromise[int](ctx).Await(ctx)
		}).
			Schedule("daily", holdfast.Every(24*time.Hour), 1))
}

// restocked is the second version, in which every name is different.
func restocked() *holdfast.App {
	shelves := holdfast.NewEntity[shelf]("shelf")
	put := holdfast.NewUpdate[int, int](shelves, "put")
	doors := holdfast.NewMachine[int]("door")
	shut, knock := doors.State("shut"), holdfast.NewMessage[int](doors, "knock")
	return holdfast.NewApp("store", put.Handle(func(*holdfast.UpdateContext[shelf], int) (int, error) { return 0, nil }),
		doors.Handle(shut.When(knock.Ignore())))
}

func TestStoredNamesWithoutCodeAreReported(t *testing.T) {
	dir := t.TempDir()
	s := startServer(t, Config{DataDir: dir, App: stocked(), Partitions: 2, ShutdownTimeout: time.Second}).waitReady()
	s.expect("POST", "/v1/feeds/news/k", "1", 200, "")
	s.expect("POST", "/v1/entities/box/b/fill", "1", 200, "")
	s.expect("POST", "/v1/entities/shelf/s/put", "1", 200, "")
	s.expect("POST", "/v1/entities/door/d/knock/send", "1", 202, "")
	s.expect("POST", "/v1/workflows/report/r", "1", 202, "")
	livetest.Eventually(t, "the machine exists", func() bool { status, _ := s.ask("GET", "/v1/entities/door/d", ""); return status == 200 })
	test := func(app *holdfast.App, code int, arguments []string, want ...string) {
		t.Helper()
		var stdout, stderr bytes.Buffer
		if got := run(t.Context(), app, append([]string{"store", "workflow", "check"}, arguments...), &stdout, &stderr); got != code {
			t.Errorf("%v: exit code %d, want %d: %s%s", arguments, got, code, &stdout, &stderr)
		}
		for _, part := range want {
			if !strings.Contains(stdout.String(), part) {
				t.Errorf("%v: no finding has %q:\n%s", arguments, part, &stdout)
			}
		}
		if count := strings.Count(stdout.String(), "has no code"); count != len(want) {
			t.Errorf("%v: %d findings, want %d:\n%s", arguments, count, len(want), &stdout)
		}
	}
	all := []string{`kind box has no code`, `field shelf/Paid`, `holdfast.Drops("Place.Floor")`, `machine state door/closed`,
		`handler shelf/later`, `activity notify`, `schedule report/daily`, `workflow report`, `feed news has no code: its entries`}
	test(stocked(), 0, []string{"--server", s.Addr()})
	test(restocked(), 1, []string{"--server", s.Addr()}, all...)
	if err := s.end(); err != nil {
		t.Fatal(err)
	}
	test(stocked(), 0, []string{"--data", dir})
	test(restocked(), 1, []string{"--data", dir}, all...)

	log := &livetest.Buffer{}
	s = startServer(t, Config{DataDir: dir, App: restocked()}, func(s *Server) { s.config.Logger = slog.New(slog.NewTextHandler(log, nil)) }).waitReady()
	for _, name := range []string{"news", "box", "Paid", "Place.Floor", "closed", "later", "notify", "report/daily", "report"} {
		if !strings.Contains(log.String(), fmt.Sprintf("name=%s ", name)) {
			t.Errorf("the log of the start has no %s:\n%s", name, log.String())
		}
	}
	_ = s.end() // the parked machine has no effect on this test
}
