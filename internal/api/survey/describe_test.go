package survey

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// mixedRuns is a partition whose runs with an odd id are large.
type mixedRuns struct {
	translate.Door
	requests, reading atomic.Int64
	overlapped        atomic.Bool
}

var largeInput = make([]byte, 1<<20)

func (d *mixedRuns) Do(_ context.Context, r *msg.Request) msg.Reply {
	d.requests.Add(1)
	q := r.Survey
	row := msg.Row{Place: msg.Place{Ref: msg.Ref{Kind: q.Kind, Key: q.Key}}, Detail: &msg.Detail{Workflow: new(msg.Workflow)}}
	if q.Key[len(q.Key)-1]%2 == 1 {
		row.Input.Body = largeInput
	}
	f := &msg.Findings{Rows: []msg.Row{row}}
	scan.WithholdLargeRun(q, f, false)

	if sent := f.Rows[0].Detail; sent != nil && len(sent.Input.Body) > 0 {
		if d.reading.Add(1) > 1 {
			d.overlapped.Store(true)
		}
		time.Sleep(time.Millisecond) // in virtual time, so each read that may overlap does
		d.reading.Add(-1)
	}
	return msg.Reply{Findings: f}
}

func TestLargeRunsAreReadOneAtATime(t *testing.T) { synctest.Test(t, readMixedRuns) }

func readMixedRuns(t *testing.T) {
	var places []msg.Row
	for n := range 100 {
		places = append(places, msg.Row{Place: msg.Place{Ref: msg.Ref{Kind: "order", Key: fmt.Sprint(n)}}})
	}
	q := msg.Survey{Subject: msg.SubjectRuns, Depth: msg.DepthHeader, FromIndex: true}
	d := new(mixedRuns)
	r := New(Config{Door: d, Now: time.Now})

	rows, err := r.describe(t.Context(), q, slices.Clone(places))
	if err != nil || len(rows) != 100 || len(rows[1].Input.Body) != scan.InputBytesShown {
		t.Errorf("a page: got %d rows and %v, want 100 with the beginnings of their inputs", len(rows), err)
	}

	visited := 0
	err = r.describeEach(t.Context(), q, places, func(row *msg.Row) *msg.Error {
		if row.Ref != places[visited].Ref || len(row.Input.Body) != visited%2*len(largeInput) {
			t.Errorf("visit %d: got %s with %d bytes", visited, row.Ref, len(row.Input.Body))
		}
		visited++
		return nil
	})
	if err != nil || visited != 100 {
		t.Errorf("a pass: got %d rows and %v, want 100", visited, err)
	}

	if d.overlapped.Load() || d.requests.Load() != 2*150 {
		t.Errorf("got %d requests, and overlap is %t; want one for a small run and two for a large one, without overlap", d.requests.Load(), d.overlapped.Load())
	}
}
