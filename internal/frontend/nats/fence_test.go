//go:build integration

package nats

import (
	"errors"
	"strings"
	"testing"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func (x *trial) fenced(sink, wantNote string) *fencedWriter {
	x.t.Helper()
	w, mark, err := x.open(broker.Config{Fence: true}).OpenWriter(x.ctx, sink, "s.a", true)
	check(x.t, err)
	x.t.Cleanup(w.Close)
	if mark.Note != wantNote {
		x.t.Fatalf("got the note %q, want %q", mark.Note, wantNote)
	}
	return w.(*fencedWriter)
}

// writeWords writes a record for each word, which is also its id. The text is the note.
func (x *trial) writeWords(w broker.Writer, text string) error {
	var records []broker.Record
	for word := range strings.FieldsSeq(text) {
		records = append(records, broker.Record{ID: word, Value: []byte(word)})
	}
	return w.Write(x.ctx, records, broker.Mark{Note: text})
}

// wantValues compares the values of the whole stream with the words of a text.
func (x *trial) wantValues(want string) {
	x.t.Helper()
	info, err := x.stream.Info(x.ctx)
	check(x.t, err)
	records, err := x.readTo(x.reader(info.State.FirstSeq), info.State.LastSeq+1)
	var got []string
	for _, r := range records {
		got = append(got, string(r.Value))
	}
	if err != nil || strings.Join(got, " ") != want {
		x.t.Fatalf("got %q and %v, want %s", got, err, want)
	}
}

func TestFencedWriterStoresNothingBehindAnotherOneAndNoRepeat(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, "")
	first, second := x.fenced("sink", ""), x.fenced("sink", "")
	check(t, x.writeWords(second, "a b"))
	wantError(t, x.writeWords(first, "c"), "the subject has changed")
	third := x.fenced("sink", "a b")
	_, err := x.js.Publish(x.ctx, "s.other", []byte("other"))
	check(t, err)
	check(t, x.writeWords(third, "a c b d"))
	wantError(t, x.writeWords(second, "d stale"), "the subject has changed")
	x.wantValues("a b other c d")
	x.fenced("another", "")
	check(t, x.stream.Purge(x.ctx))
	check(t, x.writeWords(x.fenced("sink", ""), "e"))
	x.wantValues("e")
}

func TestFencedWriterNamesTheRefusedRecord(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{MaxMsgSize: 1000}, "")
	err := x.fenced("sink", "").Write(x.ctx, []broker.Record{{Value: []byte("a")}, {Value: make([]byte, 2000)}, {}}, broker.Mark{})
	if refusal, ok := errors.AsType[*broker.RefusedError](err); !ok || refusal.Index != 1 {
		t.Errorf("got %#v, want a refusal of record 1", err)
	}
	x.wantValues("a")
}

func TestStreamWhoseConsumersDeleteMessagesCannotFence(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{Retention: jetstream.WorkQueuePolicy}, "")
	_, _, err := x.open(broker.Config{Fence: true}).OpenWriter(x.ctx, "sink", "s.a", true)
	wantError(t, err, "cannot fence")
}

// A subscriber gives the answers, because no stream is busy on demand.
func TestFencedWriterWaitsForABusySubject(t *testing.T) {
	const busy = `{"error":{"code":400,"err_code":10164}}`
	x, answers := newTrial(t, jetstream.StreamConfig{}, ""), []string{busy, busy, `{"stream":"s","seq":1}`, `{"stream":"s","seq":0,"duplicate":true}`}
	w := x.fenced("sink", "")
	w.subject = "busy"
	_, err := w.link.conn.Subscribe(w.subject, func(m *client.Msg) {
		_ = m.Respond([]byte(answers[0])) // the write fails without it
		answers = answers[1:]
	})
	check(t, err)
	check(t, x.writeWords(w, "a"))
	wantError(t, x.writeWords(w, "b"), "has not stored it yet")
}
