package hosttest

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
)

// Harness opens hosts for the suite.
type Harness struct {
	// Open opens a host. It must not wait if another host has the data open, and the host
	// must run background work before its methods return. The suite opens the same data
	// again after Close and after a crash.
	Open func(d *Data) (host.Host, error)
	// Crash simulates a crash of the process for a host that keeps its data in Data.Kept.
	// The suite crashes the simulated disk itself. Crash may be nil.
	Crash func(d *Data)
	// Unchecked reports whether the host does not detect damage in a file, given its base
	// name. It may be nil.
	Unchecked func(name string) bool

	// Seeds is the number of random histories, each of about 100 steps; default 150.
	// FirstSeed is the seed of the first. A failure names its seed.
	Seeds     int
	FirstSeed uint64

	// DamageStride is the distance between the bytes that the suite damages, each in a run
	// of its own; default 1.
	DamageStride int64
}

// Data is a data directory and the machine on which it is. It outlives the host.
type Data struct {
	Disk     *simdisk.Disk // for a host with a disk
	Dir      string        // data directory on Disk
	Kept     any           // for a host without a disk
	Identity host.Identity

	FrameBytesMax int   // limit that the host must use
	SegmentBytes  int64 // approximate size of log files

	clock  time.Time
	random io.Reader
}

// Now returns the time. The host must not use another clock.
func (d *Data) Now() time.Time { return d.clock }

// Random returns the source of random bytes. The host must not use another one.
func (d *Data) Random() io.Reader { return d.random }

// newData returns an empty machine. The seed determines its disk and random bytes.
func newData(seed uint64) *Data {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	return &Data{
		Disk: simdisk.NewDisk(seed), Dir: "/data", Identity: host.Identity{Partitions: 8},
		FrameBytesMax: 8 << 10, SegmentBytes: 32 << 10,
		clock: time.Unix(1_700_000_000, 0), random: rand.NewChaCha8(key),
	}
}

// clone returns a copy of the machine after a crash. It is for hosts with a disk.
func (d *Data) clone() *Data {
	c := newData(1)
	c.Disk, c.Dir, c.Identity = d.Disk.Clone(), d.Dir, d.Identity
	c.FrameBytesMax, c.SegmentBytes, c.clock = d.FrameBytesMax, d.SegmentBytes, d.clock
	return c
}

// Case is one claim about a host.
type Case struct {
	Name string
	Disk bool // needs a host with a disk
	Run  func(tb testing.TB, h Harness)
}

// Cases returns all cases of the suite.
func Cases() []Case {
	var cases []Case
	for _, group := range [][]Case{logCases, snapshotCases, lifeCases, tornCases, faultCases, damageCases, historyCases, formatCases, fileCases} {
		cases = append(cases, group...)
	}
	return cases
}

// Run runs every case as a subtest.
func Run(t *testing.T, h Harness) {
	data := newData(1)
	opened, err := h.Open(data)
	if err != nil {
		t.Fatalf("open an empty host: %v", err)
	}
	capabilities := opened.Capabilities()
	if err := opened.Close(); err != nil {
		t.Fatalf("close an empty host: %v", err)
	}
	for _, c := range Cases() {
		t.Run(c.Name, func(t *testing.T) {
			if c.Disk && !capabilities.Disk {
				t.Skipf("not applicable: host %s has no disk", capabilities.Name)
			}
			c.Run(t, h)
		})
	}
}

// Fails runs a case without a testing.T and reports whether it fails, with its messages.
// Tests use it to check that the suite finds planted bugs.
func Fails(c Case, h Harness) (message string, failed bool) {
	r := &recorder{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if p := recover(); p != nil {
				r.failed = true
				fmt.Fprintf(&r.text, "panic: %v\n", p)
			}
		}()
		c.Run(r, h)
	}()
	<-done
	return r.text.String(), r.failed
}

// recorder is a testing.TB that records failures. Methods that no case uses panic.
type recorder struct {
	testing.TB
	text   bytes.Buffer
	failed bool
}

func (r *recorder) Helper() {}

func (r *recorder) Context() context.Context { return context.Background() }

func (r *recorder) Logf(string, ...any) {}

func (r *recorder) Failed() bool { return r.failed }

func (r *recorder) Errorf(format string, args ...any) {
	r.failed = true
	fmt.Fprintf(&r.text, format+"\n", args...)
}

func (r *recorder) Error(args ...any) { r.Errorf("%s", fmt.Sprint(args...)) }

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

func (r *recorder) Fatal(args ...any) { r.Fatalf("%s", fmt.Sprint(args...)) }

func (r *recorder) FailNow() {
	r.failed = true
	runtime.Goexit()
}
