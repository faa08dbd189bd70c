package cli

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// serveTally starts a server with the handler "tally KEY add", and returns its address.
func serveTally(t *testing.T, c server.Config) (address string, stop func()) {
	t.Helper()
	type tally struct{ Sum int }
	add := holdfast.NewUpdate[int, int](holdfast.NewEntity[tally]("tally"), "add")
	c.App = holdfast.NewApp("tally", add.Handle(func(ctx *holdfast.UpdateContext[tally], n int) (int, error) {
		ctx.State.Sum += n
		return ctx.State.Sum, nil
	}))
	c.Listen, c.Partitions, c.Logger = livetest.FreeAddress(t), 2, slog.New(slog.DiscardHandler)
	s, err := server.New(c)
	if err != nil {
		t.Fatal(err)
	}
	end := livetest.Serve(t, s)
	return s.Addr(), func() { _ = end() }
}

func wantBackupOutput(t *testing.T, address string, code int, text string, arguments ...string) string {
	t.Helper()
	got := runAt(t, address, "", arguments...)
	if got.code != code || !strings.Contains(got.stdout+got.stderr, text) {
		t.Fatalf("%q: got %+v, want code %d and %q", arguments, got, code, text)
	}
	return got.stdout
}

func TestBackupCommandsRestoreAMomentOfAServer(t *testing.T) {
	t.Parallel()
	data, to, restored := t.TempDir(), t.TempDir(), t.TempDir()
	address, _ := serveTally(t, server.Config{DataDir: data})
	run := func(code int, text string, arguments ...string) string {
		t.Helper()
		return wantBackupOutput(t, address, code, text, arguments...)
	}
	run(0, "100", "call", "tally", "a", "add", "100")
	at := time.Now().Format(time.RFC3339Nano)
	run(0, "120", "call", "tally", "a", "add", "20")
	var p backup.Progress
	if err := json.Unmarshal([]byte(run(0, `"until"`, "backup", "--to", to, "--json")), &p); err != nil {
		t.Fatal(err)
	}
	response, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), `holdfast_backup_behind_seconds{target="`+p.Target) {
		t.Error("the metric of the target is missing")
	}
	run(1, "has never been restored", "activate")
	run(0, p.Target, "backup", "status")
	run(0, "forgotten", "backup", "forget", p.Target)
	run(1, "no target", "backup", "forget", p.Target)
	run(0, "restores 20", "backup", "list", "--from", to)
	run(0, "intact", "backup", "verify", "--from", to)
	run(2, "--to is missing", "backup")
	run(2, "unknown scheme", "backup", "--to", "gs://bucket")
	run(1, "data of a server", "backup", "--to", data)
	run(1, "data of a server", "restore", "--from", to, "--data", data)
	run(1, "no archive", "restore", "--from", data, "--data", restored)
	run(2, "--at", "restore", "--from", to, "--data", restored, "--at", "")
	run(2, "with its zone", "restore", "--from", to, "--data", restored, "--at", "14:00")
	run(0, "has everything until", "restore", "--from", to, "--data", restored, "--at", at)
	address, _ = serveTally(t, server.Config{DataDir: restored})
	run(0, "holdfast activate", "overview")
	run(1, "the held server has changed nothing", "call", "tally", "a", "add", "1")
	run(1, "the held server has changed nothing", "compact")
	run(0, "activated", "activate")
	run(0, `{"activated":false,"restored_at":"2`, "activate", "--json")
	run(0, "active already", "activate")
	run(0, "103", "call", "tally", "a", "add", "3")
	run(1, "another history", "backup", "--to", to)
	run(1, "no target", "backup", "forget", p.Target) // A refused target would keep erased data in the log.
}

func TestEncryptedServerIsBackedUpAndRestoredWithoutKeys(t *testing.T) {
	t.Parallel()
	keys, to, restored := filepath.Join(t.TempDir(), "keys"), t.TempDir(), t.TempDir()
	wantBackupOutput(t, "", 0, "", "key", "add", "a", "--encryption-keys", keys)
	address, _ := serveTally(t, server.Config{DataDir: t.TempDir(), EncryptionKeys: keys})
	wantBackupOutput(t, address, 0, "100", "call", "tally", classified, "add", "100")
	at := time.Now().Format(time.RFC3339Nano)
	wantBackupOutput(t, address, 0, "120", "call", "tally", classified, "add", "20")
	wantBackupOutput(t, address, 0, "verified", "backup", "--to", to)
	if hasPlainText(t, to) {
		t.Error("the archive has plain text")
	}
	wantBackupOutput(t, "", 0, "", "restore", "--from", to, "--data", restored, "--at", at, "--activate")
	address, _ = serveTally(t, server.Config{DataDir: restored, EncryptionKeys: keys})
	wantBackupOutput(t, address, 0, "103", "call", "tally", classified, "add", "3")
}
