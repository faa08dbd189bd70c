package backup

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// Goal: no copy has data of a newer format than it names. Method: the format of a running node is raised.

func (m *machine) raise() { check(host.Raise(context.Background(), m.feed.Load().Host(), 2)) }

func wantReader(t *testing.T, dir, want string) {
	t.Helper()
	if text := string(must(os.ReadFile(filepath.Join(dir, formatName)))); !strings.Contains(text, "\nreader "+want+"\n") {
		t.Errorf("got %q, want reader %s", text, want)
	}
}

func TestArchiveHasTheFormatOfEachMoment(t *testing.T) {
	t.Parallel()
	m := startMachine(t, t.TempDir(), 0)
	store, to := newMemory()
	m.write(3)
	before := must(m.backUp(Config{To: to})).Until
	m.raise()
	m.write(2)

	// An older program ignores the reader in the status, and sends none.
	_, err := m.backUp(Config{To: to, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		body, err := m.serve(ctx, method, path)
		if err != nil || strings.Contains(path, "/log") {
			return body, err
		}
		return io.NopCloser(strings.NewReader(strings.Replace(string(must(io.ReadAll(body))), `"Reader"`, `"Unknown"`, 1))), nil
	}})
	if err == nil || !strings.Contains(err.Error(), "upgrade holdfast backup") || !strings.HasPrefix(string(store.objects[catalogName]), `{"Format":1,`) {
		t.Fatalf("an older backup: got %v and the catalog %.12s, want a refusal and format 1", err, store.objects[catalogName])
	}
	wantRestored(t, to, latest, 3)

	must(m.backUp(Config{To: to}))
	if catalog := store.objects[catalogName]; !strings.HasPrefix(string(catalog), `{"Format":2,`) {
		t.Errorf("got the catalog %.12s, want format 2", catalog)
	}
	wantReader(t, must(restore(t, to, before)), "1")
	wantReader(t, must(restore(t, to, latest)), "2")
	wantRestored(t, to, latest, 5)

	_, fresh := newMemory()
	must(m.backUp(Config{To: fresh}))
	wantReader(t, must(restore(t, fresh, before)), "2")
}

func TestFollowersHaveTheFormatOfTheirServer(t *testing.T) {
	t.Parallel()
	m, running, fresh := startMachine(t, t.TempDir(), 0), directoryFor(t), directoryFor(t)
	caughtUp, stop := m.follow(t, running)
	m.write(1)
	caughtUp()
	wantReader(t, running.Name, "1")
	m.raise()
	m.write(1)
	caughtUp()
	stop()
	caughtUp, stop = m.follow(t, fresh)
	caughtUp()
	stop()
	for _, dir := range []string{running.Name, fresh.Name, must(restore(t, running, time.Time{}))} {
		wantReader(t, dir, "2")
	}
}
