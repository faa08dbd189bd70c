package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the invariants of the package. Method: nodes in this process, and a node on each restored
// directory.

var latest time.Time

// memory is a Store whose writes can fail.
type memory struct {
	mu      sync.Mutex
	objects map[string][]byte
	changed func() error // called after each change, with the lock
}

func newMemory() (*memory, Location) {
	m := &memory{objects: map[string][]byte{}, changed: func() error { return nil }}
	return m, Location{Store: m}
}

func (m *memory) Get(_ context.Context, name string) ([]byte, string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if content, ok := m.objects[name]; ok {
		return content, string(content), nil
	}
	return nil, "", fs.ErrNotExist
}

func (m *memory) Put(ctx context.Context, name string, content []byte) error {
	_, err := m.Replace(ctx, name, content, "")
	return err
}

func (m *memory) Replace(_ context.Context, name string, content []byte, version string) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if string(m.objects[name]) != version {
		return "", host.ErrInUse
	}
	m.objects[name] = bytes.Clone(content)
	return string(content), m.changed()
}

func (m *memory) List(context.Context) (map[string]int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	list := map[string]int64{}
	for name, content := range m.objects {
		list[name] = int64(len(content))
	}
	return list, nil
}

func (m *memory) Delete(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, name)
	return m.changed()
}

func TestEveryMomentIsRestoredAcrossPublicationsAndRestarts(t *testing.T) {
	t.Parallel()
	m, to, moments := startMachine(t, t.TempDir(), 0), directoryFor(t), map[int]time.Time{}
	for round := range 3 {
		m.write(2)
		moments[m.number] = time.Now()
		if m.write(1); round == 0 { // the first backup finds files, and the whole log
			must(source{server: m.serve, target: "0000000000000000"}.report(t.Context(), true, 0, 0))
		}
		m.advance()
		if p := must(m.backUp(Config{To: to, baseBytes: 1})); p.Gaps != 0 {
			t.Fatalf("got %+v, want no gap", p)
		}
		_ = m.feed.Load().Forget("0000000000000000")
	}
	moments[m.number] = latest
	for number, at := range moments {
		wantRestored(t, to, at, number)
	}
	for _, outside := range []time.Time{time.Unix(1, 0), time.Now().Add(time.Hour)} {
		_, err := restore(t, to, outside)
		wantError(t, err, ErrMoment)
	}
}

func TestSecondBackupCopiesOnlyNewData(t *testing.T) {
	t.Parallel()
	m, to := startMachine(t, t.TempDir(), 0), directoryFor(t)
	m.padding = 10_000
	m.advance()
	first := must(m.backUp(Config{To: to}))
	m.write(1)
	if second := must(m.backUp(Config{To: to})); first.Bytes < 60_000 || second.Bytes > 25_000 {
		t.Errorf("copied %d and %d bytes, want six cells and one", first.Bytes, second.Bytes)
	}
}

func TestGapIsReportedRefusedAndPruned(t *testing.T) {
	t.Parallel()
	m, to := startMachine(t, t.TempDir(), 1), directoryFor(t)
	m.write(1)
	before := time.Now()
	must(m.backUp(Config{To: to}))
	m.write(1)
	within := time.Now()
	m.advance()
	if p, c := must(m.backUp(Config{To: to, Keep: time.Hour})), must(List(t.Context(), to, new(Verification))); p.Gaps != 1 || len(c.Periods) != 2 {
		t.Fatalf("got %+v and %+v, want a gap between two periods", p, c)
	}
	wantRestored(t, to, before, 1)
	_, err := restore(t, to, within)
	wantError(t, err, ErrMoment)
	must(m.backUp(Config{To: to, Keep: 1}))
	_, err = restore(t, to, before)
	wantError(t, err, ErrMoment)
	wantRestored(t, to, latest, m.number)
}

