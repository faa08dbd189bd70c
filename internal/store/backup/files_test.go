package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the invariants of the package for data with a manifest. Method: the test takes the place of the node, so
// it chooses the files and the moment of each publication. Frame n has record n of partition 0.

type publisher struct {
	machine
	host     host.Host
	mu       sync.Mutex
	epoch    msg.Epoch
	last     host.Frame
	manifest host.Manifest
}

func startPublisher(t *testing.T) *publisher {
	p := &publisher{machine: machine{dir: t.TempDir()}}
	data := must(openData(p.dir))
	f := feed.New(feed.Config{Host: data, Dir: p.dir, LogBytesMax: math.MaxInt64, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() { f.Close(); check(data.Close()) })
	p.feed.Store(f)
	p.host = f.Host()
	var err error
	p.epoch, _, err = p.host.Log().Acquire(t.Context())
	check(err)
	return p
}

// append writes a frame with some padding, and returns a moment after it.
func (p *publisher) append(padding int) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := host.Frame{Epoch: p.epoch, Number: p.last.Number + 1, First: msg.Position(p.last.Number + 1), Count: 1}
	if f.Number > 1 {
		f.Previous = p.last.Hash()
	}
	record := msg.AppendTimeField(msg.AppendUvarintField(nil, 3, uint64(f.Number)), 4, msg.TimeOf(time.Now()))
	record = msg.AppendBytesField(record, 5, make([]byte, padding))
	f.Payload = append(binary.AppendUvarint(nil, uint64(len(record))<<2), record...)
	check(p.host.Log().Append(&f))
	p.last = f
	return time.Now()
}

// fileOf returns a file whose number of slices is its number.
func fileOf(number int) host.File {
	return host.File{ID: host.FileID{Epoch: 1, Random: [16]byte{byte(number)}}, Slices: number, Bytes: int64(number * len(sliceOf(host.FileID{}, 0)))}
}

func sliceOf(id host.FileID, i int) []byte { return fmt.Appendf(nil, "%03d-%03d", id.Random[0], i) }

// publish publishes the files with the numbers at the last frame, removes the others, and trims the log.
func (p *publisher) publish(numbers ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	files, end, next := host.FilesOf(p.host), msg.Index(p.last.Number), p.last.Number+1
	m := host.Manifest{Bytes: fmt.Append(nil, numbers), Checkpoints: []host.Checkpoint{{Start: end, End: end, Frame: next}, {Partition: 1, Frame: next}}}
	for _, number := range numbers {
		f := fileOf(number)
		if m.Files = append(m.Files, f); slices.Contains(p.manifest.Files, f) {
			continue
		}
		w := must(files.Create(f.ID))
		for i := range f.Slices {
			check(w.Write(sliceOf(f.ID, i)))
		}
		check(w.Sync())
	}
	check(host.Raise(context.Background(), p.host, msg.FormatRows))
	check(files.Publish(m))
	for _, f := range p.manifest.Files {
		if !slices.Contains(m.Files, f) {
			files.Remove(f.ID)
		}
	}
	p.manifest = m
	check(p.host.Log().Trim(p.last.Number))
}

// step writes two segments of log, and publishes.
func (p *publisher) step(numbers ...int) {
	for range 3 {
		p.append(30_000)
	}
	p.publish(numbers...)
}

// before returns a server that calls a function before each request.
func (p *publisher) before(call func(path string)) Server {
	return func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		call(method + " " + path)
		return p.serve(ctx, method, path)
	}
}

// describe checks that a directory has the files and the frames of its manifest, and returns that with the last frame.
func describe(t *testing.T, dir string) string {
	t.Helper()
	data := must(openData(dir))
	defer data.Close()
	m := must(data.Files().Manifest())
	for _, f := range m.Files {
		for i, slice := range must(data.Files().Read(f.ID, 0, f.Slices)) {
			if !bytes.Equal(slice, sliceOf(f.ID, i)) {
				t.Fatalf("slice %d of file %v is %q", i, f.ID, slice)
			}
		}
	}
	_, last, err := data.Log().Acquire(t.Context())
	check(err)
	if oldest := data.Log().Oldest(); !m.IsZero() && (m.Checkpoints[0].Frame < oldest || m.Checkpoints[0].End > msg.Index(last.Number)) {
		t.Fatalf("the manifest has %+v, the log frames %d to %d", m.Checkpoints, oldest, last.Number)
	}
	return fmt.Sprintf("reader %d, files %s, frame %d", host.ReaderOf(data), m.Bytes, last.Number)
}

