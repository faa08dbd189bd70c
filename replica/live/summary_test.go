package live

// In these tests, the summary of a store is all its records in one, so the joined records never change.

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func joinedRecords(d *disk) map[string]string {
	all := map[string]string{}
	for path, records := range d.takeRecords() {
		all[path] = string(bytes.Join(records, nil))
	}
	return all
}

// changeAtRandom adds one write to the batch, and to the expected contents.
func changeAtRandom(d *disk, random *rand.Rand, written map[string]string) {
	path := fmt.Sprint(random.IntN(1 + random.IntN(4)))
	switch text, choice := []byte(written[path]), random.IntN(30); {
	case choice == 0:
		d.add(entryClear, path)
		delete(written, path)
	case choice < 5 && len(text) > 0:
		cut := random.IntN(len(text) + 1)
		d.summarize(path, parts{text[:cut], text[cut:]})
	default:
		record := fmt.Append(nil, random.Int())
		d.add(entryAppend, path, record)
		written[path] += string(record)
	}
}

// Crashes, trims, compactions, purges and other writes fall between the pieces of summaries.
func TestCrashKeepsASummaryOrTheRecordsBeforeIt(t *testing.T) {
	interrupted := 0
	for seed := range fulltest.Count(40, 400) {
		random, store := rand.New(rand.NewPCG(uint64(seed), 0)), memory.New(memory.Config{})
		durable, written := map[string]string{}, map[string]string{}
		for range 30 {
			store.Crash()
			d := must(openDisk(crashingLog{must(store.Open()).Log(), random}))
			d.frameBytes, d.pieceBytes, d.slackBytes = 100, 10, 300
			forgetAbove(d, int64(seed%3)*100)
			got := joinedRecords(d)
			if !maps.Equal(got, durable) && !maps.Equal(got, written) {
				t.Fatalf("seed %d: got %q, want %q or %q", seed, got, durable, written)
			}

			written = got
			for err := error(nil); !errors.Is(err, errCrash); {
				must(0, err)
				durable = maps.Clone(written)
				for range random.IntN(3) {
					changeAtRandom(d, random, written)
				}
				if random.IntN(50) == 0 {
					err = d.rewrite()
				} else {
					err = d.sync()
				}
				wantCounted(t, d)
			}
			interrupted += len(d.summaries)
		}
	}
	if interrupted == 0 {
		t.Error("no crash has interrupted a summary")
	}
}

// wantCounted checks the sum that decides when the log is compacted.
func wantCounted(t *testing.T, d *disk) {
	t.Helper()
	var live int64
	for _, s := range d.stores {
		if live += s.bytes; s.summary != nil {
			live += s.summary.done
		}
	}
	if d.live != live {
		t.Fatalf("got %d live bytes, want the %d of the stores", d.live, live)
	}
}

func TestSummaryAddsLittleToEachBatchAndThenFreesTheLog(t *testing.T) {
	const summaryBytes = 10_000
	store := memory.New(memory.Config{})
	d := must(openDisk(must(store.Open()).Log()))
	d.frameBytes, d.pieceBytes, d.slackBytes = 2000, 500, 1000
	d.add(entryAppend, "log", make([]byte, 2*summaryBytes))
	must(0, d.sync())
	begun := d.next.Number

	d.summarize("log", parts{bytes.Repeat([]byte("s"), summaryBytes)})
	batches := 0
	for ; d.hasSummaries(); batches++ {
		before := d.written
		d.add(entryAppend, "log", []byte("e"))
		must(0, d.sync())
		if wrote := d.written - before; wrote > 600 {
			t.Fatalf("batch %d has %d bytes, want about a piece", batches, wrote)
		}
	}

	if batches != summaryBytes/500 || d.log.Oldest() != begun {
		t.Errorf("got %d batches and the oldest frame %d, want %d and %d", batches, d.log.Oldest(), summaryBytes/500, begun)
	}
	store.Crash()
	want := strings.Repeat("s", summaryBytes) + strings.Repeat("e", batches)
	if got := joinedRecords(must(openDisk(must(store.Open()).Log())))["log"]; got != want {
		t.Errorf("got %d bytes, want the summary and the %d later records", len(got), batches)
	}
}

// These frames never change.
func TestStoredSummariesStayReadable(t *testing.T) {
	const (
		old, later    = "\x03\x01\x01a\x03old", "\x03\x01\x01a\x05later"
		begin         = "\x03\x03\x01a\x01\x03"
		first, second = "\x03\x04\x01a\x02ne", "\x03\x04\x01a\x01w"
	)
	for want, frames := range map[string][]string{
		"map[a:[old later]]":       {old, begin, first, later},
		"map[a:[new later]]":       {old, begin, first, later, second},
		"map[a:[new]]":             {old, begin, first, later, begin, first, second},
		"map[a:[new later later]]": {second, later, begin, later, first, second, later},
	} {
		if got := fmt.Sprintf("%s", must(openFrames(frames...)).takeRecords()); got != want {
			t.Errorf("%q: got %s, want %s", frames, got, want)
		}
	}
}
