package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file fences writers with the expected last sequence of their subject.

const (
	// markHeader has the name of the sink, a space, and the note of its mark.
	markHeader = "Holdfast-Mark"
	// subjectBusy is the code of a replicated stream that is still storing an earlier message of the subject.
	subjectBusy jetstream.ErrorCode = 10164
	// busyPauseMax ends the pauses at that code, which double from a millisecond. The sink then opens a new writer.
	busyPauseMax = time.Second
)

// fencedWriter sends one message at a time, because each names the sequence of the one before it.
type fencedWriter struct {
	*writer
	sink string
	last uint64 // the sequence of the subject's last message, or 0
}

var _ broker.Writer = (*fencedWriter)(nil)

// fence returns a writer that continues behind the last message of the subject, and its mark if it is from the same sink.
func (w *writer) fence(ctx context.Context, sink string, c *jetstream.StreamConfig) (_ broker.Writer, mark broker.Mark, _ error) {
	if c.Retention != jetstream.LimitsPolicy || c.SubjectTransform != nil {
		return nil, mark, fmt.Errorf("stream %s cannot fence: want the retention Limits and no subject transform, or a broker without fence=true", c.Name)
	}
	query, _ := json.Marshal(map[string]string{"last_by_subj": w.subject}) // strings have a JSON form
	last, err := w.link.find(ctx, c.Name, query)
	if err != nil {
		return nil, mark, err
	}
	fenced := &fencedWriter{writer: w, sink: sink}
	if last != nil {
		fenced.last = last.Sequence
		_, rest, _ := strings.Cut(string(last.Headers), "\r\n"+markHeader+": "+sink+" ")
		mark.Note, _, _ = strings.Cut(rest, "\r\n")
	}
	return fenced, mark, nil
}

// Write implements broker.Writer.
func (w *fencedWriter) Write(ctx context.Context, records []broker.Record, mark broker.Mark) error {
	for n := range records {
		m := w.message(&records[n])
		m.Header.Set(markHeader, w.sink+" "+mark.Note)
		if err := w.link.do(ctx, func(ctx context.Context) error { return w.publish(ctx, m) }); err != nil {
			return w.explain(records, n, err)
		}
	}
	return nil
}

func (w *fencedWriter) publish(ctx context.Context, m *client.Msg) error {
	defer context.AfterFunc(ctx, func() { w.link.end(context.Cause(ctx)) })() // it also ends a write to a full socket
	for pause := time.Millisecond; ; pause *= 2 {
		ack, err := w.link.js.PublishMsg(ctx, m, jetstream.WithRetryAttempts(0), jetstream.WithExpectLastSequencePerSubject(w.last))
		switch refusal, ok := errors.AsType[*jetstream.APIError](err); {
		case ok && refusal.ErrorCode == subjectBusy && pause < busyPauseMax && retry.Sleep(ctx, pause):
			continue
		case ok && refusal.ErrorCode == jetstream.JSErrCodeStreamWrongLastSequence:
			return fmt.Errorf("the subject has changed: give the sink a subject without other writers: %w", err)
		case err != nil:
			return err
		case ack.Sequence == 0:
			return errors.New("the stream knows the id of the message, but has not stored it yet")
		case !ack.Duplicate: // the first copy may be from the writer that has taken over
			w.last = ack.Sequence
		}
		return nil
	}
}