func TestOtherHistoriesAreRefused(t *testing.T) {
	t.Parallel()
	m, copied := startMachine(t, t.TempDir(), 0), t.TempDir()
	store, to := newMemory()
	m.write(1)
	early := must(m.backUp(Config{To: to})).Until
	check(os.CopyFS(copied, os.DirFS(must(restore(t, to, early)))))
	check(os.WriteFile(filepath.Join(copied, "BACKUPS"), must(os.ReadFile(filepath.Join(m.dir, "BACKUPS"))), 0o600))
	m.write(4)
	must(m.backUp(Config{To: to}))
	objects := maps.Clone(store.objects)
	for _, dir := range []string{t.TempDir(), copied} { // a stranger; a snapshot of the disk
		other := startMachine(t, dir, 0)
		for _, step := range []func(){func() {}, func() { other.write(20) }, other.advance} { // shorter, longer, trimmed
			step()
			_, err := other.backUp(Config{To: to})
			wantError(t, err, ErrHistory)
		}

		// The snapshot has had backups to this target, so their failure must go on raising its alert.
		if kept := len(other.feed.Load().Targets()) > 0; kept != (dir == copied) {
			t.Errorf("the server keeps the refused target: got %v, want %v", kept, !kept)
		}
	}
	if !maps.EqualFunc(objects, store.objects, bytes.Equal) {
		t.Fatal("a refused backup has changed the archive")
	}
	heir := startMachine(t, must(restore(t, to, latest)), 0)
	heir.number = m.number
	heir.write(1)
	must(heir.backUp(Config{To: to}))
	heir = startMachine(t, must(restore(t, to, latest)), 0)
	heir.advance()
	must(heir.backUp(Config{To: to, SameHistory: true}))
}

func TestArchiveIsWholeAfterEachWrite(t *testing.T) {
	t.Parallel()
	m := startMachine(t, t.TempDir(), 0)
	store, to := newMemory()
	m.advance()
	must(m.backUp(Config{To: to}))
	old := m.number
	m.advance()
	var states []map[string][]byte
	store.changed = func() error {
		states = append(states, maps.Clone(store.objects))
		return nil
	}
	config := Config{To: to, Keep: 1, baseBytes: 1}
	must(m.backUp(config))
	store.changed = func() error { return nil }
	catalogs := map[string]bool{}
	for _, store.objects = range states {
		must(List(t.Context(), to, new(Verification)))
		if text := string(store.objects[catalogName]); !catalogs[text] && len(catalogs) < 4 {
			catalogs[text] = true
			if got := numberIn(t, must(restore(t, to, latest))); got < old {
				t.Fatalf("restored number %d, want at least %d", got, old)
			}
		}
		must(m.backUp(config))
		if c, a := must(List(t.Context(), to, new(Verification))), must(openArchive(t.Context(), to)); c.Objects+1 != len(store.objects) || len(a.Spans[0].Bases) != 1 {
			t.Fatalf("%d objects are left for %+v, want only those of one base", len(store.objects), a.catalog)
		}
	}
	wantRestored(t, to, latest, m.number)
}

func TestDamageToAnyObjectIsFound(t *testing.T) {
	t.Parallel()
	m := startMachine(t, t.TempDir(), 0)
	store, to := newMemory()
	m.advance()
	must(m.backUp(Config{To: to}))
	for name, content := range maps.Clone(store.objects) {
		content[len(content)/2]++
		_, err := List(t.Context(), to, new(Verification))
		wantError(t, err, host.ErrCorrupt)
		dir, err := restore(t, to, latest)
		if wantError(t, err, host.ErrCorrupt); exists(dir, formatName) {
			t.Fatalf("a restore with damaged %s has left a data directory", name)
		}
		content[len(content)/2]--
		delete(store.objects, name)
		delete(store.objects, markPrefix+name) // with it, the backup would replace the object
		_, err = m.backUp(Config{To: to})
		wantError(t, err, host.ErrCorrupt)
		store.objects[name] = content
	}
	store, to = newMemory()
	store.changed = func() error {
		if content := store.objects["00000001-00000001.frames"]; content != nil {
			content[0] = 0
		}
		return nil
	}
	_, err := m.backUp(Config{To: to})
	wantError(t, err, host.ErrCorrupt)
}

func TestAnswersThatBreakOffAreRepeated(t *testing.T) {
	t.Parallel()
	m, to := startMachine(t, t.TempDir(), 0), directoryFor(t)
	m.advance()
	var broken sync.Map
	must(m.backUp(Config{To: to, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		text := must(io.ReadAll(must(m.serve(ctx, method, path))))
		kind, _, _ := strings.Cut(path, "?")
		if _, again := broken.LoadOrStore(kind, true); !again {
			text = text[:len(text)/2]
		}
		return io.NopCloser(bytes.NewReader(text)), nil
	}}))
	wantRestored(t, to, latest, m.number)
}

