package recovery

// Goal: a Publisher publishes whole rounds, and trims only what a publication has made needless. Method: the tests
// send the batches of four partitions, on a log of twenty frames.

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// publisherRig is a Publisher, and its store.
type publisherRig struct {
	rows.Store
	publisher *Publisher
	log       host.Log
	err       error // of publications
	published [][]host.Checkpoint
	sent      map[partition.InputKind][]partition.Input
}

func newPublisherRig(t *testing.T, keepBytes int64) *publisherRig {
	h := newRig(t).host
	r := &publisherRig{log: h.Log(), sent: map[partition.InputKind][]partition.Input{}}
	r.publisher = NewPublisher(PublisherConfig{Host: h, Store: r, Loops: 1, KeepBytes: keepBytes, Logger: slog.New(slog.DiscardHandler),
		Send: func(_ int, in partition.Input) { r.sent[in.Kind] = append(r.sent[in.Kind], in) }}, make([]partition.Recovered, 4))
	return r
}

func (r *publisherRig) Publish(checkpoints []host.Checkpoint) error {
	r.published = append(r.published, slices.Clone(checkpoints))
	return r.err
}

// write writes an empty batch of a partition, after 25 bytes of log.
func (r *publisherRig) write(p msg.Partition, frame msg.FrameNumber, asked bool) {
	r.publisher.Write(0, partition.Batch{Batch: &engine.Batch{Asked: asked}, Checkpoint: host.Checkpoint{Partition: p, Frame: frame}, LogBytes: 25})
}

// round runs a round, and returns the oldest frame of the log.
func (r *publisherRig) round(why partition.Reason, frame msg.FrameNumber) msg.FrameNumber {
	r.publisher.Request(0, why)
	for p := range msg.Partition(4) {
		r.write(p, frame, true)
	}
	return r.log.Oldest()
}

func TestPublicationWaitsForEachPartitionAndHasItsLastBatch(t *testing.T) {
	r := newPublisherRig(t, 0)
	r.publisher.Request(0, partition.ReasonGrowth)
	r.publisher.Request(0, partition.ReasonFlush) // it may have records that the batches of this round lack
	r.write(0, 5, true)
	r.write(0, 9, false)
	r.write(1, 6, true)
	if r.write(2, 7, true); len(r.published) > 0 {
		t.Fatal("a round was published without its last batch")
	}
	if r.write(3, 8, true); len(r.published) != 1 || r.published[0][0].Frame != 9 || r.log.Oldest() != 6 {
		t.Fatalf("got %+v and the frames from %d on, want frame 9 for partition 0, and those from 6 on", r.published, r.log.Oldest())
	}
	if rounds, flushed := len(r.sent[partition.InputBatches]), len(r.sent[partition.InputPublished]); rounds != 2 || flushed != 0 {
		t.Errorf("got %d rounds and %d flushes, want a second round, for which the flush waits", rounds, flushed)
	}
}

func TestFailedPublicationTrimsNothingAndTellsTheLoop(t *testing.T) {
	r := newPublisherRig(t, 0)
	r.err = host.ErrFull
	if oldest, told := r.round(partition.ReasonFlush, 10), r.sent[partition.InputPublished]; oldest != 1 || len(told) != 1 || !errors.Is(told[0].Err, r.err) {
		t.Fatalf("got the frames from %d on and %+v, want all of them, and the error", oldest, told)
	}
	if r.err = nil; r.round(partition.ReasonGrowth, 12) != 12 {
		t.Errorf("got the frames from %d on, want those from 12 on", r.log.Oldest())
	}
}

func TestLogKeepsItsLastBytesUnlessTheDiskIsFull(t *testing.T) {
	r := newPublisherRig(t, 150)
	got := []msg.FrameNumber{r.round(partition.ReasonGrowth, 4), r.round(partition.ReasonGrowth, 8), r.round(partition.ReasonGrowth, 12), r.round(partition.ReasonRoom, 16)}
	if want := []msg.FrameNumber{1, 1, 4, 16}; !slices.Equal(got, want) {
		t.Errorf("got the oldest frames %v, want %v", got, want)
	}
}

func TestFullDiskReleasesTheKeptLogBeforeThePublication(t *testing.T) {
	r := newPublisherRig(t, 1000)
	r.round(partition.ReasonGrowth, 4)
	if r.err = host.ErrFull; r.round(partition.ReasonRoom, 8) != 4 {
		t.Errorf("got the frames from %d on, want those of the last manifest, from 4 on", r.log.Oldest())
	}
}
