//go:build unix

package lsm

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

const (
	nodeStores     = 16
	nodePartitions = 64
	nodeBatchRows  = 512
	nodeKeys       = 61 * nodeBatchRows // of a partition
	nodeRows       = nodePartitions * nodeKeys
	nodeRowBytes   = 240 // of key and value
	nodeReads      = 20_000
	nodeIdle       = 16 * time.Second // longer than the pause between two sweeps of the host
)

// node has the stores of all log groups of a cluster.
type node struct {
	*testing.B
	cluster *postgres.Cluster
	admin   *pgx.Conn
	ahead   atomic.Int64 // of the clock by which garbage ages
	written atomic.Int64 // bytes of slices and manifests
	reads   atomic.Int64

	shared *Shared
	hosts  [nodeStores]host.Host
	epochs [nodeStores]msg.Epoch
	stores [nodeStores]rows.Store
}

// BenchmarkNodeOnPostgreSQL asks what 16 stores in 80 MiB cost with 2 million rows in one database that syncs
// (docs/design/cluster-files.md#files-in-postgresql). CPU time and memory are those of this process, so run it alone,
// with -v -benchtime=1x.
func BenchmarkNodeOnPostgreSQL(b *testing.B) {
	db, err := database.New(b.Context())
	if err != nil {
		b.Skip(err)
	}
	defer db.Remove()
	n := &node{B: b}
	n.cluster, err = postgres.Open(b.Context(), postgres.Config{
		URL: db.URL() + "?connections=15", Partitions: nodePartitions, Groups: nodeStores, Reader: msg.FormatRows,
		Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return time.Now().Add(time.Duration(n.ahead.Load())) },
	})
	n.must(err)
	defer n.cluster.Close()
	n.admin, err = pgx.Connect(b.Context(), db.URL()+"?search_path=holdfast")
	n.must(err)
	defer n.admin.Close(b.Context())
	n.open()
	defer n.close()
	for b.Loop() {
		n.change("insert", func(_ *rand.Rand, i int) int { return i })
		n.change("update", func(r *rand.Rand, _ int) int { return r.IntN(nodeKeys) })
		n.timed("idle", int(nodeIdle/time.Second), func() { time.Sleep(nodeIdle) })
		var heap runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&heap)
		n.Logf("memory: at most %d MiB resident; live heap %d MiB", usage().Maxrss>>10, heap.HeapAlloc>>20)
		n.close()
		n.timed("open", nodeStores, n.open)
		n.read("first read", nodeStores)
		n.read("random read", nodeReads)
		b.ReportMetric(float64(usage().Maxrss>>10), "resident-MiB")
	}
}

