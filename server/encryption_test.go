//go:build integration

package server

// Goal: only nodes and replicas that can decrypt the data serve it. Method: real servers in this
// process, which start with different files of keys.

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// keyFile returns a file with keys, or no name without ids. An id with a ! gets another secret.
func keyFile(t *testing.T, ids ...string) string {
	t.Helper()
	if len(ids) == 0 {
		return ""
	}
	name, text := filepath.Join(t.TempDir(), "keys"), ""
	for _, id := range ids {
		text += strings.TrimSuffix(id, "!") + " " + base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%32s", id)) + "\n"
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func startWithKeys(t *testing.T, c Config, ids ...string) *runningServer {
	t.Helper()
	c.EncryptionKeys = keyFile(t, ids...)
	return startServer(t, c).waitReady()
}

// wantMissingKey checks that a server with some keys does not start, and names the one that it lacks.
func wantMissingKey(t *testing.T, c Config, missing string, ids ...string) {
	t.Helper()
	c.EncryptionKeys = keyFile(t, ids...)
	s := startServer(t, c)
	select {
	case <-s.Ready():
		t.Errorf("keys %q: the server has started, and ends with %v", ids, s.end())
	case err := <-s.ended:
		if !errors.Is(err, ErrIncompatible) || !strings.Contains(err.Error(), fmt.Sprintf("key %q", missing)) || !strings.Contains(err.Error(), "file") {
			t.Errorf("keys %q: got %v, want %v with the key %q and the remedy", ids, err, ErrIncompatible, missing)
		}
	}
}

// count adds 1 to tallies in all partitions.
func (r *runningServer) count(prefix string, want int64) {
	r.t.Helper()
	for i := range 8 {
		if got, err := add.Call(r.Client().With(r.t.Context()), fmt.Sprint(prefix, i), 1); got != want {
			r.t.Fatalf("tally %s%d: got %d, %v, want %d", prefix, i, got, err, want)
		}
	}
}

func endAll(t *testing.T, servers ...*runningServer) {
	t.Helper()
	for _, s := range servers {
		if err := s.end(); err != nil {
			t.Fatal(err)
		}
	}
}

func newSchema(t *testing.T, db *database.Server) (*database.Schema, Config) {
	t.Helper()
	schema, err := database.NewSchema(t.Context(), db.URL(), "keys")
	if err != nil {
		t.Fatal(err)
	}
	return schema, Config{Cluster: schema.URL, Partitions: 2, Groups: 2}
}

func TestEncryptedCluster(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	db := database.ForTest(t)
	t.Run("refuses nodes without a key of its log", func(t *testing.T) {
		t.Parallel()
		_, c := newSchema(t, db)
		first := startWithKeys(t, c, "new", "old")
		first.count("a", 1)
		wantMissingKey(t, c, "old")
		wantMissingKey(t, c, "old", "old!")
		second := startWithKeys(t, c, "old", "new")
		endAll(t, first) // the groups move without checkpoints
		second.count("a", 2)
		wantMissingKey(t, c, "new", "old")
		wantMissingKey(t, c, "old", "new")
		endAll(t, second)
	})
	t.Run("refuses nodes without a key of its checkpoints", func(t *testing.T) {
		t.Parallel()
		_, c := newSchema(t, db)
		dir := t.TempDir()
		single := startWithKeys(t, Config{DataDir: dir, Partitions: 2}, "old")
		single.count("a", 1)
		endAll(t, single)
		jarApp{App: tallyApp()}.command(t, 0, "", "import", "--cluster", c.Cluster, "--data", dir, "--groups=2", "--encryption-keys", keyFile(t, "old"))
		wantMissingKey(t, c, "old")
		wantMissingKey(t, c, "old", "old!")
	})
	t.Run("stores no plain text from its first key on", func(t *testing.T) {
		t.Parallel()
		schema, c := newSchema(t, db)
		plain := startWithKeys(t, c)
		plain.count("Rapunzel", 1)
		endAll(t, plain)
		if got := tablesWith(t, schema, "Rapunzel"); got != "frame store_manifest store_slice" {
			t.Errorf("without keys: got plain text in the tables %q, want those of the log and the store", got)
		}
		first, second := startWithKeys(t, c, "old"), startWithKeys(t, c, "old")
		first.count("Rapunzel", 2)
		first.count("Rumpelstiltskin", 1)
		logged := tablesWith(t, schema, "Rumpelstiltskin")
		endAll(t, first)
		second.count("Rumpelstiltskin", 2)
		endAll(t, second)
		if saved := tablesWith(t, schema, "Rumpelstiltskin"); logged+saved != "" {
			t.Errorf("got plain text in the tables %q while nodes run, and in %q afterwards", logged, saved)
		}
		wantMissingKey(t, c, "old")
	})
}

// tablesWith returns the tables that have a text in any column, also as bytes.
func tablesWith(t *testing.T, schema *database.Schema, text string) (tables string) {
	t.Helper()
	conn, err := schema.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	if err := conn.QueryRow(t.Context(), `SELECT coalesce(string_agg(tablename, ' ' ORDER BY tablename), '') FROM pg_tables
		WHERE schemaname = current_schema AND query_to_xml(format('SELECT t::text FROM %I.%I t', schemaname, tablename), false, false, '')::text ~ $1`,
		fmt.Sprintf("%s|%[1]x", text)).Scan(&tables); err != nil {
		t.Fatal(err)
	}
	return tables
}

// replicaConfigs returns three replicas. The test keeps their ports between two starts.
func replicaConfigs(t *testing.T) (configs [3]Config) {
	t.Helper()
	var addresses []string
	for i := range configs {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		port, err := l.File()
		if err := errors.Join(err, l.Close()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = port.Close() })
		addresses = append(addresses, l.Addr().String())
		configs[i] = Config{DataDir: t.TempDir(), Partitions: 2, Advertise: addresses[i], Heartbeat: 100 * time.Millisecond,
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return net.FileListener(port) }}
	}
	for i := range configs {
		configs[i].Replicas = strings.Join(addresses, ",")
	}
	return configs
}

