//go:build integration

package server

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Goal: a conversion to rows changes no state, and one that fails leaves the old data. Method: compare the dumps of
// all partitions of stored data, also on a simulated disk that ends the process or is full.

// withRecovery calls work with the configuration of a recovery by a program, and closes the host.
func withRecovery(t *testing.T, h *embedded.Host, c Config, work func(recovery.Conversion) error) error {
	t.Helper()
	keys, err := keyring.Read(c.EncryptionKeys)
	if err != nil {
		t.Fatal(err)
	}
	stores := lsm.New(lsm.Config{Stores: 1, Keys: keys})
	r := recovery.Config{Host: h, Description: withKeys{c.App.Program(), keys}.Describe(), Rows: recovery.Rows{Open: stores.Open}}
	var last host.Frame
	if r.Rows.Epoch, last, err = h.Log().Acquire(t.Context()); err == nil {
		err = work(recovery.Conversion{Config: r, Last: last.Number, Fault: stores.Fault})
	}
	return errors.Join(err, stores.Close(), h.Close())
}

// convertHost takes a host through format conversion.
func convertHost(t *testing.T, h *embedded.Host, c Config) error {
	return withRecovery(t, h, c, func(conversion recovery.Conversion) error {
		return recovery.Enter(t.Context(), conversion, func() error { return nil })
	})
}

// dumpHost returns the state of all partitions, and whether it is in rows.
func dumpHost(t *testing.T, config embedded.Config, c Config) (dump string, hasRows bool) {
	t.Helper()
	hasRows = visitPartitions(t, config, c, func(p *engine.Partition) { dump += p.Dump() })
	return dump, hasRows
}

// visitPartitions recovers the partitions of a stopped server, and reports whether their state is in rows.
func visitPartitions(t *testing.T, config embedded.Config, c Config, visit func(*engine.Partition)) (hasRows bool) {
	t.Helper()
	err := withRecovery(t, openHost(t, config), c, func(data recovery.Conversion) error {
		r, err := recovery.Begin(data.Config)
		if err != nil {
			return err
		}
		from, err := r.From(data.Last)
		for _, p := range data.Host.Identity().Owned() {
			err = errors.Join(err, r.Load(p))
		}
		err = errors.Join(err, r.Read(from, func(_ msg.Position, record []byte) error { return r.Fold(record) }, func(*host.Frame) error { return nil }))
		all, ended := r.Done()
		for _, p := range all {
			visit(p.Engine)
		}
		hasRows = r.Store() != nil
		return errors.Join(err, ended)
	})
	if err != nil {
		t.Fatal(err)
	}
	return hasRows
}

func openHost(t *testing.T, c embedded.Config) *embedded.Host {
	t.Helper()
	h, err := embedded.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// compareConverted converts a copy of the directory of a server, unless it has rows.
func compareConverted(t *testing.T, c Config) {
	t.Helper()
	config := embedded.Config{Dir: t.TempDir()}
	err := os.CopyFS(config.Dir, os.DirFS(c.logDirectory()))
	if err == nil {
		config.Identity, _, err = embedded.IdentityOf(config.Dir)
	}
	if err != nil {
		t.Fatal(err)
	}
	want, hasRows := dumpHost(t, config, c)
	if hasRows {
		return
	}
	if err := convertHost(t, openHost(t, config), c); err != nil {
		t.Fatal(err)
	}
	if got, hasRows := dumpHost(t, config, c); got != want || !hasRows {
		t.Fatalf("after a conversion: got rows %v and\n%s\nwant\n%s", hasRows, got, want)
	}
}

// wantRows fails unless a stopped server has published rows in each log group.
func wantRows(t *testing.T, configs []Config) {
	t.Helper()
	if configs[0].Cluster != "" {
		conn, err := pgx.Connect(t.Context(), configs[0].Cluster)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		var left int
		err = conn.QueryRow(t.Context(), "SELECT count(*) FROM holdfast.log_group WHERE id NOT IN (SELECT grp FROM holdfast.store_manifest)").Scan(&left)
		if left > 0 || err != nil {
			t.Errorf("got %d log groups without rows and %v, want none", left, err)
		}
		return
	}
	for _, c := range configs {
		if m, _ := os.ReadDir(c.logDirectory() + "/checkpoints"); strings.Contains(fmt.Sprint(m), "rows-") {
			return
		}
	}
	t.Error("got no files with rows")
}

func TestPartlyEncryptedDataOfAReleaseIsConverted(t *testing.T) {
	t.Parallel()
	c := Config{App: cellarApp(), DataDir: unpack(t, goldentest.Read(t, "0.1.0.txt")), Memory: memoryMin}
	endAll(t, startServer(t, c).waitReady())
	wantRows(t, []Config{c})
	s := startServer(t, c).waitReady()
	continueCellar(t, s, "checkpoint")
	continueCellar(t, s, "log")
	endAll(t, s)
}

var (
	heaps = holdfast.NewEntity[[]byte]("heap")
	pour  = holdfast.NewUpdate[int, int](heaps, "pour")
	weigh = holdfast.NewRead[holdfast.Void, int](heaps, "weigh")
)

// heapOf returns bytes that cannot be compressed. All heaps begin alike, which keeps their packed files small.
func heapOf(bytes int) []byte {
	heap := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(heap) // it cannot fail
	return heap
}

// heapApp has stored the data of storedHeaps. Never change what it stores.
func heapApp() *holdfast.App {
	return holdfast.NewApp("heaps",
		pour.Handle(func(ctx *holdfast.UpdateContext[[]byte], bytes int) (int, error) {
			ctx.State = heapOf(bytes)
			return bytes, nil
		}),
		weigh.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[[]byte]) (int, error) {
			if !slices.Equal(ctx.State, heapOf(len(ctx.State))) {
				return 0, errLost.Withf("the bytes of heap %s", ctx.Key())
			}
			return len(ctx.State), nil
		})))
}

