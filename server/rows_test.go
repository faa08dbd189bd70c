//go:build integration

package server

import (
	"crypto/sha512"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: an operator sees what the rows of a server do, and gets a clear error for each mistake. Method: real servers.

func (r *runningServer) overview() (o answer.Overview) {
	r.t.Helper()
	if status, text := r.ask("GET", "/v1/overview", ""); status != 200 || json.Unmarshal([]byte(text), &o) != nil {
		r.t.Fatalf("overview: got %d %s", status, text)
	}
	return o
}

func TestMemoryMustFitTheProcess(t *testing.T) {
	const mebibyte = 1 << 20
	for _, c := range []struct{ memory, limit, want int64 }{{0, 0, 4096}, {0, 384, 192}, {256, 0, 256}, {256, 384, 256}, {384, 384, 256}} {
		config := Config{Memory: c.memory * mebibyte, Logger: slog.New(slog.DiscardHandler)}
		if got, err := config.memoryFor(shortage.Limit{Bytes: c.limit * mebibyte}); err != nil || got != c.want*mebibyte {
			t.Errorf("%+v: got %d bytes and %v", c, got, err)
		}
	}
	const want = "it is 1536 MiB, and --memory-bytes allows 384 MiB; set at most 256MiB"
	err := startServer(t, Config{DataDir: t.TempDir(), Memory: 1536 * mebibyte, MemoryBytesMax: 384 * mebibyte}).wait()
	if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want ErrInvalid with %q", err, want)
	}
}

func TestNodeWithoutTablesOfFilesIsRefused(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	schema, err := database.NewSchema(t.Context(), database.ForTest(t).URL(), "taken")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := schema.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_, err = conn.Exec(t.Context(), "CREATE TYPE store_slice AS ENUM ()")
	if err := errors.Join(err, conn.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	err = startServer(t, Config{Cluster: schema.URL, Partitions: 1, Groups: 1}).wait()
	if err == nil || !strings.Contains(err.Error(), "run host/postgres/files.sql in schema taken") {
		t.Errorf("got %v, want a refusal with the remedy", err)
	}
}

// flipByte damages the largest file of rows between its first rows, which a start reads, and its index.
func flipByte(t *testing.T, dir string) (name string) {
	t.Helper()
	var content []byte
	files, _ := filepath.Glob(filepath.Join(dir, "checkpoints", "rows-*"))
	for _, file := range files {
		if one, _ := os.ReadFile(file); len(one) > len(content) {
			name, content = file, one
		}
	}
	if name == "" {
		t.Fatal("there is no file of rows")
	}
	content[len(content)*3/4] ^= 1
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return filepath.Base(name)
}

func TestDamagedFileFailsItsEntitiesAndTheReadiness(t *testing.T) {
	const entities, callers = 2400, 48
	key := func(n int) string { return fmt.Sprintf("%04d-%x", n, sha512.Sum512([]byte(strconv.Itoa(n)))) }
	path := func(n int) string { return "/v1/entities/tally/" + key(n) + "/" }
	c := Config{DataDir: t.TempDir(), Partitions: 1, Memory: memoryMin}
	s := startServer(t, c).waitReady()
	var all sync.WaitGroup
	for first := range callers {
		all.Go(func() {
			for n := first; n < entities; n += callers {
				if _, err := add.Call(s.Client().With(t.Context()), key(n), 7); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	s.awaitFigure("holdfast_store_evictions_total ", func(n float64) bool { return n > 0 })
	s.awaitFigure("holdfast_entities ", func(n float64) bool { return n == entities })
	s.mustEnd()

	file := flipByte(t, c.DataDir)
	s = startServer(t, c).waitReady()
	s.expect("POST", path(entities-1)+"get", "", 200, "7")
	failed := 0
	for n := 0; n < entities; n += 10 {
		switch status, text := s.ask("POST", path(n)+"get", ""); {
		case status == 503 && strings.Contains(text, `"code":"unavailable"`):
			failed++
		case status != 200 || text != "7":
			t.Fatalf("entity %d: got %d %s, want 7 or unavailable", n, status, text)
		}
	}
	if failed == 0 || failed > entities/100 {
		t.Errorf("got %d failures, want those of a few entities", failed)
	}
	s.expect("POST", path(0)+"add", "1", 200, "8")
	s.expectWithin("GET", "/readyz", "", 503, file)
	s.expectWithin("GET", "/v1/overview", "", 200, file) // it reads no entity, and names the problem
	s.expectWithin("GET", "/v1/overview", "", 200, `"damaged":true`)
	s.awaitFigure("holdfast_store_damaged ", func(n float64) bool { return n == 1 })
	s.awaitFigure("holdfast_store_load_failures_total ", func(n float64) bool { return n >= float64(failed) })
	_ = s.end() // a compaction may meet the damage
}