func wantFiles(t *testing.T, from Location, at time.Time, want string) {
	t.Helper()
	if got := describe(t, must(restore(t, from, at))); got != want {
		t.Fatalf("restored %q, want %q", got, want)
	}
}

func filesIn(dir string) []string {
	return must(filepath.Glob(filepath.Join(dir, "checkpoints", "rows-*")))
}

func TestBasesShareFilesUntilTheLastOneIsPruned(t *testing.T) {
	t.Parallel()
	p := startPublisher(t)
	_, to := newMemory()
	var moments []time.Time
	for i, numbers := range [][]int{{70}, {70, 2}, {70, 3}} {
		p.step(numbers...)
		if got := must(p.backUp(Config{To: to, baseBytes: 1})); got.Files != 1 || got.FilesLeft != 0 {
			t.Fatalf("base %d: got %+v, want one new file", i, got)
		}
		moments = append(moments, p.append(0))
	}
	must(p.backUp(Config{To: to}))
	wantFiles(t, to, moments[0], "reader 3, files [70], frame 4")
	wantFiles(t, to, moments[1], "reader 3, files [70 2], frame 8")
	var read Verification
	if c := must(List(t.Context(), to, &read)); c.Files != 3 || read.Total.Load() != c.Bytes || read.Bytes.Load() < c.Bytes/2 {
		t.Errorf("got %+v after %d bytes, want 3 files", c, read.Bytes.Load())
	}
	must(p.backUp(Config{To: to, Keep: 1}))
	if c := must(List(t.Context(), to, &read)); c.Files != 2 {
		t.Errorf("got %+v, want the 2 files of the last base", c)
	}
	wantFiles(t, to, latest, "reader 3, files [70 3], frame 12")
}

func TestBaseWaitsUntilTheLogIsAsLargeAsTheNewFiles(t *testing.T) {
	t.Parallel()
	p := startPublisher(t)
	_, to := newMemory()
	p.append(0)
	p.publish(255)
	must(p.backUp(Config{To: to}))
	for files, padding := range []int{0, int(fileOf(254).Bytes)} {
		p.append(padding)
		p.append(0)
		p.publish(255, 254)
		if got := must(p.backUp(Config{To: to, bytesMin: 1})); got.Files != files {
			t.Fatalf("after %d more bytes: got %+v, want %d new files", padding, got, files)
		}
	}
}

func TestArchiveWithFilesIsWholeAfterEachWrite(t *testing.T) {
	t.Parallel()
	p := startPublisher(t)
	store, to := newMemory()
	p.step(1, 2)
	must(p.backUp(Config{To: to}))
	p.step(2, 3, 4)
	var states []map[string][]byte
	listed := make(chan struct{})
	end := sync.OnceFunc(func() { close(listed) })
	store.changed = func() error {
		if states = append(states, maps.Clone(store.objects)); bytes.Contains(store.objects[catalogName], []byte("Unfinished")) {
			end()
		}
		return nil
	}
	config := Config{To: to, Keep: 1, baseBytes: 1, bytesMin: 1, Server: p.before(func(path string) {
		if strings.Contains(path, "number=2") {
			<-listed
		}
	})}
	must(p.backUp(config))
	store.changed = func() error { return nil }
	restored := map[string]bool{}
	for _, store.objects = range states {
		must(List(t.Context(), to, new(Verification)))
		catalog := string(store.objects[catalogName])
		if !restored[catalog] {
			describe(t, must(restore(t, to, latest)))
		}
		restored[catalog] = true
		if got := must(p.backUp(config)); strings.Contains(catalog, "Unfinished") && got.Files > 1 {
			t.Fatalf("got %+v, want that the backup continues after the listed file", got)
		}
		if c := must(List(t.Context(), to, new(Verification))); c.Objects+1 != len(store.objects) || c.Files != 3 {
			t.Fatalf("%d objects are left for %+v, want only those of one base", len(store.objects), c)
		}
	}
	wantFiles(t, to, latest, "reader 3, files [2 3 4], frame 6")
}

