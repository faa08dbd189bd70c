//go:build integration && (linux || darwin)

package object

// These tests end nodes at chosen moments of their snapshots, and then look for each acknowledged command. The
// ledger is larger than a frame of package live, so its snapshots are written in pieces.

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
)

const (
	ledgerPages     = 28
	ledgerPageBytes = 256 << 10
	// largeFrameBytes is reached by a piece of a snapshot and by a compaction, and not by a command.
	largeFrameBytes = 1 << 20
)

// ledger has the latest pages. Page n, from 0, is full of the byte n.
type ledger struct {
	Count int
	Pages [ledgerPages][]byte
}

type ledgerNode = Node[ledger, []byte, int]

func ledgerPage(n int) []byte { return bytes.Repeat([]byte{byte(n)}, ledgerPageBytes) }

func addPage(l *ledger, page []byte) int {
	l.Pages[l.Count%ledgerPages] = page
	l.Count++
	return l.Count
}

// countPages returns -1 if a page is wrong.
func countPages(l *ledger, _ []byte) int {
	for n := max(l.Count-ledgerPages, 0); n < l.Count; n++ {
		if !bytes.Equal(l.Pages[n%ledgerPages], ledgerPage(n)) {
			return -1
		}
	}
	return l.Count
}

// trippingLog calls a function before one of its large frames.
type trippingLog struct {
	host.Log
	left *atomic.Int64 // large frames
	trip func()
}

func (l trippingLog) Append(f *host.Frame) error {
	if len(f.Payload) >= largeFrameBytes && l.left.Add(-1) == 0 {
		l.trip()
	}
	return l.Log.Append(f)
}

// startLedger starts a node on a file system, which is the machine's if it is nil. The log trips when left reaches zero.
func startLedger(t *testing.T, network live.Config, files embedded.FS, left *atomic.Int64, trip func()) (*ledgerNode, *embedded.Host) {
	t.Helper()
	h, err := embedded.Open(embedded.Config{
		Dir: filepath.Join(network.Dir, "frames"), FS: files, Identity: host.Identity{Partitions: 1},
		FrameBytesMax: 4 << 20, SegmentBytes: 5 << 20, Logger: network.Logger,
	})
	noError(t, err)
	network.Log = trippingLog{h.Log(), left, trip}
	n, err := Start(network, Config{CommandBytesMax: 2 * ledgerPageBytes}, addPage, countPages)
	noError(t, err)
	return n, h
}

// wantPages returns the number of pages. Only the last command may have run without an acknowledgement.
func wantPages(t *testing.T, n *ledgerNode, acknowledged int) int {
	t.Helper()
	count, err := n.Read(t.Context(), nil)
	if err != nil || count < acknowledged || count > acknowledged+1 {
		t.Fatalf("got %d pages and %v, want %d or one more", count, err, acknowledged)
	}
	return count
}

// fillLedger adds pages until a command fails.
func fillLedger(ctx context.Context, n *ledgerNode, count int, acknowledge func(count int)) {
	for err := error(nil); err == nil; {
		acknowledge(count)
		count, err = n.Do(ctx, ledgerPage(count))
	}
}

// simulatedFS is a simulated disk for package embedded.
type simulatedFS struct{ *simdisk.Disk }

func (s simulatedFS) OpenFile(name string, flag int) (embedded.File, error) {
	return s.Disk.OpenFile(name, flag)
}

func (s simulatedFS) Map(name string, bytes int) (embedded.Mapping, error) {
	return s.Disk.Map(name, bytes)
}

func (s simulatedFS) Lock(name string) (io.Closer, error) { return s.Disk.Lock(name) }
func (s simulatedFS) Holder(string) (string, error)       { return "", nil }

// All disks of a group stop together, a few operations after a large frame. Most then lose some unsynced pages,
// and the others keep them for a later cut, as after a kill.
func TestAcknowledgedCommandsSurvivePowerCutsDuringSnapshots(t *testing.T) {
	for size, lives := range map[int]int{1: fulltest.Count(5, 40), 3: fulltest.Count(2, 12)} {
		random, group := rand.New(rand.NewPCG(uint64(size), 0)), networks(t, size)
		var disks []*simdisk.Disk
		for range group {
			disks = append(disks, simdisk.NewDisk(random.Uint64()))
		}

		acknowledged := 0
		for life := range lives + 1 {
			operations := random.Int64N(8)
			var left atomic.Int64
			var nodes []*ledgerNode
			var hosts []*embedded.Host
			for i, network := range group {
				n, h := startLedger(t, network, simulatedFS{disks[i]}, &left, func() {
					for _, disk := range disks {
						disk.StopAfter(operations)
					}
				})
				nodes, hosts = append(nodes, n), append(hosts, h)
			}
			for _, n := range nodes {
				acknowledged = wantPages(t, n, acknowledged)
			}

			if life < lives {
				left.Store(1 + random.Int64N(int64(9*size)))
				fillLedger(untilOneStops(t, nodes), nodes[0], acknowledged, func(count int) { acknowledged = count })
			}
			for i, n := range nodes {
				disks[i].StopAfter(0)
				_, _ = n.Close(), hosts[i].Close() // the disk has stopped
				if random.IntN(4) == 0 {
					disks[i].Crash()
				} else {
					disks[i].PowerCut(nil)
				}
			}
		}
	}
}

func untilOneStops(t *testing.T, nodes []*ledgerNode) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	for _, n := range nodes {
		context.AfterFunc(n.running, cancel)
	}
	return ctx
}

// doomedVariable makes the test a child. It has the large frame before which that kills itself, and its directory.
const doomedVariable = "HOLDFAST_TEST_DOOMED_LEDGER"

func TestAcknowledgedCommandsSurviveKillsDuringSnapshots(t *testing.T) {
	network := live.Config{Self: 1, Peers: map[replica.ID]string{1: livetest.FreeAddress(t)}, Logger: slog.New(slog.DiscardHandler)}
	if frames, dir, isChild := strings.Cut(os.Getenv(doomedVariable), " "); isChild {
		network.Dir = dir
		fillUntilKilled(t, network, frames)
		return
	}

	network.Dir = t.TempDir()
	for life := range fulltest.Count(3, 18) {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), fmt.Sprint(doomedVariable, "=", 1+(3+4*life)%9, " ", network.Dir))
		output, err := child.Output()
		if child.ProcessState == nil || child.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Fatalf("got %v, want a kill; output:\n%s", err, output)
		}
		acknowledged := 0
		for lines := bufio.NewScanner(bytes.NewReader(output)); lines.Scan(); {
			acknowledged, err = strconv.Atoi(lines.Text())
			noError(t, err)
		}

		n, h := startLedger(t, network, nil, new(atomic.Int64), nil)
		wantPages(t, n, acknowledged)
		noError(t, n.Close())
		noError(t, h.Close())
	}
}

// fillUntilKilled prints the number of pages after each acknowledgement.
func fillUntilKilled(t *testing.T, network live.Config, largeFrames string) {
	var left atomic.Int64
	n, _ := startLedger(t, network, nil, &left, func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL) })
	count, err := n.Read(t.Context(), nil)
	noError(t, err)

	frames, err := strconv.ParseInt(largeFrames, 10, 64)
	noError(t, err)
	left.Store(frames)
	fillLedger(t.Context(), n, count, func(count int) { fmt.Println(count) })
	t.Fatal("the node has stopped before its kill")
}
