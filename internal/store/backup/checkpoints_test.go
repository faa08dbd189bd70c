package backup

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a backup copies the checkpoints of a server of release 0.9.0 that has not converted its data. Method: the test
// takes the place of that server. The slices of its checkpoints are plain text.

// checkpoint writes two segments of log, publishes a checkpoint of partition 0 with the text, and trims the log.
// Partition 1 has no records, so it keeps its first slices.
func (p *publisher) checkpoint(text string) {
	for range 3 {
		p.append(30_000)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	snapshots := p.host.Snapshots()
	write := func(partition msg.Partition, slices ...string) host.SnapshotWriter {
		w := must(snapshots.Create(partition))
		for _, slice := range slices {
			check(w.Write([]byte(slice)))
		}
		check(w.Sync())
		return w
	}

	end, next := msg.Index(p.last.Number), p.last.Number+1
	idle := host.Published{Checkpoint: host.Checkpoint{Partition: 1, Frame: next}}
	if len(must(snapshots.Current())) == 0 {
		idle.Writer = write(1, "idle")
	}
	busy := host.Published{Checkpoint: host.Checkpoint{Start: end, End: end, Frame: next}, Writer: write(0, text, "end")}
	check(snapshots.Publish([]host.Published{busy, idle}))
	check(p.host.Log().Trim(p.last.Number))
}

// wantCheckpoints checks that a directory has the log that its checkpoints need, and compares their slices and the last frame.
func wantCheckpoints(t *testing.T, dir, want string) {
	t.Helper()
	data := must(openData(dir))
	defer data.Close()
	_, last, err := data.Log().Acquire(t.Context())
	check(err)

	var texts []string
	for _, c := range must(data.Snapshots().Current()) {
		if oldest := data.Log().Oldest(); c.Frame < oldest || c.End > msg.Index(last.Number) {
			t.Errorf("got the checkpoint %+v, and the log frames %d to %d", c, oldest, last.Number)
		}
		for slice, err := range data.Snapshots().Slices(c) {
			check(err)
			texts = append(texts, string(slice))
		}
	}
	if got := fmt.Sprintf("reader %d, slices %s, frame %d", host.ReaderOf(data), texts, last.Number); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachMomentIsRestoredWithItsCheckpointsUntilTheyArePruned(t *testing.T) {
	t.Parallel()
	p, to := startPublisher(t), directoryFor(t)
	var moments []time.Time
	for _, text := range []string{"one", "two", "three"} {
		p.checkpoint(text)
		if got := must(p.backUp(Config{To: to, baseBytes: 1})); got.Gaps != 0 {
			t.Fatalf("got %+v, want no gap", got)
		}
		moments = append(moments, p.append(0))
	}
	must(p.backUp(Config{To: to}))

	wantCheckpoints(t, must(restore(t, to, moments[0])), "reader 1, slices [one end idle], frame 4")
	wantCheckpoints(t, must(restore(t, to, moments[1])), "reader 1, slices [two end idle], frame 8")

	// The last base shares the slices of the idle partition with the first.
	must(p.backUp(Config{To: to, Keep: 1}))
	must(List(t.Context(), to, new(Verification)))
	_, err := restore(t, to, moments[0])
	wantError(t, err, ErrMoment)
	wantCheckpoints(t, must(restore(t, to, latest)), "reader 1, slices [three end idle], frame 12")
}

func TestFollowerReplacesItsCheckpointsAndTrims(t *testing.T) {
	t.Parallel()
	p, to := startPublisher(t), directoryFor(t)
	p.checkpoint("one")
	caughtUp, stop := p.follow(t, to)
	caughtUp()
	first := must(filepath.Glob(filepath.Join(to.Name, "log", "*.segment")))[0]

	p.checkpoint("two")
	p.checkpoint("three")
	caughtUp()
	livetest.Eventually(t, "the follower trims its log", func() bool { return !exists(first, "") })
	stop()
	must(p.backUp(Config{To: to})) // it may have trimmed for the second checkpoint
	at := p.append(0)
	p.append(0)
	must(p.backUp(Config{To: to}))

	wantCheckpoints(t, must(restore(t, to, at)), "reader 1, slices [three end idle], frame 10")
	wantCheckpoints(t, to.Name, "reader 1, slices [three end idle], frame 11")
}

func TestTargetsWithCheckpointsFollowTheConversionOfTheirServer(t *testing.T) {
	t.Parallel()
	old, archive, follower := serveStored(t, dataWithCheckpoints(t)), directoryFor(t), directoryFor(t)
	must(old.backUp(Config{To: archive}))
	caughtUp, stop := old.follow(t, follower)
	caughtUp()
	stop()
	before := time.Now()
	old.stop()

	m := startMachine(t, old.dir, 0)
	m.number = 14
	m.write(2)
	for _, to := range []Location{archive, follower} {
		must(m.backUp(Config{To: to}))
		dir := must(restore(t, to, latest))
		wantReader(t, dir, "8")
		if got := numberIn(t, dir); got != 16 {
			t.Errorf("got number %d, want 16", got)
		}
	}

	// This is the way back to release 0.9.0.
	wantReader(t, must(restore(t, archive, before)), "1")
	wantRestored(t, archive, before, 14)
}
