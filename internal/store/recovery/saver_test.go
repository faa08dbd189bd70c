package recovery

// Goal: a Saver publishes and trims exactly as far as the reports of the loops allow, even
// if they are old. Method: the tests set the reports of a Saver on a host in memory.

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// saverRig is a saver on a log of twenty frames.
type saverRig struct {
	*Saver
	t    *testing.T
	host *memory.Host
	sent []partition.Input
	last host.Frame
}

func newSaverRig(t *testing.T, loops int) *saverRig {
	h, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 4}}).Open()
	if err != nil {
		t.Fatal(err)
	}
	r := &saverRig{t: t, host: h}
	r.Saver = NewSaver(h, loops, func(_ int, in partition.Input) {
		if in.Kind != partition.InputNudge {
			r.sent = append(r.sent, in)
		}
	}, slog.New(slog.DiscardHandler))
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

// save writes and publishes a checkpoint, and returns the error that was sent to the loop.
func (r *saverRig) save(c host.Checkpoint) error {
	r.t.Helper()
	if err := r.write(partition.Slice{Partition: c.Partition, Bytes: []byte("slice"), First: true, Last: true}); err != nil {
		return err
	}
	r.sent = nil
	r.Publish(0, c)
	if len(r.sent) != 1 || r.sent[0].Kind != partition.InputPublished || r.sent[0].Partition != c.Partition {
		r.t.Fatalf("the loop received %+v, want one InputPublished", r.sent)
	}
	return r.sent[0].Err
}

// setNeeds sets the latest report of a loop.
func (r *saverRig) setNeeds(loop int, oldest msg.FrameNumber, unchanged ...host.Checkpoint) {
	r.needs[loop].oldest, r.needs[loop].unchanged = oldest, unchanged
}

// published returns the current checkpoint of a partition.
func (r *saverRig) published(p msg.Partition) host.Checkpoint {
	r.t.Helper()
	list, err := r.host.Snapshots().Current()
	if err != nil {
		r.t.Fatal(err)
	}
	for _, c := range list {
		if c.Partition == p {
			return c
		}
	}
	r.t.Fatalf("partition %d has no checkpoint", p)
	return host.Checkpoint{}
}

func TestLogKeepsTheFramesThatAnyLoopNeeds(t *testing.T) {
	r := newSaverRig(t, 3)
	if err := r.save(host.Checkpoint{Partition: 0, Start: 1, End: 1, Frame: 9}); err != nil {
		t.Fatal(err)
	}
	if got := r.host.Log().Oldest(); got != 1 {
		t.Errorf("the log begins at frame %d before the first report of a loop, want 1", got)
	}
	r.setNeeds(0, 9)
	r.setNeeds(1, 5)
	r.setNeeds(2, 7)
	if err := r.save(host.Checkpoint{Partition: 0, Start: 2, End: 2, Frame: 12}); err != nil {
		t.Fatal(err)
	}
	if got := r.host.Log().Oldest(); got != 5 {
		t.Errorf("the log begins at frame %d, want 5", got)
	}
}

func TestCheckpointOfAnUnchangedPartitionMovesToALaterFrame(t *testing.T) {
	r := newSaverRig(t, 1)
	for p := range msg.Partition(2) {
		if err := r.save(host.Checkpoint{Partition: p, Start: 1, End: 1, Frame: 3}); err != nil {
			t.Fatal(err)
		}
	}
	r.setNeeds(0, 8, host.Checkpoint{Partition: 0, Start: 1, End: 1, Frame: 8}, host.Checkpoint{Partition: 1, Start: 1, End: 1, Frame: 8})
	if err := r.save(host.Checkpoint{Partition: 1, Start: 4, End: 5, Frame: 10}); err != nil {
		t.Fatal(err)
	}
	if got := r.published(0); got.Frame != 8 || got.Bytes != 5 {
		t.Errorf("got %+v, want frame 8", got)
	}
	if got := r.published(1); got.Start != 4 || got.Frame != 10 {
		t.Errorf("got %+v, want the new checkpoint", got)
	}
	// The report is old now and must not replace the newer checkpoint.
	if err := r.save(host.Checkpoint{Partition: 2, Start: 1, End: 1, Frame: 12}); err != nil {
		t.Fatal(err)
	}
	if got := r.published(1); got.Start != 4 || got.Frame != 10 {
		t.Errorf("got %+v, want the newer checkpoint", got)
	}
}

func TestLogIsNotTrimmedIfPublishingFails(t *testing.T) {
	r := newSaverRig(t, 1)
	r.setNeeds(0, 15, host.Checkpoint{Partition: 3, Start: 1, End: 1, Frame: 15}) // has no checkpoint, so Publish fails
	if err := r.save(host.Checkpoint{Partition: 0, Start: 1, End: 1, Frame: 9}); err == nil {
		t.Fatal("publish: got nil, want an error")
	}
	if got := r.host.Log().Oldest(); got != 1 {
		t.Errorf("the log begins at frame %d after a failed publication, want 1", got)
	}
}

func TestFailedCheckpointRefusesItsOtherSlicesButNotTheNextCheckpoint(t *testing.T) {
	r := newSaverRig(t, 1)
	slice := partition.Slice{Partition: 1, Bytes: []byte("slice"), First: true}
	if err := r.write(slice); err != nil {
		t.Fatal(err)
	}
	_ = r.abandon(1, errors.New("disk failure"))
	slice.First = false
	if err := r.write(slice); err == nil {
		t.Error("a slice after a missing one was accepted")
	}
	if err := r.save(host.Checkpoint{Partition: 1, Start: 1, End: 1, Frame: 1}); err != nil {
		t.Errorf("the next checkpoint: %v", err)
	}
}

func TestLastMovesCheckpointsToTheEndOfTheLog(t *testing.T) {
	r := newSaverRig(t, 1)
	r.Last(nil) // without any checkpoint
	if err := r.save(host.Checkpoint{Partition: 0, Start: 1, End: 1, Frame: 3}); err != nil {
		t.Fatal(err)
	}
	r.setNeeds(0, 21, host.Checkpoint{Partition: 0, Start: 1, End: 1, Frame: 21})
	r.Last(nil)
	if got := r.published(0); got.Frame != 21 || r.host.Log().Oldest() != 21 {
		t.Errorf("got %+v and a log from frame %d on, want 21", got, r.host.Log().Oldest())
	}
}
