package lsm

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
)

const (
	benchBatchRows = 512
	benchPublish   = 4 << 20 // bytes of batches between publications
)

// benchSize is the size of a store.
type benchSize struct {
	name                    string
	bytes, partitions, rows int // the rows of each partition
}

func benchKey(partition, n int) string {
	return fmt.Sprintf("%c%c\x02account/%09x", 0, partition, uint64(n)*0x9e3779b97f4a7c15>>28)
}

// benchValue returns 240 bytes of JSON, with a random digit for each #.
func (r *rig) benchValue() []byte {
	b := []byte(`{"id":"################################","owner":"customer-########","balance":#########,"currency":"EUR",` +
		`"state":"open","updated":"2027-01-##T##:##:##Z","token":"########################################","tags":["retail","t######"]}`)
	var bits uint64
	for i, c := range b {
		if c == '#' {
			if bits < 16 {
				bits = r.random.Uint64()
			}
			b[i], bits = "0123456789abcdef"[bits%16], bits/16
		}
	}
	return b
}

// load writes as many rows as the store has, in batches of one partition, and returns their bytes.
func (r *rig) load(size benchSize, pick func(i int) int) (bytes int) {
	published := 0
	for first := 0; first < size.rows; first += benchBatchRows {
		for p := range size.partitions {
			changes := make([]rows.Change, benchBatchRows)
			for i := range changes {
				changes[i] = rows.Change{Key: benchKey(p, pick(first+i)), Value: r.benchValue()}
				bytes += len(changes[i].Key) + len(changes[i].Value)
			}
			r.must(r.Write(changes))
			if bytes-published >= benchPublish {
				r.must(r.publish())
				published = bytes
			}
			// Compactions that keep up write the most, because each finds little new data.
			for s := r.Store.(*store); s.scheduler.running.Load() > 0; {
				time.Sleep(time.Millisecond)
			}
		}
	}
	r.must(r.publish())
	return bytes
}

// BenchmarkStore asks what a row costs in 80 MiB of memory: with 2 million rows in one store, and with
// 20 million in 16 stores, of which one is run.
func BenchmarkStore(b *testing.B) {
	for _, size := range []benchSize{{"one", 80 << 20, 64, 31_250}, {"sixteenth", 5 << 20, 4, 312_500}} {
		b.Run(size.name, func(b *testing.B) {
			r := newRig(b, Config{Bytes: size.bytes, Stores: 1})
			b.Run("insert", func(b *testing.B) { r.benchWrite(b, size, func(i int) int { return i }) })
			b.Run("update", func(b *testing.B) { r.benchWrite(b, size, func(int) int { return r.random.IntN(size.rows) }) })
			r.epoch = 0 // no compaction runs beside the reads
			r.must(r.open())
			b.Run("get", func(b *testing.B) { r.benchGet(b, size, 0) })
			b.Run("get absent", func(b *testing.B) { r.benchGet(b, size, 2*size.rows) })
			b.Run("open", func(b *testing.B) {
				for b.Loop() {
					r.must(r.open())
				}
			})
		})
	}
}

func (r *rig) benchWrite(b *testing.B, size benchSize, pick func(int) int) {
	before, bytes, count := r.shared.Stats(), 0, float64(size.partitions*size.rows)
	for b.Loop() {
		bytes += r.load(size, pick)
	}
	s := r.shared.Stats()
	b.ReportMetric(float64(s.FlushedBytes+s.CompactedBytes-before.FlushedBytes-before.CompactedBytes)/float64(bytes), "written/byte")
	b.ReportMetric(float64(s.FileBytes)/count, "disk-B/row")
	b.ReportMetric(float64(len(r.manifest().Bytes)), "manifest-B")
	b.ReportMetric(float64(s.Files), "files")
}

func (r *rig) benchGet(b *testing.B, size benchSize, offset int) {
	b.ReportAllocs()
	get := func() {
		_, found, err := r.Get(benchKey(r.random.IntN(size.partitions), offset+r.random.IntN(size.rows)))
		if err != nil || found != (offset == 0) {
			b.Fatalf("got %v, %v", found, err)
		}
	}
	for range 10_000 { // filters and indexes enter the cache
		get()
	}
	r.files.takeSteps()
	for b.Loop() {
		get()
	}
	b.ReportMetric(float64(r.files.takeSteps()["read"])/float64(b.N), "reads/op")
}
