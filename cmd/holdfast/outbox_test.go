//go:build integration

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/outbox"
)

// Goal: the plain command publishes each row of an outbox once. Method: its process is killed while rows arrive.
func TestPlainServerReadsAnOutboxThroughKills(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	const kills, rows = 3, 3000
	url, address, directory := database.ForTest(t).URL(), livetest.FreeAddress(t), t.TempDir()
	conn, err := pgx.Connect(t.Context(), url)
	must(t, err)
	defer func() { must(t, conn.Close(t.Context())) }()
	_, err = conn.Exec(t.Context(), outbox.Schema)
	must(t, err)
	type shown struct{ Taken, Next, Open int }
	await := func(line string, holds func(shown) bool) {
		t.Helper()
		var stdout, stderr string
		if !livetest.Wait(func() bool {
			var answer shown
			_, stdout, stderr = runLine(t, append(strings.Fields(line), "--json", "--server", address)...)
			return json.Unmarshal([]byte(stdout), &answer) == nil && stderr == "" && holds(answer)
		}) {
			t.Fatalf("%s: got %s%s", line, stdout, stderr)
		}
	}
	for round := range kills + 1 {
		serve := exec.CommandContext(t.Context(), os.Args[0], "serve", "--data", directory, "--listen", address, "--broker", "db="+url)
		serve.Env = append(os.Environ(), asProgram+"=1")
		must(t, serve.Start())
		await("source set orders --from db/orders --to topic/orders", func(shown) bool { return true })
		_, err = conn.Exec(t.Context(), "INSERT INTO holdfast_outbox (topic, key, value) SELECT 'orders', n, n FROM generate_series(1, $1::int) n", rows)
		must(t, err)
		await("source show orders", func(s shown) bool { return s.Taken > round*rows })
		if round == kills {
			await("source show orders", func(s shown) bool { return s.Taken == (kills+1)*rows && s.Open == 0 })
			await("topic show orders", func(s shown) bool { return s.Next == (kills+1)*rows })
		}
		must(t, serve.Process.Kill())
		_ = serve.Wait() // it reports the kill
	}
}
