package nats

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func TestReplacedMessagesAreNoLossUnlessALimitIsNear(t *testing.T) {
	for name, c := range map[string]jetstream.StreamConfig{"no limit": {}, "far limits": {MaxAge: time.Hour, MaxMsgs: 100, MaxBytes: 1 << 20}, "near": {MaxMsgs: 2}} {
		t.Run(name, func(t *testing.T) {
			c.MaxMsgsPerSubject = 1
			x := newTrial(t, c, "")
			running := x.reader(1)
			x.add(50, "a")
			_, err := x.js.Publish(x.ctx, "s.b", nil)
			check(t, err)
			if name == "near" {
				_, err = x.readTo(running, 52)
				wantError(t, err, "the sequences 1 to 49")
				return
			}
			x.wantOffsets(running, 52, "[50 51]")
			x.wantOffsets(x.reader(1), 52, "[50 51]")
			if b, err := x.reader(1).Read(x.ctx, 1, 1000); err != nil || !strings.Contains(b.Notice, "the sequences 1 to 49") {
				t.Errorf("got %+v and %v, want a notice of the gap", b, err)
			}
		})
	}
}

func TestPurgeIsALossIfNoSubjectIsAtItsLimit(t *testing.T) {
	for name, c := range map[string]jetstream.StreamConfig{"rollups": {AllowRollup: true}, "a far limit": {MaxMsgsPerSubject: 10}} {
		t.Run(name, func(t *testing.T) {
			x := newTrial(t, c, "")
			x.add(5, "a")
			check(t, x.stream.Purge(x.ctx))
			x.add(9, "b")
			_, err := x.conn.OpenReader(x.ctx, "source", "s", broker.Position{ID: x.bounds(time.Time{}).ID, Next: []uint64{1}})
			wantError(t, err, "has deleted the sequences 1 to 5")
		})
	}
}

func TestOnlyAnOldPositionMayHaveExpired(t *testing.T) {
	now := time.Now()
	s := stream{first: 5, end: 6, info: &jetstream.StreamInfo{Created: now.Add(-48 * time.Hour), Config: jetstream.StreamConfig{MaxMsgsPerSubject: 1, MaxAge: time.Hour}}}
	check(t, s.check("", 1, msg.TimeOf(now)))
	wantError(t, s.check("", 1, msg.TimeOf(now.Add(-time.Hour))), "has deleted")
	wantError(t, s.check("", 1, 0), "has deleted")
}