func TestCopyOutlastsPublicationsAndThenFreesTheFiles(t *testing.T) {
	t.Parallel()
	p := startPublisher(t)
	_, to := newMemory()
	p.step(1, 2)
	late, replace := sync.OnceFunc(func() { p.step(3, 4) }), sync.OnceFunc(func() { p.step(5) })
	got := must(p.backUp(Config{To: to, Server: p.before(func(path string) {
		if strings.HasPrefix(path, "PUT") && strings.Contains(path, "/hold") {
			late() // the manifest is newer than the status, and than the frames of the target
		} else if strings.Contains(path, "/file") {
			replace()
		}
	})}))
	if left := filesIn(p.dir); got.Files != 2 || len(left) != 1 {
		t.Errorf("got %+v, and the server has %q; want 2 files copied and 1 left", got, left)
	}
	must(p.backUp(Config{To: to}))
	wantFiles(t, to, latest, "reader 3, files [3 4], frame 9")
}

func TestFilesThatBreakOffAreRepeatedAlone(t *testing.T) {
	t.Parallel()
	p := startPublisher(t)
	_, to := newMemory()
	p.step(1, 2, 3)
	var broken sync.Map
	got := must(p.backUp(Config{To: to, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		text := must(io.ReadAll(must(p.serve(ctx, method, path))))
		if _, again := broken.LoadOrStore(path, true); !again && (strings.Contains(path, "/file") || strings.Contains(path, "/hold")) {
			text = text[:max(0, len(text)-12)]
		}
		return io.NopCloser(bytes.NewReader(text)), nil
	}}))
	if got.Files != 3 {
		t.Errorf("got %+v, want each file once", got)
	}
	wantFiles(t, to, latest, "reader 3, files [1 2 3], frame 3")
}

// older returns the server as a program of format 1 sees it, which knows neither field.
func (p *publisher) older(ctx context.Context, method, path string) (io.ReadCloser, error) {
	body, err := p.serve(ctx, method, path)
	if err != nil {
		return nil, err
	}
	return io.NopCloser(strings.NewReader(strings.NewReplacer(`"Reader"`, `"A"`, `"Rows"`, `"B"`).Replace(string(must(io.ReadAll(body)))))), nil
}

func TestMomentsBeforeAConversionSuitTheOlderProgram(t *testing.T) {
	t.Parallel()
	p, second := startPublisher(t), directoryFor(t)
	_, to := newMemory()
	p.append(30_000)
	must(p.backUp(Config{To: to}))
	p.append(30_000) // the next backup comes after the conversion
	before := p.append(30_000)
	caughtUp, stop := p.follow(t, second)
	caughtUp()
	stop()
	p.publish(1)
	for _, target := range []Location{to, second} { // the follower lacks no frame, and must not trim its log
		if _, err := p.backUp(Config{To: target, Server: p.older}); err == nil || !strings.Contains(err.Error(), "upgrade holdfast backup") {
			t.Fatalf("an older backup: got %v, want a refusal", err)
		}
	}
	wantFiles(t, second, latest, "reader 1, files , frame 3")
	must(p.backUp(Config{To: to}))
	must(p.backUp(Config{To: second}))
	wantFiles(t, to, before, "reader 1, files , frame 3")
	wantFiles(t, to, latest, "reader 3, files [1], frame 3")
	wantFiles(t, second, latest, "reader 3, files [1], frame 3")
}

func TestDamagedFilesAreNamed(t *testing.T) {
	t.Parallel()
	p := startPublisher(t)
	store, to := newMemory()
	p.step(9)
	must(p.backUp(Config{To: to}))
	wantNamed := func(err error, number int) {
		t.Helper()
		if name := fileOf(number).ID.String(); err == nil || !strings.Contains(err.Error(), name) {
			t.Fatalf("got %v, want file %s", err, name)
		}
	}
	for name, content := range maps.Clone(store.objects) {
		if strings.HasSuffix(name, ".slices") {
			content[20]++
			_, err := List(t.Context(), to, new(Verification))
			wantNamed(err, 9)
			dir, err := restore(t, to, latest)
			if wantError(t, err, host.ErrCorrupt); exists(dir, formatName) {
				t.Fatal("the restore has left a data directory")
			}
			wantNamed(err, 9)
			content[20]--
		}
	}

	// The archive still gets the log, which replaces a damaged file of the server.
	p.step(8)
	damaged := must(os.OpenFile(filesIn(p.dir)[0], os.O_WRONLY, 0))
	must(damaged.WriteString("damage"))
	check(damaged.Close())
	_, err := p.backUp(Config{To: to, baseBytes: 1})
	wantNamed(err, 8)
	wantFiles(t, to, latest, "reader 3, files [9], frame 6")
}

