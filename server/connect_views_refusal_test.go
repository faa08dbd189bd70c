//go:build integration

package server

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestViewSinkContinuesAfterACorrectionAndAfterARollback(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	r, ctx, dir := &benchRig{sinkRig: sinkRig{t: t}, url: database.ForTest(t).URL(), model: map[string]int{}}, t.Context(), t.TempDir()
	r.start(Config{DataDir: dir, Partitions: 2}, 1)
	r.set("a", 2)
	r.want("", r.SetSink(ctx, "out", connect.SinkRule{From: "view/seats", To: "db/seats"}))
	r.wantTable("at first")
	conn, err := pgx.Connect(ctx, r.url)
	r.must(err)
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, `ALTER TABLE seats ADD n int GENERATED ALWAYS AS (value::int * 100000000) STORED`)
	r.must(err)
	r.set("poison", 30)
	r.await("out", "names the row", func(s connect.Sink) bool { return s.Refused && strings.Contains(s.Problem, `bench "poison"`) })
	r.set("poison", 3)
	r.wantTable("after a correction")

	r.finish()
	byText := holdfast.NewApp("park",
		setSeats.Handle(holdfast.NoResult(func(*holdfast.UpdateContext[bench], int) error { return nil })),
		holdfast.Index(benches, holdfast.NewView[string, int]("seats"), 2, func(key string, _ bench, rows *holdfast.Rows[string, int]) { rows.Add(key, "text", 0) }))
	other := startServer(t, Config{App: byText, DataDir: dir, Brokers: []string{"db=" + r.url}}).waitReady()
	r.all, r.Door = []*runningServer{other}, other.gate
	r.await("out", "does not fit", func(s connect.Sink) bool { return strings.Contains(s.Problem, "ord is numeric, want text") })
	r.start(Config{DataDir: dir}, 1)
	r.set("a", 4)
	r.wantTable("after a rollback")
	r.await("out", "has no problem", func(s connect.Sink) bool { return s.Problem == "" })
}
