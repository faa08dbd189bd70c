package feed

import (
	"context"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/spans"
)

// This file passes the traces of entries on to endpoints. A key without endpoints stores none.

// keepTrace adds the trace of the turn to the entries that it has appended.
func (t *turn) keepTrace() {
	t.addTrace(t.before, t.root.Last.Number-1)
	t.addTrace(t.added, t.root.Last.Number)
}

func (t *turn) addTrace(added *row, number uint64) {
	if added == nil || added.Trace != "" {
		return
	}
	added.Trace = t.Cause
	if added.Trace == "" {
		return
	}

	key := entryKey(number)
	for n := range t.outcome.Changes {
		if c := &t.outcome.Changes[n]; c.Field == fieldEntries && c.Key == key {
			c.Value = codec.Append(nil, added)
			return
		}
	}
}

// tracesAfter returns the traces of some entries after a number, or nil without tracing.
func (t *turn) tracesAfter(number uint64, count int) ([]string, error) {
	if t.Cause == "" {
		return nil, nil
	}
	traces := make([]string, count)
	for n := range traces {
		r, err := t.entry(number + 1 + uint64(n))
		if err != nil {
			return nil, err
		}
		traces[n] = r.Trace
	}
	return traces, nil
}

// post sends one entry of a batch, in the trace of that entry.
func (p *Program) post(ctx context.Context, b *batch, index uint64, id string) error {
	r := post.Request{URL: b.to.URL, ID: id, Body: b.entries[index].Value, Secret: b.to.Secret, OldSecret: b.to.OldSecret, Receipt: b.to.Receipt}
	if b.traces == nil {
		return p.config.Sender.Post(ctx, r)
	}
	r.Header = http.Header{"Content-Type": {"application/json"}}
	return spans.Post(ctx, p.config.Sender, b.to.name, b.traces[index], r)
}
