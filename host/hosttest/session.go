package hosttest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// machine is the data of one test, with the state that the suite expects.
type machine struct {
	testing.TB
	harness Harness
	*Data

	host    host.Host
	epoch   msg.Epoch
	last    host.Frame      // last frame that was acknowledged or returned by Acquire
	kept    []host.Frame    // frames that must be in the log
	trimmed msg.FrameNumber // frames below this number may be missing
	pending *host.Frame     // frame that may follow the last one; nil: none
}

// start returns a machine with an open, empty host.
func start(tb testing.TB, h Harness, options ...func(*Data)) *machine {
	tb.Helper()
	m := &machine{TB: tb, harness: h, Data: newData(1)}
	for _, option := range options {
		option(m.Data)
	}
	m.open()
	return m
}

// sizes returns an option for start that sets the limits of the host.
func sizes(frameBytesMax int, segmentBytes int64) func(*Data) {
	return func(d *Data) { d.FrameBytesMax, d.SegmentBytes = frameBytesMax, segmentBytes }
}

// seeded returns an option for start that sets the seed.
func seeded(seed uint64) func(*Data) {
	return func(d *Data) {
		fresh := newData(seed)
		d.Disk, d.random = fresh.Disk, fresh.random
	}
}

// branch returns a copy of the machine after a crash. Its host is not open.
func (m *machine) branch() *machine {
	return &machine{TB: m.TB, harness: m.harness, Data: m.clone(), kept: slices.Clone(m.kept), trimmed: m.trimmed, pending: m.pending}
}

// open opens the host.
func (m *machine) open() {
	m.Helper()
	opened, err := m.harness.Open(m.Data)
	if err != nil {
		m.Fatalf("open: %v", err)
	}
	m.host = opened
}

// close closes the host.
func (m *machine) close() {
	m.Helper()
	if err := m.host.Close(); err != nil {
		m.Fatalf("close: %v", err)
	}
}

// crash simulates a crash of the process.
func (m *machine) crash() {
	m.Disk.Crash()
	m.dropHost()
}

// cut simulates a power cut, which also clears the page cache.
func (m *machine) cut(choose simdisk.Chooser) {
	m.Disk.PowerCut(choose)
	m.dropHost()
}

func (m *machine) dropHost() {
	if m.harness.Crash != nil {
		m.harness.Crash(m.Data)
	}
	m.host = nil
}

// acquire makes the test the writer and checks the new epoch.
func (m *machine) acquire() {
	m.Helper()
	epoch, last, err := m.host.Log().Acquire(m.Context())
	if err != nil {
		m.Fatalf("acquire: %v", err)
	}
	if epoch <= m.epoch {
		m.Fatalf("acquire: got epoch %d, want one above %d", epoch, m.epoch)
	}
	m.epoch, m.last = epoch, last
}

// next returns the frame after the last one.
func (m *machine) next(payload []byte) host.Frame {
	f := host.Frame{Epoch: m.epoch, Number: m.last.Number + 1, First: m.last.First + msg.Position(m.last.Count), Count: 1, Payload: payload}
	if m.last.Number > 0 {
		f.Previous = m.last.Hash()
	}
	return f
}

// try appends a frame and returns the error. After an error, the frame may or may not be
// in the log.
func (m *machine) try(payload []byte) error {
	f := m.next(payload)
	stored := f
	stored.Payload = bytes.Clone(payload)
	m.pending = &stored
	if err := m.host.Log().Append(&f); err != nil {
		return err
	}
	m.kept, m.last, m.pending = append(m.kept, stored), stored, nil
	return nil
}

// append appends frames with payloads of the given sizes.
func (m *machine) append(sizes ...int) {
	m.Helper()
	for _, size := range sizes {
		if err := m.try(noise(uint64(m.last.Number)+1, size)); err != nil {
			m.Fatalf("append frame %d: %v", m.last.Number+1, err)
		}
	}
}

// read returns all frames.
func (m *machine) read() ([]host.Frame, error) {
	var frames []host.Frame
	for f, err := range m.host.Log().Frames(m.host.Log().Oldest()) {
		if err != nil {
			return frames, err
		}
		f.Payload = bytes.Clone(f.Payload)
		frames = append(frames, f)
	}
	return frames, nil
}

