package recovery

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// TestFollowerNoticesFramesThatWereTrimmed lets the owner append two frames, and trim none, one
// or both before the follower reads on.
func TestFollowerNoticesFramesThatWereTrimmed(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for trimmed := range msg.FrameNumber(3) {
		cluster := memory.NewCluster(memory.ClusterConfig{Config: memory.Config{Identity: host.Identity{Partitions: 1}}})
		h, err := cluster.Join(host.NodeID{1}, "").Host(t.Context(), 0, 0)
		must(err)
		epoch, _, err := h.Log().Acquire(t.Context())
		must(err)
		r, err := Begin(Config{Host: h})
		must(err)
		f, err := r.Follow(0)
		must(err)

		first := host.Frame{Epoch: epoch, Number: 1, First: 1}
		last := host.Frame{Epoch: epoch, Number: 2, First: 1, Previous: first.Hash()}
		must(errors.Join(h.Log().Append(&first), h.Log().Append(&last), h.Log().Trim(trimmed+1)))
		if err = f.ReadOn(nil, func(*host.Frame) error { return nil }); err == nil {
			_, err = f.DoneAt(&last)
		}
		if trimmed == 0 && err != nil || trimmed > 0 && !errors.Is(err, host.ErrTrimmed) {
			t.Errorf("%d trimmed frames: got error %v", trimmed, err)
		}
	}
}

// TestFollowerNoticesAnotherChainOfFrames has read a frame 1 that is not the one in the log.
func TestFollowerNoticesAnotherChainOfFrames(t *testing.T) {
	cluster := memory.NewCluster(memory.ClusterConfig{Config: memory.Config{Identity: host.Identity{Partitions: 1}}})
	h, _ := cluster.Join(host.NodeID{1}, "").Host(t.Context(), 0, 0)
	epoch, _, err := h.Log().Acquire(t.Context())
	first := host.Frame{Epoch: epoch, Number: 1, First: 1}
	second := host.Frame{Epoch: epoch, Number: 2, First: 1, Previous: first.Hash()}
	if err := errors.Join(err, h.Log().Append(&first), h.Log().Append(&second)); err != nil {
		t.Fatal(err)
	}
	f := &Follower{Recovery: &Recovery{host: h}, next: 2, hash: host.FrameHash{1}}
	if _, err := f.DoneAt(&first); !errors.Is(err, host.ErrRewound) {
		t.Errorf("another last frame: got %v, want ErrRewound", err)
	}
	if err := f.ReadOn(nil, func(*host.Frame) error { return nil }); !errors.Is(err, host.ErrRewound) {
		t.Errorf("a frame after another one: got %v, want ErrRewound", err)
	}
}