func TestLaterBackupFencesAnEarlierOne(t *testing.T) {
	t.Parallel()
	m := startMachine(t, t.TempDir(), 0)
	_, to := newMemory()
	m.write(1)
	_, err := m.backUp(Config{To: to, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		if strings.Contains(path, "/log") {
			must(m.backUp(Config{To: to}))
		}
		return m.serve(ctx, method, path)
	}})
	wantError(t, err, host.ErrInUse)
	wantRestored(t, to, latest, 1)
}

func TestFollowedArchiveMergesObjectsAndSurvivesItsStore(t *testing.T) {
	t.Parallel()
	m := startMachine(t, t.TempDir(), 0)
	store, to := newMemory()
	var failure error
	store.changed = func() (err error) {
		err, failure = failure, nil
		return err
	}
	caughtUp, stop := m.follow(t, to)
	caughtUp()
	store.mu.Lock()
	failure = errors.New("the store is down")
	store.mu.Unlock()
	var at time.Time
	var reader *archive
	for m.number < mergeCount+4 {
		m.write(1)
		if caughtUp(); m.number == 9 {
			at, reader = time.Now(), must(openArchive(t.Context(), to))
		}
	}
	stop()
	must(m.backUp(Config{To: to}))
	if len(store.objects) >= mergeCount {
		t.Errorf("the archive has %d objects, want merged ones", len(store.objects))
	}
	check(reader.verify(t.Context(), nil))
	wantRestored(t, to, at, 9)
}

func TestFollowerReconnectsTrimsAndBecomesAServer(t *testing.T) {
	t.Parallel()
	m, to := startMachine(t, t.TempDir(), 1), directoryFor(t)
	m.write(1)
	caughtUp, stop := m.follow(t, to)
	caughtUp()
	_, err := Promote(to.Name, -1)
	wantError(t, err, host.ErrInUse)
	stop()
	m.advance()
	m.stop()
	m.logBytes = 0
	m.start()
	caughtUp, stop = m.follow(t, to)
	if p := caughtUp(); p.Gaps != 1 {
		t.Errorf("got %+v, want a new copy after a gap", p)
	}
	first := must(filepath.Glob(filepath.Join(to.Name, "log", "*.segment")))[0]
	m.advance()
	early := time.Now()
	m.advance()
	m.write(1)
	at := time.Now()
	m.write(1)
	caughtUp()
	livetest.Eventually(t, "the follower trims its log", func() bool { return !exists(first, "") })
	stop()
	must(m.backUp(Config{To: to}))
	wantRestored(t, to, at, m.number-1)
	for _, outside := range []time.Time{early, time.Now().Add(time.Hour)} {
		_, err = restore(t, to, outside)
		wantError(t, err, ErrMoment)
	}
	if got := numberIn(t, to.Name); got != m.number {
		t.Errorf("the follower has number %d, want %d", got, m.number)
	}
	for _, follow := range []bool{false, true} {
		_, err = m.backUp(Config{To: to, Follow: follow})
		wantError(t, err, host.ErrIncompatible)
	}
}

func TestFollowerIsWholeAfterEachStepOfItsReplacement(t *testing.T) {
	t.Parallel()
	m, old, to := startMachine(t, t.TempDir(), 0), directoryFor(t), directoryFor(t)
	caughtUp, stop := m.follow(t, old)
	caughtUp()
	stop()
	m.advance()
	must(m.backUp(Config{To: to}))
	finished := must(restore(t, to, latest))
	want := dump(finished)
	for count, total := 0, 1; count < total; count++ {
		d := must(lockDirectory(t.TempDir(), 0))
		check(errors.Join(d.Close(), os.Remove(d.path(lockName))))
		check(errors.Join(os.CopyFS(d.Name(), os.DirFS(old.Name)), os.CopyFS(d.path(finishedName), os.DirFS(finished))))
		steps := must(d.moves())
		for _, step := range steps[:count] {
			check(step())
		}
		if total = len(steps); dump(d.Name()) != want {
			t.Fatalf("the state differs after %d steps", count)
		}
	}
}
