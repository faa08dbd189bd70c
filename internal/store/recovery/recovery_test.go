package recovery

// Goal: recovery fails with a reason if the state cannot be rebuilt correctly. The tests of
// packages node and world check the rebuilt state.

import (
	"errors"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// begin begins a recovery from the rig's host.
func (r *rig) begin() *Recovery {
	r.t.Helper()
	recovery, err := Begin(Config{Host: r.host})
	if err != nil {
		r.t.Fatal(err)
	}
	return recovery
}

// refused checks that an error is ErrCorrupt with the reason.
func refused(t *testing.T, err error, why string) {
	t.Helper()
	if !errors.Is(err, host.ErrCorrupt) || !strings.Contains(err.Error(), why) {
		t.Errorf("got %v, want ErrCorrupt with %q", err, why)
	}
}

func TestReadingStartsAtTheOldestCheckpointOrTheFirstFrame(t *testing.T) {
	r := newRig(t)
	for p, frame := range []msg.FrameNumber{9, 7, 12, 8} {
		if err := r.save(host.Checkpoint{Partition: msg.Partition(p), Frame: frame}); err != nil {
			t.Fatal(err)
		}
		from, err := r.begin().From(20)
		want := msg.FrameNumber(1) // some partition has no checkpoint
		if p == 3 {
			want = 7
		}
		if err != nil || from != want {
			t.Errorf("with %d checkpoints: got frame %d, %v, want %d", p+1, from, err, want)
		}
	}
}

func TestLogWithoutTheFramesOfACheckpointIsRefused(t *testing.T) {
	r := newRig(t)
	if err := r.save(host.Checkpoint{Partition: 1, Start: 1, End: 1, Frame: 5}); err != nil {
		t.Fatal(err)
	}
	_, err := r.begin().From(3)
	refused(t, err, "taken after frame 4, the last frame in the log is 3")
	if err := r.host.Log().Trim(6); err != nil {
		t.Fatal(err)
	}
	_, err = r.begin().From(20)
	refused(t, err, "the oldest frame is 6")
	_, err = r.begin().Done()
	refused(t, err, "has seen record 1, the last record in the log is 0")
}

func TestInvalidCheckpointsAndRecordsAreRefused(t *testing.T) {
	r := newRig(t)
	if err := r.save(host.Checkpoint{Partition: 1, Start: 1, End: 1, Frame: 5}); err != nil {
		t.Fatal(err)
	}
	recovery := r.begin()
	refused(t, recovery.Load(1), "")
	if err := recovery.Load(2); err != nil {
		t.Errorf("a partition without a checkpoint: %v", err)
	}
	refused(t, recovery.Fold([]byte("record")), "")
	_, err := recovery.PartitionOf([]byte("record"))
	refused(t, err, "")
	foreign := msg.AppendRecord(nil, &msg.Record{Kind: msg.RecordAck, Partition: 9, Index: 1})
	_, err = recovery.PartitionOf(foreign)
	refused(t, err, "partition 9 of 4")
	refused(t, recovery.Fold(foreign), "partition 9 of 4")
	hole := msg.AppendRecord(nil, &msg.Record{Kind: msg.RecordAck, Partition: 3, Index: 2})
	refused(t, recovery.Fold(hole), "")
}

func TestFrameWithFewerRecordsThanItsCountIsRefused(t *testing.T) {
	r := newRig(t) // its frames have Count 1 and no payload
	err := r.begin().Read(4, nil, func(*host.Frame) error {
		t.Error("the frame was accepted")
		return nil
	})
	refused(t, err, "frame 4")
}
