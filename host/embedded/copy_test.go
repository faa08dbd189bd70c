package embedded

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// The process dies at each operation of an Append that spans segments and epochs. The power is cut
// at once, or after the next start has seen the frames.
func TestCopyKeepsItsFramesWhereverAppendIsInterrupted(t *testing.T) {
	frames := make([]host.Frame, 40)
	for i, previous := 0, (host.FrameHash{1}); i < len(frames); i++ {
		frames[i] = host.Frame{Epoch: msg.Epoch(70 + i/30), Number: msg.FrameNumber(100 + i), Previous: previous, Payload: make([]byte, 1500)}
		previous = frames[i].Hash()
	}
	for seed := uint64(0); seed < 160; seed += uint64(fulltest.Count(5, 1)) {
		disk := simdisk.NewDisk(seed)
		config := Config{
			Dir: "/data", Identity: host.Identity{Partitions: 1}, FS: simulated{disk}, FrameBytesMax: 8 << 10, SegmentBytes: 32 << 10,
			LockWait: -1, Background: func(work func()) { work() },
		}
		open := func(atLeast int) (c Copy, count int) {
			c, err := OpenCopy(config, &frames[0])
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			for f, err := range c.Log().Frames(1) {
				if err != nil || f.Hash() != frames[count].Hash() {
					t.Fatalf("seed %d: got frame %d, %v; want %d", seed, f.Number, err, frames[count].Number)
				}
				count++
			}
			if count < atLeast {
				t.Fatalf("seed %d: got %d frames, want at least %d", seed, count, atLeast)
			}
			return c, count
		}
		c, _ := open(0)
		count, err := 5, c.Append(frames[:5])
		if disk.StopAfter(int64(seed / 4)); c.Append(frames[5:]) == nil {
			count = len(frames)
		}
		if disk.Crash(); seed%2 == 0 {
			_, count = open(count)
		}
		disk.PowerCut(simdisk.KeepSome(seed))
		c, count = open(count)
		if err = errors.Join(err, c.Append(frames[count:])); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if err := c.Append(frames[:1]); !errors.Is(err, host.ErrConflict) {
			t.Fatalf("append an old frame: got %v, want ErrConflict", err)
		}
		disk.PowerCut(simdisk.KeepNone)
		open(len(frames))
	}
}
