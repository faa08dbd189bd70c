//go:build integration

package server

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
	"github.com/holdfast-io/holdfast/internal/store/recovery"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Goal: a conversion to rows changes no state, and one that fails leaves the old data. Method: compare the dumps of
// all partitions, for golden data, and on a simulated disk that ends the process or is full.

// withRecovery calls work with the configuration of a recovery by a program, and closes the host.
func withRecovery(t *testing.T, h *embedded.Host, c Config, work func(recovery.Config, msg.FrameNumber) error) error {
	t.Helper()
	keys, err := keyring.Read(c.EncryptionKeys)
	if err != nil {
		t.Fatal(err)
	}
	stores := lsm.New(lsm.Config{Stores: 1, Keys: keys})
	r := recovery.Config{Host: h, Description: withKeys{c.App.Program(), keys}.Describe(), Rows: recovery.Rows{Open: stores.Open}}
	var last host.Frame
	if r.Rows.Epoch, last, err = h.Log().Acquire(t.Context()); err == nil {
		err = work(r, last.Number)
	}
	return errors.Join(err, stores.Close(), h.Close())
}

func convertHost(t *testing.T, h *embedded.Host, c Config) error {
	return withRecovery(t, h, c, func(r recovery.Config, last msg.FrameNumber) error {
		return recovery.Convert(t.Context(), recovery.Conversion{Config: r, Last: last})
	})
}

// dumpHost returns the state of all partitions, and whether it is in rows.
func dumpHost(t *testing.T, config embedded.Config, c Config) (dump string, hasRows bool) {
	t.Helper()
	err := withRecovery(t, openHost(t, config), c, func(config recovery.Config, last msg.FrameNumber) error {
		r, err := recovery.Begin(config)
		if err != nil {
			return err
		}
		from, err := r.From(last)
		for _, p := range config.Host.Identity().Owned() {
			err = errors.Join(err, r.Load(p))
		}
		err = errors.Join(err, r.Read(from, func(_ msg.Position, record []byte) error { return r.Fold(record) }, func(*host.Frame) error { return nil }))
		all, ended := r.Done()
		for _, p := range all {
			dump += p.Engine.Dump()
		}
		hasRows = r.Store() != nil
		return errors.Join(err, ended)
	})
	if err != nil {
		t.Fatal(err)
	}
	return dump, hasRows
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

// convertAll lets servers convert their data with the least memory, and stops them.
func convertAll(t *testing.T, configs []Config) {
	t.Helper()
	if c := configs[0]; c.Cluster == "" {
		compareConverted(t, c)
	}
	for n := range configs {
		configs[n].Memory = memoryMin
	}
	servers := startAll(t, configs)
	depot{servers[0], "", soon / 2}.await("dead-letters", `"log"`) // of all log groups
	endAll(t, servers...)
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
	golden := readGolden(t, "testdata/releases/0.1.0.txt")
	c := Config{App: cellarApp(), DataDir: unpack(t, golden), Memory: memoryMin}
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

// heapApp stores bytes that cannot be compressed.
func heapApp() *holdfast.App {
	return holdfast.NewApp("heaps", pour.Handle(func(ctx *holdfast.UpdateContext[[]byte], bytes int) (int, error) {
		ctx.State = make([]byte, bytes)
		return rand.NewChaCha8([32]byte(fmt.Appendf(nil, "%32d", bytes))).Read(ctx.State)
	}), weigh.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[[]byte]) (int, error) { return len(ctx.State), nil })))
}

func onSimulated(disk *simdisk.Disk) embedded.Config {
	return embedded.Config{Dir: "/data", Identity: host.Identity{Partitions: 2}, FS: world.Filesystem(disk), LockWait: -1,
		FrameBytesMax: 64 << 10, SegmentBytes: 128 << 10, Background: func(work func()) { work() }}
}

// oldHeaps returns a disk with entities in checkpoints, and one more in the log after them.
func oldHeaps(t *testing.T, count, bytes int) (disk *simdisk.Disk) {
	first := simdisk.NewDisk(1)
	for _, span := range [][2]int{{0, count}, {count, count + 1}} {
		s := startServer(t, Config{App: heapApp(), Host: struct{ host.Host }{openHost(t, onSimulated(first))}}).waitReady()
		for n := span[0]; n < span[1]; n++ {
			if _, err := pour.Call(s.Client().With(t.Context()), fmt.Sprint(n), bytes+n); err != nil {
				t.Fatal(err)
			}
		}
		disk = first.Clone()
		endAll(t, s)
	}
	disk.Crash()
	return disk
}

func TestConversionSurvivesAnEndAtEachOperationOfTheDisk(t *testing.T) {
	t.Parallel()
	old, c := oldHeaps(t, 20, 1000), Config{App: heapApp()}
	want, _ := dumpHost(t, onSimulated(old.Clone()), c)
	for name, end := range map[string]func(*simdisk.Disk){"kill": (*simdisk.Disk).Crash, "power cut": func(d *simdisk.Disk) { d.PowerCut(nil) }} {
		for n, done := 0, false; !done; n += fulltest.Count(3, 1) {
			disk := old.Clone()
			h := openHost(t, onSimulated(disk))
			disk.StopAfter(int64(n))
			done = convertHost(t, h, c) == nil
			end(disk)
			got, hasRows := dumpHost(t, onSimulated(disk), c)
			if got != want || done && !hasRows {
				t.Fatalf("%s after %d operations: got rows %v and\n%s\nwant\n%s", name, n, hasRows, got, want)
			}
			if hasRows {
				continue
			}
			err := convertHost(t, openHost(t, onSimulated(disk)), c)
			if got, _ = dumpHost(t, onSimulated(disk), c); got != want || err != nil {
				t.Fatalf("%s after %d operations, and a repeat: got %v and\n%s\nwant\n%s", name, n, err, got, want)
			}
		}
	}
}

// TestFullDiskLeavesTheOldFormatAndAServer has more data than the store buffers, so that its writes wait.
func TestFullDiskLeavesTheOldFormatAndAServer(t *testing.T) {
	fulltest.Slow(t, "waits until the store gives up")
	t.Parallel()
	const count, bytes = 100, 30_000
	old := oldHeaps(t, count, bytes)
	for _, free := range []int64{1 << 20, 3 << 20} {
		disk, log := old.Clone(), new(livetest.Buffer)
		disk.SetCapacity(disk.Used() + free)
		h := openHost(t, onSimulated(disk))
		s := startServer(t, Config{App: heapApp(), Host: roomy{h}, Memory: memoryMin, Logger: slog.New(slog.NewTextHandler(log, nil))}).waitReady()
		for _, n := range []int{0, count} {
			s.expect("POST", fmt.Sprintf("/v1/entities/heap/%d/weigh", n), "", 200, fmt.Sprint(bytes+n))
		}
		if got := host.ReaderOf(h); got >= msg.ReaderRows || !strings.Contains(log.String(), "no space left") {
			t.Errorf("%d free bytes: got reader %d, want the old one and the reason: %s", free, got, log)
		}
		_ = s.end() // its last checkpoints may not fit
		for _, f := range disk.Files() {
			if strings.Contains(f.Name, "rows-") {
				t.Errorf("%d free bytes: %s is left", free, f.Name)
			}
		}
	}
}

// roomy is a host that does not see a full disk coming.
type roomy struct{ *embedded.Host }

type roomyLog struct{ host.Log }

func (h roomy) Log() host.Log { return roomyLog{h.Host.Log()} }

func (roomyLog) Room() error { return nil }
