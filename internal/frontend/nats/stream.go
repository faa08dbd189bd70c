package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file asks about streams.

// stream is a stream at one moment.
type stream struct {
	name, id   string
	first, end uint64 // see broker.Bounds
	info       *jetstream.StreamInfo

	isGapExplained bool // see link.explainsGap; false if it was not asked
}

// stream returns a stream that a source can read.
func (l *link) stream(ctx context.Context, name string) (stream, error) {
	found, err := l.js.Stream(ctx, name)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound), errors.Is(err, jetstream.ErrInvalidStreamName):
		return stream{}, fmt.Errorf("%w: %q is no stream; a source names a stream, not a subject", broker.ErrNoTopic, name)
	case err != nil:
		return stream{}, err
	}
	info := found.CachedInfo()
	switch {
	case info.Cluster != nil && info.Cluster.Leader == "": // a replica that is behind would make the position seem lost
		return stream{}, fmt.Errorf("stream %s has no leader", name)
	case info.Config.Retention != jetstream.LimitsPolicy:
		return stream{}, fmt.Errorf("stream %s has the retention %s: want Limits, under which reading deletes nothing", name, info.Config.Retention)
	}
	s := stream{name: name, id: info.Created.UTC().Format(time.RFC3339Nano), first: info.State.FirstSeq, end: info.State.LastSeq + 1, info: info}
	if info.State.Msgs == 0 {
		s.first = s.end // a new stream says 0
	}
	return s, nil
}

// replaces reports whether the stream is a key-value bucket, or has enough messages for a subject to be at its limit.
func (s stream) replaces() bool {
	limit, state := s.info.Config.MaxMsgsPerSubject, &s.info.State
	return limit > 0 && (strings.HasPrefix(s.name, "KV_") || state.Msgs+1 >= uint64(limit)+state.NumSubjects)
}

// mayHaveDropped reports whether a limit of the whole stream may have deleted a message that came after a time. The
// server does not tell, so half of a limit counts as reached. This leaves room for clocks that differ.
func (s stream) mayHaveDropped(after msg.Time) bool {
	c, state := &s.info.Config, &s.info.State
	isNear := func(used, limit int64) bool { return limit > 0 && used >= limit/2 }
	age := time.Since(max(after, msg.TimeOf(s.info.Created)).Std())
	return isNear(int64(age), int64(c.MaxAge)) ||
		(c.Discard == jetstream.DiscardOld && (isNear(int64(state.Msgs), c.MaxMsgs) || isNear(int64(state.Bytes), c.MaxBytes)))
}

// check returns an error unless a stream still has a position, whose messages came after a time.
func (s stream) check(id string, next uint64, after msg.Time) error {
	switch {
	case s.id != id:
		return fmt.Errorf("%w: stream %s was created at %s, and that of the position at %s", broker.ErrPositionLost, s.name, s.id, id)
	case next < s.first && ((!s.replaces() && !s.isGapExplained) || s.first == s.end || s.mayHaveDropped(after)):
		return fmt.Errorf("%w: stream %s has deleted the sequences %d to %d, which are not read", broker.ErrPositionLost, s.name, next, s.first-1)
	case next > s.end:
		return fmt.Errorf("%w: stream %s ends with the sequence %d, but %d was read", broker.ErrPositionLost, s.name, s.end-1, next-1)
	}
	return nil
}

// stamp is a message without its data.
type stamp struct {
	Sequence uint64    `json:"seq"`
	Time     time.Time `json:"time"`
	Headers  []byte    `json:"hdrs"`
}

// firstFrom returns the first message at or behind a sequence, or nil.
func (l *link) firstFrom(ctx context.Context, name string, sequence uint64) (*stamp, error) {
	return l.find(ctx, name, fmt.Appendf(nil, `{"seq":%d,"next_by_subj":">"}`, sequence))
}

// find returns the message for a query, or nil. It asks the stream's leader; the
// client's GetMsg may ask a replica that is behind.
func (l *link) find(ctx context.Context, name string, query []byte) (*stamp, error) {
	reply, err := l.conn.RequestWithContext(ctx, jetstream.DefaultAPIPrefix+"STREAM.MSG.GET."+name, query)
	if err != nil {
		return nil, err
	}
	var answer struct {
		Message stamp               `json:"message"`
		Error   *jetstream.APIError `json:"error"`
	}
	switch err := json.Unmarshal(reply.Data, &answer); {
	case err != nil:
		return nil, fmt.Errorf("decode a message of stream %s: %w", name, err)
	case answer.Error == nil:
		return &answer.Message, nil
	case answer.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
		return nil, nil
	}
	return nil, answer.Error
}

// search returns the sequence of the first message that is not older than a time, or the end.
func (l *link) search(ctx context.Context, s stream, since time.Time) (found uint64, _ error) {
	found = s.end
	for low, high := s.first, s.end; low < high; {
		middle := low + (high-low)/2
		switch m, err := l.firstFrom(ctx, s.name, middle); {
		case err != nil:
			return 0, err
		case m == nil:
			high = middle
		case m.Time.Before(since):
			low = max(m.Sequence, middle) + 1
		default:
			high, found = middle, min(found, m.Sequence)
		}
	}
	return found, nil
}

// checkSubject returns an error unless a stream stores and acknowledges the messages of a subject. It returns
// the configuration of that stream.
func (l *link) checkSubject(ctx context.Context, subject string) (*jetstream.StreamConfig, error) {
	name, err := l.js.StreamNameBySubject(ctx, subject)
	var found jetstream.Stream
	if err == nil {
		found, err = l.js.Stream(ctx, name)
	}
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound), errors.Is(err, jetstream.ErrInvalidSubject):
		return nil, fmt.Errorf("%w: no stream takes the subject %q; a sink names a subject, not a stream", broker.ErrNoTopic, subject)
	case err != nil:
		return nil, err
	case found.CachedInfo().Config.NoAck:
		return nil, fmt.Errorf("stream %s acknowledges no messages: turn its no_ack off", name)
	}
	return &found.CachedInfo().Config, nil
}