func (n *node) must(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

func (n *node) number(sql string) (number float64) {
	n.must(n.admin.QueryRow(n.Context(), sql).Scan(&number))
	return number
}

func usage() (u syscall.Rusage) {
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for wrong arguments
	return u
}

// timed logs the times for each of a number of things that work does.
func (n *node) timed(name string, count int, work func()) {
	cpu := func() time.Duration { u := usage(); return time.Duration(u.Utime.Nano() + u.Stime.Nano()) }
	began, used := time.Now(), cpu()
	work()
	n.Logf("%s: %v, and %v of CPU, for each of %d", name, time.Since(began)/time.Duration(count), (cpu()-used)/time.Duration(count), count)
}

// open acquires all log groups, and opens their stores with an empty cache.
func (n *node) open() {
	n.shared = New(Config{Bytes: 80 << 20, Stores: nodeStores})
	for g := range n.stores {
		h, err := n.cluster.Host(n.Context(), uint16(g), n.epochs[g])
		n.must(err)
		n.hosts[g] = h
		n.epochs[g], _, err = h.Log().Acquire(n.Context())
		n.must(err)
		files := meteredFiles{host.FilesOf(h), n}
		m, err := files.Manifest()
		n.must(err)
		n.stores[g], err = n.shared.Open(files, m, n.epochs[g])
		n.must(err)
	}
}

func (n *node) close() {
	n.must(n.shared.Close())
	for _, h := range n.hosts {
		n.must(h.Close())
	}
}

// nodeKey spreads the rows over a partition, so that inserts are not in order.
func nodeKey(partition, i int) string {
	return fmt.Sprintf("%c%c\x02account/%09x", 0, partition, uint64(i)*0x9e3779b97f4a7c15>>28)
}

// change writes as many rows as there are, in all stores at once. The WAL includes the deletion of garbage.
func (n *node) change(name string, pick func(r *rand.Rand, i int) int) {
	const walSQL = `SELECT pg_current_wal_lsn() - '0/0'`
	written, wal := n.written.Load(), n.number(walSQL)
	n.timed(name, nodeRows, func() {
		var all sync.WaitGroup
		errs := make([]error, nodeStores)
		for g := range n.stores {
			all.Go(func() { errs[g] = n.fill(g, rand.New(rand.NewPCG(uint64(g), uint64(written))), pick) })
		}
		all.Wait()
		n.must(errors.Join(errs...))
	})
	for files := -1; int(n.number(`SELECT count(*) FROM store_file`)) != files; time.Sleep(time.Second) {
		for g := range n.stores {
			n.must(n.publish(g)) // frees the files of the last compactions
		}
		n.ahead.Add(int64(time.Minute))
		files = n.shared.Stats().Files
	}
	_, err := n.admin.Exec(n.Context(), `VACUUM store_slice`)
	n.must(err)
	n.Logf("%s: for each byte, %.1f were written, and %.1f of WAL; a row takes %.0f bytes in slices, %.0f in their pages, and %.0f with free space and index",
		name, float64(n.written.Load()-written)/(nodeRows*nodeRowBytes), (n.number(walSQL)-wal)/(nodeRows*nodeRowBytes),
		n.number(`SELECT sum(length(body)) FROM store_slice`)/nodeRows,
		n.number(`SELECT count(DISTINCT (ctid::text::point)[0]) * 8192 FROM store_slice`)/nodeRows,
		n.number(`SELECT pg_total_relation_size('store_slice')`)/nodeRows)
}

// fill writes batches of one partition, and publishes after each 1 to 2 MiB. Values do not shrink by compression.
func (n *node) fill(g int, r *rand.Rand, pick func(*rand.Rand, int) int) error {
	left := 1<<20 + r.IntN(1<<20)
	for first := 0; first < nodeKeys; first += nodeBatchRows {
		for _, p := range n.hosts[g].Identity().Owned() {
			changes := make([]rows.Change, nodeBatchRows)
			for i := range changes {
				key := nodeKey(int(p), pick(r, first+i))
				value := make([]byte, nodeRowBytes-len(key))
				for at := range value {
					value[at] = byte(r.Uint32())
				}
				changes[i] = rows.Change{Key: key, Value: value}
			}
			err := n.stores[g].Write(changes)
			if left -= nodeBatchRows * nodeRowBytes; left <= 0 && err == nil {
				left, err = 1<<20+r.IntN(1<<20), n.publish(g)
			}
			if err != nil {
				return err
			}
		}
	}
	return n.publish(g)
}

func (n *node) publish(g int) error {
	var checkpoints []host.Checkpoint
	for _, p := range n.hosts[g].Identity().Owned() {
		checkpoints = append(checkpoints, host.Checkpoint{Partition: p})
	}
	return n.stores[g].Publish(checkpoints)
}

// read gets random rows, one at a time.
func (n *node) read(name string, count int) {
	r, reads := rand.New(rand.NewPCG(uint64(count), 0)), n.reads.Load()
	n.timed(name, count, func() {
		for i := range count {
			if _, found, err := n.stores[i%nodeStores].Get(nodeKey(i%nodePartitions, r.IntN(nodeKeys))); err != nil || !found {
				n.Fatalf("got %v and %v, want a row", found, err)
			}
		}
	})
	n.Logf("%s: %.1f reads of the host for each", name, float64(n.reads.Load()-reads)/float64(count))
}

// meteredFiles counts what a store asks of its host.
type meteredFiles struct {
	host.Files
	node *node
}

func (f meteredFiles) Create(id host.FileID) (host.SnapshotWriter, error) {
	w, err := f.Files.Create(id)
	return meteredWriter{w, f.node}, err
}

func (f meteredFiles) Read(id host.FileID, first, count int) ([][]byte, error) {
	f.node.reads.Add(1)
	return f.Files.Read(id, first, count)
}

func (f meteredFiles) Publish(m host.Manifest) error {
	f.node.written.Add(int64(len(m.Bytes)))
	return f.Files.Publish(m)
}

type meteredWriter struct {
	host.SnapshotWriter
	node *node
}

func (w meteredWriter) Write(slice []byte) error {
	w.node.written.Add(int64(len(slice)))
	return w.SnapshotWriter.Write(slice)
}
