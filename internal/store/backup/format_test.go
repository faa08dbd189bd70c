package backup

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
)

// Goal: no copy has data of a newer format than it names. Method: the format of a running node is raised.

func (m *machine) raise() { check(host.Raise(context.Background(), m.feed.Load().Host(), 8)) }

// format7 is a host that ignores a raise beyond that format, so that the test can make it later.
type format7 struct{ host.Host }

func (f format7) Files() host.Files { return host.FilesOf(f.Host) }

func (f format7) Capabilities() host.Capabilities {
	c := f.Host.Capabilities()
	c.Format = f
	return c
}

func (f format7) Reader() int { return host.ReaderOf(f.Host) }

func (f format7) Raise(ctx context.Context, reader int) error {
	return host.Raise(ctx, f.Host, min(reader, 7))
}

func startInFormat7(t *testing.T) *machine {
	return (&machine{dir: t.TempDir(), isFormat7: true}).startFor(t)
}

func wantReader(t *testing.T, dir, want string) {
	t.Helper()
	if text := string(must(os.ReadFile(filepath.Join(dir, formatName)))); !strings.Contains(text, "\nreader "+want+"\n") {
		t.Errorf("got %q, want reader %s", text, want)
	}
}

func TestArchiveHasTheFormatOfEachMoment(t *testing.T) {
	t.Parallel()
	m := startInFormat7(t)
	_, to := newMemory()
	m.write(3)
	before := must(m.backUp(Config{To: to})).Until
	m.raise()
	m.write(2)

	must(m.backUp(Config{To: to}))
	wantReader(t, must(restore(t, to, before)), "7")
	wantReader(t, must(restore(t, to, latest)), "8")
	wantRestored(t, to, before, 3)
	wantRestored(t, to, latest, 5)

	_, fresh := newMemory()
	must(m.backUp(Config{To: fresh}))
	wantReader(t, must(restore(t, fresh, before)), "8")
}

func TestFollowersHaveTheFormatOfTheirServer(t *testing.T) {
	t.Parallel()
	m, running, fresh := startInFormat7(t), directoryFor(t), directoryFor(t)
	caughtUp, stop := m.follow(t, running)
	m.write(1)
	caughtUp()
	wantReader(t, running.Name, "7")
	m.raise()
	m.write(1)
	caughtUp()
	stop()
	caughtUp, stop = m.follow(t, fresh)
	caughtUp()
	stop()
	for _, dir := range []string{running.Name, fresh.Name, must(restore(t, running, time.Time{}))} {
		wantReader(t, dir, "8")
	}
}

func TestCatalogKeepsFormatOneAsLongAsTheData(t *testing.T) {
	t.Parallel()
	p := startPublisher(t)
	store, to := newMemory()
	wantCatalog := func(format string) {
		t.Helper()
		if catalog := string(store.objects[catalogName]); !strings.HasPrefix(catalog, `{"Format":`+format+",") {
			t.Errorf("got the catalog %.12s, want format %s", catalog, format)
		}
	}
	before := p.append(0)
	must(p.backUp(Config{To: to}))
	check(host.Raise(t.Context(), p.host, 2))
	p.append(0)

	if _, err := p.backUp(Config{To: to, Server: p.older}); err == nil || !strings.Contains(err.Error(), "upgrade holdfast backup") {
		t.Fatalf("an older backup: got %v, want a refusal", err)
	}
	wantCatalog("1")
	wantFiles(t, to, latest, "reader 1, files , frame 1")

	must(p.backUp(Config{To: to}))
	wantCatalog("2")
	wantFiles(t, to, before, "reader 1, files , frame 1")
	wantFiles(t, to, latest, "reader 2, files , frame 2")
}
