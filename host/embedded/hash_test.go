package embedded

import (
	"bytes"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
)

// TestAppendedHashIsThatOfTheStoredFrame overwrites each payload before it asks for the hash.
func TestAppendedHashIsThatOfTheStoredFrame(t *testing.T) {
	config := simulatedConfig(simdisk.NewDisk(1))
	config.FrameBytesMax, config.SegmentBytes, config.FirstSegmentBytes = 3<<20, 7<<20, 64<<10
	h := mustOpenHost(t, config)
	defer mustClose(t, h)
	epoch, _, err := h.Log().Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	f := host.Frame{Epoch: epoch, Count: 1}
	for _, size := range []int{1, hashAside - 1, hashAside - 1, hashAside, 10, bufferBytes + 1, 0} {
		f.Number++
		f.Payload = bytes.Repeat([]byte{byte(f.Number)}, size)
		want := f.Hash()
		if err := h.Log().Append(&f); err != nil {
			t.Fatal(err)
		}
		clear(f.Payload)
		if f.Previous = host.AppendedHash(h.Log(), &f); f.Previous != want {
			t.Fatalf("a frame of %d bytes has the hash %x, want %x", size, f.Previous, want)
		}
	}
}
