package live

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var errCrash = errors.New("crash")

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// crashingLog fails before or after any append, and trims less than it may.
type crashingLog struct {
	host.Log
	random *rand.Rand
}

func (l crashingLog) Append(f *host.Frame) error {
	switch l.random.IntN(60) {
	case 0:
		return errCrash
	case 1:
		return errors.Join(errCrash, l.Log.Append(f))
	}
	return l.Log.Append(f)
}

func (l crashingLog) Trim(before msg.FrameNumber) error {
	return l.Log.Trim(before - msg.FrameNumber(l.random.IntN(min(int(before), 5))))
}

// forgetAbove lowers the size of the stores that stay in memory.
func forgetAbove(d *disk, bytes int64) {
	d.cachedBytes = bytes
	for _, s := range d.stores {
		if s.bytes > bytes {
			s.cached, s.isLarge = nil, true
		}
	}
}

// TestCrashKeepsWholeBatches compares a disk with a map. Frames and slack are tiny, so crashes
// and trims fall inside of batches and compactions.
func TestCrashKeepsWholeBatches(t *testing.T) {
	for seed := range fulltest.Count(20, 200) {
		random, store := rand.New(rand.NewPCG(uint64(seed), 0)), memory.New(memory.Config{})
		durable, written := map[string][][]byte{}, map[string][][]byte{}
		for range 30 {
			store.Crash()
			d := must(openDisk(crashingLog{must(store.Open()).Log(), random}))
			d.frameBytes, d.slackBytes = 40, 300
			if seed%4 > 0 {
				forgetAbove(d, int64(seed%4-1)*60)
			}
			got := d.takeRecords()
			if !reflect.DeepEqual(got, durable) && !reflect.DeepEqual(got, written) {
				t.Fatalf("seed %d: got %q, want %q or %q", seed, got, durable, written)
			}
			written = got
			for err := error(nil); !errors.Is(err, errCrash); err = d.sync() {
				must(0, err)
				durable = maps.Clone(written)
				for range 1 + random.IntN(4) {
					path := fmt.Sprint(random.IntN(1 + random.IntN(8)))
					if record := fmt.Append(nil, random.Int()); random.IntN(4) > 0 {
						d.add(entryAppend, path, record[:1], record[1:])
						written[path] = append(slices.Clip(written[path]), record)
					} else {
						d.add(entryClear, path, nil)
						delete(written, path)
					}
				}
			}
		}
	}
}

func TestCompactionBoundsTheLogAndItsWrites(t *testing.T) {
	log := must(memory.New(memory.Config{}).Open()).Log()
	d := must(openDisk(log))
	d.slackBytes = 10_000
	d.add(entryAppend, "idle", bytes.Repeat([]byte("x"), 20_000))
	const batches, recordBytes = 1000, 1000
	for range batches {
		d.add(entryClear, "busy", nil)
		d.add(entryAppend, "busy", make([]byte, recordBytes))
		must(0, d.sync())
		if frames := d.next.Number - log.Oldest(); frames > 55 {
			t.Fatalf("the log has %d frames, want at most 55: twice the live records and the slack", frames)
		}
	}
	if d.written > 2*batches*recordBytes {
		t.Errorf("wrote %d bytes, want at most twice the records", d.written)
	}
}

func TestQuietNodeKeepsTheLogOfFewStarts(t *testing.T) {
	store := memory.New(memory.Config{})
	for start := range 20 {
		store.Crash()
		d := must(openDisk(must(store.Open()).Log()))
		if got := len(d.takeRecords()["terms"]); got != start {
			t.Fatalf("start %d has %d records", start, got)
		}
		d.add(entryAppend, "terms", []byte("x"))
		must(0, d.sync())
		if starts := d.next.Number - d.log.Oldest(); starts > 4 {
			t.Fatalf("the log has the frames of %d starts, want at most 4", starts)
		}
	}
}

// openFrames opens a log with some payloads.
func openFrames(payloads ...string) (*disk, error) {
	store := memory.New(memory.Config{})
	d := must(openDisk(must(store.Open()).Log()))
	for f := d.next; len(payloads) > 0; payloads = payloads[1:] {
		f.Payload = []byte(payloads[0])
		must(0, d.log.Append(&f))
		f.Number, f.Previous = f.Number+1, f.Hash()
	}
	store.Crash()
	return openDisk(must(store.Open()).Log())
}

// TestStoredFormatStaysReadable has the frames of the first version. They never change.
func TestStoredFormatStaysReadable(t *testing.T) {
	d := must(openFrames("\x03\x01\x01a\x03old", "\x01\x02\x01a\x00\x01\x01a\x03n", "\x00e", "\x02w", "\x01\x02\x01a\x00"))
	if got := fmt.Sprintf("%s", d.takeRecords()); got != "map[a:[new]]" {
		t.Errorf("got %s, want map[a:[new]]", got)
	}
	for _, payload := range []string{"\x04", "\x03\x09\x01a\x00", "\x03\x01\x05a"} {
		if _, err := openFrames(payload); !errors.Is(err, host.ErrIncompatible) {
			t.Errorf("frame %q: got %v, want ErrIncompatible", payload, err)
		}
	}
}

// TestBatchIsCutIntoFullFrames compares the frames of a batch with their definition, for each size of a frame.
func TestBatchIsCutIntoFullFrames(t *testing.T) {
	const batch = "\x02\x01a\x00" + "\x01\x01a\x0a0123456789" + "\x01\x02bc\x00"
	for frameBytes := 2; frameBytes <= len(batch)+2; frameBytes++ {
		var want [][]byte
		for piece := range slices.Chunk([]byte(batch), frameBytes-1) {
			want = append(want, append([]byte{0}, piece...))
		}
		want[0][0] |= frameFirst
		want[len(want)-1][0] |= frameLast

		store := memory.New(memory.Config{})
		d := must(openDisk(must(store.Open()).Log()))
		d.frameBytes = frameBytes
		for range 2 {
			d.add(entryClear, "a", nil)
			d.add(entryAppend, "a", []byte("0123456789"))
			d.add(entryAppend, "bc", nil)
			must(0, d.sync())
		}

		store.Crash()
		log := must(openDisk(must(store.Open()).Log())).log
		var got [][]byte
		for f, err := range log.Frames(log.Oldest()) {
			got = append(got, bytes.Clone(must(f, err).Payload))
		}
		if want = slices.Concat(want, want); !reflect.DeepEqual(got, want) {
			t.Errorf("frames of %d bytes: got %q, want %q", frameBytes, got, want)
		}
	}
}
