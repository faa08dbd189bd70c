package recovery

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// rig is a host with a log of twenty frames.
type rig struct {
	t    *testing.T
	host *memory.Host
	last host.Frame
}

func newRig(t *testing.T) *rig {
	h, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 4}}).Open()
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, host: h}
	epoch, _, err := h.Log().Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for n := range 20 {
		f := host.Frame{Epoch: epoch, Number: msg.FrameNumber(n + 1), First: msg.Position(n + 1), Count: 1}
		if n > 0 {
			f.Previous = r.last.Hash()
		}
		if err := h.Log().Append(&f); err != nil {
			t.Fatal(err)
		}
		r.last = f
	}
	return r
}

// save publishes a checkpoint whose only slice is invalid.
func (r *rig) save(c host.Checkpoint) error {
	w, err := r.host.Snapshots().Create(c.Partition)
	if err != nil {
		return err
	}
	return errors.Join(w.Write([]byte("slice")), w.Sync(), r.host.Snapshots().Publish([]host.Published{{Checkpoint: c, Writer: w}}))
}