func onSimulated(disk *simdisk.Disk) embedded.Config {
	return embedded.Config{Dir: "/data", Identity: host.Identity{Partitions: 2}, FS: world.Filesystem(disk), LockWait: -1,
		FrameBytesMax: 64 << 10, SegmentBytes: 128 << 10, Background: func(work func()) { work() }}
}

// storedHeaps is a directory of format 1. Its checkpoints have the heaps below count, and the log after them has one
// more. Heap n has bytes+n bytes.
type storedHeaps struct {
	file         string
	count, bytes int
}

var (
	lightHeaps = storedHeaps{"0.9.0/small/heaps-light-format1.txt", 20, 1000}
	heavyHeaps = storedHeaps{"0.9.0/small/heaps-heavy-format1.txt", 150, 20_000} // more than the store buffers, so its writes wait
)

// disk returns a simulated disk that has the directory durably.
func (h storedHeaps) disk(t *testing.T) *simdisk.Disk {
	t.Helper()
	disk := simdisk.NewDisk(1)
	for name, stored := range readTree(t, unpack(t, goldentest.Read(t, h.file))) {
		if stored.Mode.IsDir() {
			continue
		}
		name = path.Join(onSimulated(disk).Dir, name)
		if err := disk.MkdirAll(path.Dir(name)); err != nil {
			t.Fatal(err)
		}
		file, err := disk.OpenFile(name, os.O_CREATE|os.O_WRONLY)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.WriteAt(stored.Data, 0)
		if err := errors.Join(err, file.Datasync(), file.Close(), disk.SyncDir(path.Dir(name))); err != nil {
			t.Fatal(err)
		}
	}
	return disk
}

// wantServed starts a server on a disk, and checks each heap.
func (h storedHeaps) wantServed(t *testing.T, disk *simdisk.Disk) {
	t.Helper()
	s := startServer(t, Config{App: heapApp(), Host: openHost(t, onSimulated(disk)), Memory: memoryMin}).waitReady()
	for n := range h.count + 1 {
		s.expect("POST", fmt.Sprintf("/v1/entities/heap/%d/weigh", n), "", 200, fmt.Sprint(h.bytes+n))
	}
	wantFormat(t, []*runningServer{s}, msg.FormatNewest)
	endAll(t, s)
}

// wantWhole checks the heaps on a disk after an attempt at their conversion, and again after the next attempt.
func wantWhole(t *testing.T, disk *simdisk.Disk, want string, isConverted bool) {
	t.Helper()
	c := Config{App: heapApp()}
	if got, hasRows := dumpHost(t, onSimulated(disk), c); got != want || isConverted && !hasRows {
		t.Fatalf("got rows %v and\n%s\nwant\n%s", hasRows, got, want)
	}

	h := openHost(t, onSimulated(disk))
	if err := convertHost(t, h, c); err != nil || host.ReaderOf(h) != msg.FormatServedMin {
		t.Fatalf("the next attempt: got format %d and %v, want %d", host.ReaderOf(h), err, msg.FormatServedMin)
	}
	if got, hasRows := dumpHost(t, onSimulated(disk), c); got != want || !hasRows {
		t.Fatalf("after the next attempt: got rows %v and\n%s\nwant\n%s", hasRows, got, want)
	}
}