// beginReplicas holds the first election, which needs all replicas, without a server. So none of them gets a frame.
func beginReplicas(t *testing.T, configs []Config) {
	t.Helper()
	var replicas []*raft.Replica
	for _, c := range configs {
		c.Logger = slog.New(slog.DiscardHandler)
		r, err := raft.Open(t.Context(), c.replicaConfig())
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		replicas = append(replicas, r)
	}
	for _, r := range replicas {
		livetest.Eventually(t, "the first leader", func() bool {
			s, err := r.Status(t.Context())
			return err == nil && s.Leader != 0
		})
	}
}

// awaitAnswer repeats a request until its answer has a text, and returns the status.
func (r *runningServer) awaitAnswer(path, text string) int {
	r.t.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		status, answer := r.ask(http.MethodGet, path, "")
		if strings.Contains(answer, text) {
			return status
		} else if time.Now().After(end) {
			r.t.Fatalf("%s: got %d %s, want %s", path, status, answer, text)
		}
	}
}

func TestReplicaWithoutTheKeyIsNotReadyAndDoesNotStartAgain(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	c := replicaConfigs(t)
	beginReplicas(t, c[:])
	first, second := startWithKeys(t, c[0], "old"), startWithKeys(t, c[1], "old")
	first.awaitAnswer("/readyz", `"ready"`)
	first.count("a", 1)

	empty := startWithKeys(t, c[2])
	if status := empty.awaitAnswer("/readyz", `key \"old\"`); status != http.StatusServiceUnavailable {
		t.Errorf("without the key: got status %d, want 503", status)
	}
	first.awaitAnswer("/v1/replicas", `key \"old\"`)
	endAll(t, empty)
	wantMissingKey(t, c[2], "old")
	wantMissingKey(t, c[2], "old", "old!")

	third := startWithKeys(t, c[2], "new", "old")
	third.awaitAnswer("/readyz", `"ready"`)
	third.count("a", 2)
	endAll(t, first, second, third)
}

func TestReplicaWithoutAKeyOfItsCheckpointsDoesNotStart(t *testing.T) {
	t.Parallel()
	c := replicaConfigs(t)[0]
	data := Config{DataDir: filepath.Join(c.DataDir, "copy"), Partitions: 2}
	for round, ids := range [][]string{nil, {"old"}, {"old", "new"}} {
		single := startWithKeys(t, data, ids...)
		single.count("a", int64(round+1))
		endAll(t, single)
	}
	wantMissingKey(t, c, "new", "old")
	endAll(t, startWithKeys(t, c, "old", "new"))
}
