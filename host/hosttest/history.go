package hosttest

import (
	"math/rand/v2"
	"os"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// historyCases run random operations.
var historyCases = []Case{
	{Name: "random histories with crashes and power cuts keep every promise", Disk: true, Run: histories},
	{Name: "the same seed gives the same disk", Disk: true, Run: sameSeed},
}

// shorten truncates a file to a size, or removes it if the size is negative.
func (m *machine) shorten(name string, keep int64) error {
	if keep < 0 {
		return m.Disk.Remove(name)
	}
	f, err := m.Disk.OpenFile(name, os.O_RDWR)
	if err != nil {
		return err
	}
	return f.Truncate(keep)
}

// seedsDefault is the default of Harness.Seeds.
const seedsDefault = 150

func histories(tb testing.TB, h Harness) {
	seeds := h.Seeds
	if seeds == 0 {
		seeds = seedsDefault
	}
	for seed := h.FirstSeed; seed < h.FirstSeed+uint64(seeds); seed++ {
		m := start(tb, h, seeded(seed))
		m.history(seed, 100)
		m.checkRecovery("history of seed %d", seed)
	}
}

// history runs random steps. The host is not open afterwards.
func (m *machine) history(seed uint64, steps int) {
	m.Helper()
	random := rand.New(rand.NewPCG(seed, 5))
	known := map[msg.Partition]content{}
	m.acquire()
	version := 0
	for step := range steps {
		switch n := random.IntN(100); {
		case n < 60:
			m.append(random.IntN(1 + random.IntN(m.FrameBytesMax)))
		case n < 65:
			if err := m.host.Log().Seal(); err != nil {
				m.Fatalf("seed %d, step %d: seal: %v", seed, step, err)
			}
		case n < 75:
			version++
			list := publication(version, msg.Partition(random.IntN(4)), msg.Partition(4+random.IntN(4)))
			if err := m.publish(list); err != nil {
				m.Fatalf("seed %d, step %d: publish: %v", seed, step, err)
			}
			known = merge(known, list)
		case n < 85 && len(m.kept) > 0:
			m.trim(m.kept[0].Number + msg.FrameNumber(random.IntN(len(m.kept)+1)))
		default:
			m.stopSomehow(random, step)
			m.open()
			m.verify("seed %d, step %d", seed, step)
			m.same(known, "seed %d, step %d", seed, step)
			m.acquire()
		}
	}
	m.crash()
}

// stopSomehow closes the host or crashes it in a random way.
func (m *machine) stopSomehow(random *rand.Rand, step int) {
	m.Helper()
	switch random.IntN(6) {
	case 0:
		m.close()
		return
	case 1: // during Append
		m.Disk.StopAfter(int64(random.IntN(8)))
		_ = m.try(noise(uint64(step), random.IntN(m.FrameBytesMax)))
	case 2: // on a failing disk
		failed := false
		m.with(failNth(m.Disk.Operations()+1+int64(random.IntN(6)), &failed), func() {
			for range 4 {
				if m.try(noise(uint64(step), random.IntN(m.FrameBytesMax))) != nil {
					break
				}
			}
		})
	case 3: // during Close
		m.Disk.StopAfter(int64(random.IntN(4)))
		_ = m.host.Close()
	}
	m.crash()
	for range random.IntN(4) { // during Open
		m.Disk.StopAfter(int64(random.IntN(14)))
		if opened, err := m.harness.Open(m.Data); err == nil {
			m.host = opened
			m.verify("opened after %d steps", step)
		}
		m.crash()
		if random.IntN(2) == 0 {
			m.cut(simdisk.KeepSome(random.Uint64()))
		}
	}
}

// sameSeed runs each history twice and compares the disks: a seed must reproduce a failure.
func sameSeed(tb testing.TB, h Harness) {
	for seed := range uint64(5) {
		var dumps [2]string
		for i := range dumps {
			m := start(tb, h, seeded(seed))
			m.history(seed, 60)
			dumps[i] = m.dump()
		}
		if dumps[0] != dumps[1] {
			tb.Fatalf("seed %d: two runs of one history leave different disks", seed)
		}
	}
}

// dump returns the content of the disk.
func (m *machine) dump() string {
	m.Helper()
	var text dumpWriter
	if err := m.Disk.Dump(&text); err != nil {
		m.Fatal(err)
	}
	return string(text)
}

// dumpWriter is an io.Writer that keeps the text.
type dumpWriter []byte

func (w *dumpWriter) Write(b []byte) (int, error) {
	*w = append(*w, b...)
	return len(b), nil
}