// measureConversion returns the state on a disk without rows, and the operations that its conversion needs.
func measureConversion(t *testing.T, old *simdisk.Disk) (dump string, operations int64) {
	t.Helper()
	disk, c := old.Clone(), Config{App: heapApp()}
	dump, hasRows := dumpHost(t, onSimulated(old.Clone()), c)
	h := openHost(t, onSimulated(disk))
	before := disk.Operations()
	if err := convertHost(t, h, c); err != nil || hasRows {
		t.Fatalf("got rows %v and %v, want data that can be converted", hasRows, err)
	}
	return dump, disk.Operations() - before
}

func TestConversionSurvivesAnEndAtEachOperationOfTheDisk(t *testing.T) {
	t.Parallel()
	old := lightHeaps.disk(t)
	lightHeaps.wantServed(t, old.Clone())
	want, operations := measureConversion(t, old)

	for name, end := range map[string]func(*simdisk.Disk){"kill": (*simdisk.Disk).Crash, "power cut": func(d *simdisk.Disk) { d.PowerCut(nil) }} {
		for n := operations; n >= 0; n -= int64(fulltest.Count(3, 1)) {
			t.Run(fmt.Sprintf("%s after %d", name, n), func(t *testing.T) {
				disk := old.Clone()
				h := openHost(t, onSimulated(disk))
				disk.StopAfter(n)
				err := convertHost(t, h, Config{App: heapApp()})
				end(disk)
				wantWhole(t, disk, want, err == nil)
			})
		}
	}
}

func TestConversionSurvivesAFullDiskAtEachOperation(t *testing.T) {
	t.Parallel()
	old := lightHeaps.disk(t)
	want, operations := measureConversion(t, old)

	for n := range operations {
		t.Run(fmt.Sprint("full after ", n), func(t *testing.T) {
			var lastWithRoom atomic.Int64
			lastWithRoom.Store(math.MaxInt64)
			disk := old.Clone()
			disk.Intercept(func(op simdisk.Op) (fault simdisk.Fault) {
				if op.Number > lastWithRoom.Load() && slices.Contains(needRoom, op.Kind) {
					fault.Err = syscall.ENOSPC
				}
				return fault
			})

			h := openHost(t, onSimulated(disk))
			lastWithRoom.Store(disk.Operations() + n)
			err := convertHost(t, h, Config{App: heapApp()})
			if n == 0 && !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("got %v without any room, want ENOSPC", err)
			}

			lastWithRoom.Store(math.MaxInt64)
			disk.Crash()
			wantWhole(t, disk, want, err == nil)
		})
	}
}

// needRoom are the operations that fail on a full disk.
var needRoom = []simdisk.OpKind{simdisk.OpCreate, simdisk.OpWrite, simdisk.OpAllocate, simdisk.OpMakeDir}

func TestFullDiskRefusesTheStartAndLeavesTheOldData(t *testing.T) {
	fulltest.Slow(t, "waits until the store gives up")
	t.Parallel()
	old := heavyHeaps.disk(t)
	for _, free := range []int64{1 << 20, 3 << 20} {
		disk := old.Clone()
		disk.SetCapacity(disk.Used() + free)
		h := openHost(t, onSimulated(disk))
		err := startServer(t, Config{App: heapApp(), Host: roomy{h}, Memory: memoryMin}).wait()
		if !errors.Is(err, recovery.ErrNotConverted) || !errors.Is(err, ErrNoSpace) || !strings.Contains(err.Error(), "second copy") {
			t.Fatalf("%d free bytes: got %v, want a refusal with its reason", free, err)
		}
		if got := host.ReaderOf(h); got != 1 {
			t.Errorf("%d free bytes: got format %d, want 1", free, got)
		}
		for _, f := range disk.Files() {
			if strings.Contains(f.Name, "rows-") {
				t.Errorf("%d free bytes: %s is left", free, f.Name)
			}
		}

		disk.Crash()
		disk.SetCapacity(1 << 30)
		heavyHeaps.wantServed(t, disk)
	}
}

// roomy is a host that does not see a full disk coming.
type roomy struct{ *embedded.Host }

type roomyLog struct{ host.Log }

func (h roomy) Log() host.Log { return roomyLog{h.Host.Log()} }

func (roomyLog) Room() error { return nil }
