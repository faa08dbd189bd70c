package query_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program"
)

// vast is a partition with 20 million entities, of which it counts a million in 3 seconds.
type vast struct {
	translate.Door
	failsFrom time.Time
	slices    chan struct{} // has an element for each slice
}

func (*vast) Describe() program.Description { return program.Description{} }

func (d *vast) Do(ctx context.Context, r *msg.Request) msg.Reply {
	d.slices <- struct{}{}
	<-time.After(3 * time.Second)
	f, key := &msg.Findings{Partitions: 1, Examined: 1e6, Tallies: []msg.Tally{{Kind: "a", Count: 1e6}}}, r.Survey.From.Key+"x"
	switch {
	case ctx.Err() != nil, len(key) == 20 && time.Now().After(d.failsFrom):
		return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "damaged")}
	case len(key) < 20:
		f.Next = msg.Ref{Kind: "a", Key: key}
	}
	return msg.Reply{Findings: f}
}

func TestOverviewOfMillionsIsPromptAndMostlyRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const watched = 2 * time.Hour
		began := time.Now()
		door := &vast{failsFrom: began.Add(watched / 2), slices: make(chan struct{}, 1e4)}
		patient := survey.New(survey.Config{Door: door, Now: time.Now})
		ask := func(r *survey.Reader) (*answer.Overview, *msg.Error) {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			return r.Overview(ctx)
		}
		if o, err := ask(patient.Prompt()); err != nil || !o.Census.Incomplete || o.Census.Counted == 0 {
			t.Fatalf("got %+v and %v, want the beginning of the count", o, err)
		}
		if _, err := ask(patient); err == nil || !strings.Contains(err.Message, "goes on") {
			t.Errorf("got %v, want that the count goes on", err)
		}
		if o, err := patient.Overview(t.Context()); err != nil || o.Entities != 20e6 || len(door.slices) != 20 {
			t.Fatalf("got %+v and %v after %d slices, want all entities from one count", o, err, len(door.slices))
		}
		var o *answer.Overview
		for ; time.Since(began) < watched; <-time.After(10 * time.Second) {
			var err *msg.Error
			if o, err = ask(patient.Prompt()); err != nil || o.Entities != 20e6 || o.Census.Incomplete {
				t.Fatalf("got %+v and %v, want the last count", o, err)
			}
		}
		if busy := time.Duration(len(door.slices)) * 3 * time.Second; busy > watched/10 || o.Census.Problem != "damaged" || o.AsOf.Equal(began) {
			t.Errorf("got %+v of %v after counting for %v, want a later count and the failure of the last, in a tenth of the time", o.Census, o.AsOf, busy)
		}
		if _, err := patient.Overview(t.Context()); err == nil {
			t.Error("got an old count, want the failure")
		}
	})
}
