package cli

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// classified is in every key, state, entry, message, signal, result and error of the vault.
const classified = "Rumpelstiltskin"

type vault struct {
	Last string
	All  holdfast.Map[string, string]
}

var (
	vaults     = holdfast.NewEntity[vault]("vault")
	vaultPut   = holdfast.NewUpdate[string, string](vaults, "put")
	vaultLeak  = holdfast.NewActivity[string, string]("leak")
	vaultVisit = holdfast.NewWorkflow[string, string]("visit")
	vaultWord  = holdfast.NewSignal[string](vaultVisit, "word")
)

func vaultApp(parts ...holdfast.Part) *holdfast.App {
	return holdfast.NewApp("vault", holdfast.Parts(parts),
		vaultPut.Handle(func(ctx *holdfast.UpdateContext[vault], text string) (string, error) {
			ctx.State.Last = text
			ctx.State.All.Put(text, text)
			vaultPut.Remind(ctx, "later", holdfast.After(time.Hour), text)
			vaultLeak.Send(ctx, text)
			return text, nil
		}),
		vaultLeak.Handle(func(_ context.Context, text string) (string, error) { return "", errors.New(text) }, holdfast.Retry{Attempts: 1}),
		vaultVisit.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) {
			_, _ = vaultLeak.Call(ctx, text)
			_, _ = vaultPut.Call(ctx, text, text)
			return vaultWord.Receive(ctx).Await(ctx)
		}))
}

// visitVault runs a workflow with plain JSON over HTTP, reads the first one, updates a vault, and
// calls during.
func visitVault(t *testing.T, c server.Config, id string, during func()) error {
	t.Helper()
	c.Partitions, c.Listen, c.Logger = 2, server.ListenOff, slog.New(slog.DiscardHandler)
	s, err := server.New(c)
	if err != nil {
		return err
	}
	running := livetest.Start(s)
	defer running.Cancel()
	if err := running.AwaitReady(); err != nil {
		return err
	}
	var answer *httptest.ResponseRecorder
	for _, path := range []string{id + "/signals/word", id + "?wait=1m", "first?wait=1s"} {
		answer = httptest.NewRecorder()
		livetest.Direct(s.Handler()).ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/v1/workflows/visit/"+path, strings.NewReader(`"`+classified+`"`)))
	}
	if !strings.Contains(answer.Body.String(), `"result":"`+classified) {
		t.Errorf("after the visit %s, the first is %s", id, answer.Body)
	}
	// A short request without identity is the only one whose mark could have the input itself.
	answer = httptest.NewRecorder()
	livetest.Direct(s.Handler()).ServeHTTP(answer, httptest.NewRequest(http.MethodPost, "/v1/entities/vault/"+classified+"/put", strings.NewReader(`"`+classified+`"`)))
	if answer.Code != http.StatusOK {
		t.Errorf("after the visit %s, a call returns %s", id, answer.Body)
	}
	during()
	return running.Stop()
}

func hasPlainText(t *testing.T, dir string) (found bool) {
	t.Helper()
	if err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path) // fails for directories
		found = found || bytes.Contains(content, []byte(classified))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return found
}

