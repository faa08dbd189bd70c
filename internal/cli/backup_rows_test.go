//go:build integration

package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/server"
)

// aDayLater returns a server whose status is that of the next day, on which an archive takes a base.
func aDayLater(address string) backup.Server {
	return func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		body, err := client.HTTP(address).(connection).Open(ctx, method, path)
		if err != nil || !strings.Contains(path, "/status") {
			return body, err
		}
		defer body.Close()
		var s feed.Status
		err = json.NewDecoder(body).Decode(&s)
		s.Time = s.Time.Add(25 * time.Hour)
		text, _ := json.Marshal(s)
		return io.NopCloser(bytes.NewReader(text)), err
	}
}

func TestRestoreNamesItsLastRecordAndWarnsOfTheFuture(t *testing.T) {
	t.Parallel()
	to := t.TempDir()
	address, _ := serveTally(t, server.Config{DataDir: t.TempDir()})
	before := time.Now()
	wantBackupOutput(t, address, 0, "100", "call", "tally", "a", "add", "100")
	at := time.Now()
	wantBackupOutput(t, address, 0, "120", "call", "tally", "a", "add", "20")
	wantBackupOutput(t, address, 0, "verified", "backup", "--to", to)

	notes := runAt(t, "", "", "restore", "--from", to, "--data", t.TempDir(), "--at", stamp(at)).stderr
	_, rest, _ := strings.Cut(notes, "the last restored record is from ")
	line, _, _ := strings.Cut(rest, "\n")
	last, _ := time.Parse(time.RFC3339Nano, line)
	if last.Before(before) || last.After(at) || strings.Contains(notes, "future") {
		t.Errorf("got %q, want a record between %v and %v, and no warning", notes, before, at)
	}

	late := backup.Location{Name: t.TempDir()}
	if err := backup.New(backup.Config{To: late, Server: aDayLater(address)}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantBackupOutput(t, "", 0, "in the future", "restore", "--from", late.Name, "--data", t.TempDir())
}

// serveBackups serves only the backups of a directory. Like a server of release 0.9.0, it does not convert the data.
func serveBackups(t *testing.T, dir string) (address string, stop func()) {
	t.Helper()
	data, err := embedded.Open(embedded.Config{Dir: dir, Identity: host.Identity{Partitions: 2}})
	if err != nil {
		t.Fatal(err)
	}
	f := feed.New(feed.Config{Host: data, Dir: dir, LogBytesMax: server.BackupLogBytesMaxDefault, Logger: slog.New(slog.DiscardHandler)})
	web := httptest.NewServer(httpapi.Backups(func() (*feed.Feed, http.Handler, *msg.Error) { return f, nil, nil }))
	stop = sync.OnceFunc(func() {
		web.Close()
		f.Close()
		if err := data.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)

	if _, _, err := f.Host().Log().Acquire(t.Context()); err != nil {
		t.Fatal(err)
	}
	return web.Listener.Addr().String(), stop
}

// The data begins with checkpoints, in which the tally of classified is 100.
func TestArchiveContinuesAcrossTheConversionOfAnEncryptedServer(t *testing.T) {
	t.Parallel()
	data := goldentest.Unpack(t, goldentest.Read(t, "0.9.0/small/tally-format1-encrypted.txt"))
	keys, to := filepath.Join(t.TempDir(), "keys"), t.TempDir()
	if err := os.WriteFile(keys, []byte("a "+strings.Repeat("A", 43)+"=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	address, stop := serveBackups(t, data)
	restart := func(c server.Config) {
		stop()
		c.EncryptionKeys = keys
		address, stop = serveTally(t, c)
	}
	add := func(key string, want int) (after string) {
		t.Helper()
		wantBackupOutput(t, address, 0, fmt.Sprint(want), "call", "tally", key, "add", "100")
		return time.Now().Format(time.RFC3339Nano)
	}

	wantBackupOutput(t, address, 0, "verified", "backup", "--to", to)
	before := time.Now().Format(time.RFC3339Nano)

	converted := server.Config{DataDir: data}
	restart(converted)
	after := add(classified, 200)
	var first backup.Progress
	if err := json.Unmarshal([]byte(wantBackupOutput(t, address, 0, `"files":`, "backup", "--to", to, "--json")), &first); err != nil {
		t.Fatal(err)
	}
	add("other", 100)
	restart(converted)
	add(classified, 300)
	second := backup.New(backup.Config{To: backup.Location{Name: to}, Server: aDayLater(address)})
	if err := second.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	files := first.Files + second.Progress().Files
	wantBackupOutput(t, "", 0, fmt.Sprintf("files of rows: %d, all intact", files), "backup", "verify", "--from", to)
	if hasPlainText(t, to) {
		t.Error("the archive has plain text")
	}

	for _, want := range []struct {
		at                 string
		reader, files, sum int
	}{
		{before, 1, 0, 200},
		{after, msg.FormatNewest, first.Files, 300},
		{time.Now().Format(time.RFC3339Nano), msg.FormatNewest, files, 400},
	} {
		dir := t.TempDir()
		wantBackupOutput(t, "", 0, "", "restore", "--from", to, "--data", dir, "--at", want.at, "--activate")
		format, _ := os.ReadFile(filepath.Join(dir, "FORMAT"))
		files, _ := filepath.Glob(filepath.Join(dir, "checkpoints", "rows-*"))
		if !bytes.Contains(format, fmt.Appendf(nil, "\nreader %d\n", want.reader)) || len(files) != want.files {
			t.Errorf("got %q and the files %q, want %+v", format, files, want)
		}
		restart(server.Config{DataDir: dir})
		add(classified, want.sum)
	}
}
