package live

import (
	"bytes"
	"errors"
	"iter"
	"path/filepath"
	"reflect"
	"runtime"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// watchedLog counts its reads, and can fail them.
type watchedLog struct {
	host.Log
	reads int
	err   error
}

func (l *watchedLog) Frames(from msg.FrameNumber) iter.Seq2[host.Frame, error] {
	if l.reads++; l.err != nil {
		return func(yield func(host.Frame, error) bool) { yield(host.Frame{}, l.err) }
	}
	return l.Log.Frames(from)
}

// churn replaces a store until the log has been compacted several times.
func churn(d *disk) error {
	for range 100 {
		d.add(entryClear, "busy")
		d.add(entryAppend, "busy", make([]byte, 1000))
		if err := d.sync(); err != nil {
			return err
		}
	}
	return nil
}

func TestCompactionReadsTheLogOnlyForALargeIdleStore(t *testing.T) {
	for _, idleBytes := range []int{100, 3000} {
		store := memory.New(memory.Config{})
		log := &watchedLog{Log: must(store.Open()).Log()}
		d := must(openDisk(log))
		d.slackBytes, d.cachedBytes, log.reads = 1000, 500, 0
		idle := bytes.Repeat([]byte("x"), idleBytes)
		d.add(entryAppend, "idle", idle)

		must(0, churn(d))

		if isLarge := idleBytes > 500; (log.reads > 0) != isLarge || (d.stores["idle"].cached == nil) != isLarge || log.Oldest() == 1 {
			t.Errorf("%d bytes: got %d reads, %d records in memory and the oldest frame %d", idleBytes, log.reads, len(d.stores["idle"].cached), log.Oldest())
		}
		store.Crash()
		if got := must(openDisk(must(store.Open()).Log())).takeRecords()["idle"]; !reflect.DeepEqual(got, [][]byte{idle}) {
			t.Errorf("%d bytes: got the records %q", idleBytes, got)
		}
	}
}

func TestCompactionThatCannotReadTrimsNothing(t *testing.T) {
	log := &watchedLog{Log: must(memory.New(memory.Config{}).Open()).Log()}
	d := must(openDisk(log))
	d.slackBytes, d.cachedBytes, log.err = 1000, 0, host.ErrCorrupt
	d.add(entryAppend, "idle", []byte("x"))

	if err := churn(d); !errors.Is(err, host.ErrCorrupt) || log.Oldest() != 1 {
		t.Errorf("got %v and the oldest frame %d, want ErrCorrupt and 1", err, log.Oldest())
	}
}

func TestStartAllocatesALargeRecordOnce(t *testing.T) {
	const recordBytes = 8 << 20
	config := embedded.Config{Dir: t.TempDir(), Identity: host.Identity{Partitions: 1}, FrameBytesMax: 64 << 10}
	h := must(embedded.Open(config))
	defer h.Close()
	d := must(openDisk(h.Log()))
	d.frameBytes = config.FrameBytesMax
	d.add(entryAppend, "large", make([]byte, recordBytes))
	must(0, d.sync())

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := must(openDisk(h.Log())).takeRecords()["large"]
	runtime.ReadMemStats(&after)

	if allocated := after.TotalAlloc - before.TotalAlloc; len(got[0]) != recordBytes || allocated > 2*recordBytes {
		t.Errorf("got a record of %d bytes for %d allocated ones, want %d for less than twice that", len(got[0]), allocated, recordBytes)
	}
}

// Each round writes entries of the size of a snapshot, and then replaces them with one.
func TestTrimmedFilesAreKeptOnlyForALargeStore(t *testing.T) {
	const segmentBytes = 64 << 10
	for _, c := range []struct{ snapshotBytes, sparesMin, sparesMax int }{{6 * segmentBytes, 12, 18}, {100, 1, 4}} {
		dir := t.TempDir()
		h := must(embedded.Open(embedded.Config{
			Dir: dir, Identity: host.Identity{Partitions: 1}, FrameBytesMax: segmentBytes / 4, SegmentBytes: segmentBytes,
			Background: func(work func()) { work() },
		}))
		d := must(openDisk(h.Log()))
		d.frameBytes, d.slackBytes = segmentBytes/4, segmentBytes

		for range 2 {
			d.add(entryAppend, "log", make([]byte, 6*segmentBytes))
			must(0, d.sync())
			d.add(entryClear, "log")
			d.add(entryAppend, "log", make([]byte, c.snapshotBytes))
			must(0, d.sync())
		}

		if spares := len(must(filepath.Glob(filepath.Join(dir, "*", "*.spare")))); spares < c.sparesMin || spares > c.sparesMax {
			t.Errorf("a snapshot of %d bytes: got %d spare files, want %d to %d", c.snapshotBytes, spares, c.sparesMin, c.sparesMax)
		}
		must(0, h.Close())
	}
}