func TestEncryptedDataHasNoPlainTextThroughRotationsAndRewrites(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	keys, at := filepath.Join(root, "keys"), func(name string) string { return filepath.Join(root, name) }
	command := func(arguments ...string) string {
		t.Helper()
		var out bytes.Buffer
		if Run(t.Context(), Process{Arguments: append(arguments, "--encryption-keys", keys), Getenv: func(string) string { return "" }, Stdout: &out, Stderr: &out}) != 0 {
			t.Fatalf("%v: %s", arguments, &out)
		}
		return out.String()
	}
	visit := func(app *holdfast.App, dir, keys, id string, plain bool) {
		t.Helper()
		search := func() {
			if got := hasPlainText(t, at(dir)); got != plain {
				t.Errorf("visit %s: got plain text %v, want %v", id, got, plain)
			}
		}
		if err := visitVault(t, server.Config{App: app, DataDir: at(dir), EncryptionKeys: keys}, id, search); err != nil {
			t.Fatalf("visit %s: %v", id, err)
		}
		search() // with the last checkpoints
	}
	visit(vaultApp(), "a", "", "first", true)
	command("key", "add", "old")
	command("key", "rewrite", "--data", at("a"), "--to", at("b"))
	visit(vaultApp(), "b", keys, "encrypted", false)
	command("key", "add", "new")
	visit(vaultApp(), "b", keys, "rotated", false)
	if command("log", "verify", "--data", at("b")); !strings.Contains(command("log", "dump", "--data", at("b")), classified) {
		t.Error("the dump with the keys lacks the plain text")
	}
	command("key", "rewrite", "--data", at("b"), "--to", at("c"))

	text, _ := os.ReadFile(keys)
	words := strings.Fields(string(text))
	withKey := func(id, key string) *holdfast.App {
		codec, _ := holdfast.EncryptingCodec([]byte(id + " " + key))
		return vaultApp(holdfast.WithCodec(codec))
	}
	for _, app := range []*holdfast.App{vaultApp(), withKey("old", words[1]), withKey("new", words[1])} {
		if err := visitVault(t, server.Config{App: app, DataDir: at("c")}, "thief", func() {}); !errors.Is(err, server.ErrIncompatible) || !strings.Contains(err.Error(), `key "new"`) {
			t.Errorf("without the key: got %v", err)
		}
	}
	visit(withKey("new", words[3]), "c", "", "retired", false)
}
func TestEncryptingCodecIsRefusedForOneHandle(t *testing.T) {
	codec, _ := holdfast.EncryptingCodec([]byte("a " + strings.Repeat("A", 43) + "="))
	put := holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("a", holdfast.WithCodec(codec)), "put", holdfast.WithCodec(codec))
	err := holdfast.NewApp("a", put.Handle(func(*holdfast.UpdateContext[int], int) (int, error) { return 0, nil })).Validate()
	if err == nil || strings.Count(err.Error(), "pass WithCodec to NewApp") != 2 {
		t.Errorf("got %v, want advice for the kind and the handler", err)
	}
}

func TestEncryptedLogIsRecoveredAfterACrash(t *testing.T) {
	t.Parallel()
	codec, _ := holdfast.EncryptingCodec([]byte("a " + strings.Repeat("A", 43) + "="))
	store := memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})
	visit := func(id string, during func(), parts ...holdfast.Part) error {
		h, err := store.Open()
		if err != nil {
			t.Fatal(err)
		}
		return visitVault(t, server.Config{App: vaultApp(parts...), Host: h, ShutdownTimeout: time.Second}, id, during)
	}
	_ = visit("first", store.Crash, holdfast.WithCodec(codec)) // it cannot write its checkpoints
	if err := visit("thief", func() {}); !errors.Is(err, server.ErrIncompatible) {
		t.Errorf("without the key: got %v", err)
	}
	served := false
	if err := visit("second", func() { served = true }, holdfast.WithCodec(codec)); !served {
		t.Error(err)
	}
}

func TestRewriteKeepsTheMarkOfARestore(t *testing.T) {
	t.Parallel()
	for _, mark := range []string{"RESTORED", "FOLLOWER", "NOTES"} {
		c, from, to, keys := &connected{T: t}, t.TempDir(), t.TempDir(), " --encryption-keys "+t.TempDir()+"/keys"
		if err := errors.Join(visitVault(t, server.Config{App: vaultApp(), DataDir: from}, "first", func() {}),
			os.WriteFile(filepath.Join(from, mark), []byte("2020-01-31T09:00:00Z"), 0o600)); err != nil {
			t.Fatal(err)
		}
		c.expect("key add a"+keys, "^$")
		earliest, _ := backup.RestoredAt(from)
		c.expect("key rewrite --data "+from+" --to "+to+keys, "the data is in")
		latest, _ := backup.RestoredAt(from) // differs only for a follower
		if got, err := backup.RestoredAt(to); err != nil || got < earliest || got > latest {
			t.Errorf("%s: got the time %v and %v, want %v", mark, got, err, earliest)
		}
	}
}

func TestRewriteRefusesATargetInsideItsSource(t *testing.T) {
	t.Parallel()
	c, from := &connected{T: t}, t.TempDir()
	keys := " --encryption-keys " + t.TempDir() + "/keys"
	if err := visitVault(t, server.Config{App: vaultApp(), DataDir: from}, "first", func() {}); err != nil {
		t.Fatal(err)
	}
	c.expect("key add a"+keys, "^$")
	c.expect("key rewrite --data "+from+" --to "+from+"/new"+keys, "is the data directory, or inside it")
}
