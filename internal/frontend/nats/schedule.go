package nats

import (
	"bytes"
	"context"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file knows the schedules of NATS 2.12. A schedule is a message of its stream. When it is due, the server
// stores a copy under the target subject, and deletes the schedule unless it repeats.

// scheduleSearchMax bounds the messages that explainsGap asks for, with a request each.
const scheduleSearchMax = 100

// mayHaveSchedules reports whether the stream takes schedules, or copies other streams with all their headers.
func (s stream) mayHaveSchedules() bool {
	c := &s.info.Config
	return c.AllowMsgSchedules || c.Mirror != nil || len(c.Sources) > 0
}

func isSchedule(r broker.Record) bool { return msg.HeaderOf(r.Headers, jetstream.ScheduleHeader) != "" }

// explainsGap reports whether schedules can account for a number of messages that are gone from the start of a stream.
// Each one that the server has deleted has left a later schedule, or a message that was made from it. NATS does not
// tell a purge from such a deletion, so a gap without enough of these among the oldest messages counts as a loss.
func (l *link) explainsGap(ctx context.Context, s stream, gap uint64) (bool, error) {
	next, wanted := s.first, min(gap, scheduleSearchMax)
	for n := 0; n < scheduleSearchMax && wanted > 0; n++ {
		m, err := l.firstFrom(ctx, s.name, next)
		if m == nil {
			return false, err
		}
		has := func(name string) bool { return bytes.Contains(m.Headers, []byte("\r\n"+name+":")) }
		if slices.ContainsFunc([]string{jetstream.ScheduleHeader, jetstream.SchedulerHeader}, has) {
			wanted--
		}
		next = m.Sequence + 1
	}
	return wanted == 0, nil
}