// verify reads the log and compares it with the expected frames. From then on, all frames
// that it has read must stay.
func (m *machine) verify(format string, args ...any) {
	m.Helper()
	where := fmt.Sprintf(format, args...)
	frames, err := m.read()
	if err != nil {
		m.Fatalf("%s: read: %v", where, err)
	}
	m.dropTrimmed(where)
	want := slices.Clone(m.kept)
	if m.pending != nil {
		want = append(want, *m.pending)
	}
	// The host may have kept trimmed frames.
	if oldest := m.host.Log().Oldest(); len(want) > 0 && oldest < want[0].Number {
		skip := int(want[0].Number - oldest)
		if skip > len(frames) {
			m.Fatalf("%s: got %d frames from %d on, want frame %d too", where, len(frames), oldest, want[0].Number)
		}
		frames = frames[skip:]
	}
	if len(frames) < len(m.kept) {
		m.Fatalf("%s: got %d frames, want %d: %s", where, len(frames), len(m.kept), lastOf(frames))
	}
	if len(frames) > len(want) {
		m.Fatalf("%s: got %d frames, want at most %d: %s", where, len(frames), len(want), lastOf(frames))
	}
	for i, f := range frames {
		if !equal(f, want[i]) {
			m.Fatalf("%s: frame %d: got %s, want %s", where, want[i].Number, describe(f), describe(want[i]))
		}
	}
	m.kept, m.pending = frames, nil
}

// dropTrimmed stops expecting frames that the host has removed, and checks that it has
// removed only trimmed ones.
func (m *machine) dropTrimmed(where string) {
	m.Helper()
	oldest := m.host.Log().Oldest()
	if oldest > max(m.trimmed, 1) {
		m.Fatalf("%s: the oldest frame is %d, but the log was trimmed only up to %d", where, oldest, m.trimmed)
	}
	for len(m.kept) > 0 && m.kept[0].Number < oldest {
		m.kept = m.kept[1:]
	}
}

// equal reports whether two frames are equal.
func equal(a, b host.Frame) bool {
	return a.Group == b.Group && a.Epoch == b.Epoch && a.Number == b.Number && a.First == b.First &&
		a.Count == b.Count && a.Previous == b.Previous && bytes.Equal(a.Payload, b.Payload)
}

// lastOf describes the end of a list.
func lastOf(frames []host.Frame) string {
	if len(frames) == 0 {
		return "no frame"
	}
	return "the last is " + describe(frames[len(frames)-1])
}

// describe returns a description of a frame in one line.
func describe(f host.Frame) string {
	return fmt.Sprintf("{number %d epoch %d first %d count %d, %d bytes %.8x}", f.Number, f.Epoch, f.First, f.Count, len(f.Payload), f.Payload)
}

// noise returns pseudo-random bytes that depend on the number.
func noise(number uint64, size int) []byte {
	random := rand.New(rand.NewPCG(number, 4))
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(random.Uint32())
	}
	return b
}

// checkRecovery opens the host after a failure and checks the log. Then it checks that the
// log accepts frames and survives power cuts that lose everything unsynced.
func (m *machine) checkRecovery(format string, args ...any) {
	m.Helper()
	where := fmt.Sprintf(format, args...)
	m.open()
	m.verify("%s", where)
	m.cut(simdisk.KeepNone)
	m.open()
	m.verify("%s, then a power cut after reading", where)
	m.acquire()
	if got := m.last; len(m.kept) > 0 && !equal(got, m.kept[len(m.kept)-1]) {
		m.Fatalf("%s: acquire: got last frame %s, want %s", where, describe(got), describe(m.kept[len(m.kept)-1]))
	}
	m.append(100, m.FrameBytesMax/2)
	m.cut(simdisk.KeepNone)
	m.open()
	m.verify("%s, then appends and a power cut", where)
	m.close()
}

// with calls do while a hook intercepts the operations of the disk.
func (m *machine) with(hook func(simdisk.Op) simdisk.Fault, do func()) {
	m.Disk.Intercept(hook)
	defer m.Disk.Intercept(nil)
	do()
}