func TestFollowerWithFilesIsWholeWhereverItStops(t *testing.T) {
	t.Parallel()
	p, to := startPublisher(t), directoryFor(t)
	p.step(1, 2)
	caughtUp, stop := p.follow(t, to)
	caughtUp()
	stop()
	segment := must(filepath.Glob(filepath.Join(to.Name, "log", "*.segment")))[0]
	for i, place := range []string{"/log", "PUT /hold", "number=1", "number=2", "DELETE /hold"} {
		p.step(1, 10+i, 20+i)
		ctx, cancel := context.WithCancel(t.Context())
		method, part, _ := strings.Cut(place, " ")
		wantError(t, New(Config{To: to, Follow: true, pause: time.Millisecond, Server: p.before(func(path string) {
			if strings.Contains(path, method) && strings.Contains(path, part) {
				cancel()
			}
		})}).Run(ctx), nil)
		cancel()
		describe(t, must(restore(t, to, latest)))
	}
	at := p.append(0)
	p.append(0)
	caughtUp, stop = p.follow(t, to)
	caughtUp()
	livetest.Eventually(t, "the follower trims its log in the background", func() bool { return !exists(segment, "") })
	newest := filepath.Base(slices.Max(filesIn(p.dir))) // a cancelled run may have trimmed the log for an older manifest
	livetest.Eventually(t, "the follower has only the 3 files of the last manifest", func() bool {
		own := filesIn(to.Name)
		return len(own) == 3 && filepath.Base(slices.Max(own)) == newest
	})
	stop()
	own := filesIn(to.Name)
	if len(own) != 3 {
		t.Errorf("the follower has %q, want 3 files", own)
	}
	for _, name := range own { // so a copy can replace a damaged file
		if !bytes.Equal(must(os.ReadFile(name)), must(os.ReadFile(filepath.Join(p.dir, "checkpoints", filepath.Base(name))))) {
			t.Errorf("%s differs from the file of the server", name)
		}
	}
	wantFiles(t, to, at, "reader 3, files [1 14 24], frame 19")
	if got, want := describe(t, to.Name), "reader 3, files [1 14 24], frame 20"; got != want {
		t.Errorf("the follower has %q, want %q", got, want)
	}
}

func TestFollowerPublishesOnlyManifestsWhoseFramesItHas(t *testing.T) {
	t.Parallel()
	p, to := startPublisher(t), directoryFor(t)
	p.step(1)
	stale := must(json.Marshal(feed.Held{Manifest: p.manifest, Ready: feed.Moment{Frame: 3}}))
	p.step(1)
	p.step(1)
	caughtUp, stop := p.follow(t, to)
	caughtUp()
	stop()

	p.step(1)
	_, err := p.backUp(Config{To: to, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		text := must(io.ReadAll(must(p.serve(ctx, method, path))))
		if method == "PUT" && strings.Contains(path, "/hold") {
			text = append(feed.AppendSlice(nil, stale), text[len(text)-9:]...)
		}
		return io.NopCloser(bytes.NewReader(text)), nil
	}})
	if err == nil || !strings.Contains(err.Error(), "needs frame") {
		t.Fatalf("a manifest before the log: got %v, want a refusal", err)
	}

	// The server publishes during a round, and then seems to have no further frame for some rounds.
	var rounds atomic.Int32
	var status []byte
	_, err = p.backUp(Config{To: to, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		if method == "PUT" && strings.Contains(path, "/hold") {
			p.append(0)
			_ = host.FilesOf(p.host).Publish(host.Manifest{Bytes: []byte("[1]"), Files: p.manifest.Files, Checkpoints: []host.Checkpoint{{Start: 13, End: 13, Frame: 14}, {Partition: 1, Frame: 14}}})
		}
		if !strings.Contains(path, "/status") || rounds.Add(1) > 20 {
			return p.serve(ctx, method, path)
		}
		if status == nil {
			status = must(io.ReadAll(must(p.serve(ctx, method, path))))
		}
		return io.NopCloser(bytes.NewReader(status)), nil
	}})
	check(err)
	wantFiles(t, to, latest, "reader 3, files [1], frame 13")
}

// The golden file is like that of format 1. It has a base without a manifest, and two that share a file.
func TestArchiveOfFormatThreeIsRestored(t *testing.T) {
	t.Parallel()
	store, from := newMemory()
	check(json.Unmarshal(must(os.ReadFile("testdata/format-3.json")), &store.objects))
	period := must(List(t.Context(), from, new(Verification))).Periods[0]
	wantFiles(t, from, must(openArchive(t.Context(), from)).Spans[0].Log[0].Time.Std(), "reader 1, files , frame 1")
	wantFiles(t, from, period.Until, "reader 3, files [2 3], frame 3")
}
