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

// scheduleSearchMax bounds the messages that usesSchedules asks for, with a request each.
const scheduleSearchMax = 100

// mayHaveSchedules reports whether the stream takes schedules, or copies other streams with all their headers.
func (s stream) mayHaveSchedules() bool {
	c := &s.info.Config
	return c.AllowMsgSchedules || c.Mirror != nil || len(c.Sources) > 0
}

func isSchedule(r broker.Record) bool { return msg.HeaderOf(r.Headers, jetstream.ScheduleHeader) != "" }

// usesSchedules reports whether one of the oldest messages is a schedule, or was made from one. The server then
// deletes messages by itself, and one of them may have been the first of the stream.
func (l *link) usesSchedules(ctx context.Context, s stream) (bool, error) {
	next := s.first
	for range scheduleSearchMax {
		m, err := l.firstFrom(ctx, s.name, next)
		if m == nil {
			return false, err
		}
		has := func(name string) bool { return bytes.Contains(m.Headers, []byte("\r\n"+name+":")) }
		if slices.ContainsFunc([]string{jetstream.ScheduleHeader, jetstream.SchedulerHeader}, has) {
			return true, nil
		}
		next = m.Sequence + 1
	}
	return false, nil
}
