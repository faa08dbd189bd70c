package survey

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// LIKE and GLOB make a bound of each beginning of a time.
func TestPeriodHasEachTimeWithinTheBoundsOfItsText(t *testing.T) {
	var times []time.Time
	for at := time.Date(2026, 1, 1, 0, 0, 0, 999_999, time.UTC); at.Year() < 2027; at = at.Add(247*time.Hour + 7*time.Minute + 13_123*time.Millisecond) {
		times = append(times, at, at.Truncate(24*time.Hour).Add(time.Hour))
	}

	for _, bound := range times {
		for length := range len(TimeLayout) + 1 {
			text := bound.Format(TimeLayout)[:length]
			s := Selection{Comparisons: []Comparison{{Column: startedAt, Operator: "=", Text: text}}}
			since, until := s.period(startedAt)
			for _, at := range times {
				shown, stored := at.Format(TimeLayout), msg.TimeOf(at)
				if (shown >= text && stored < since) || (shown <= text && until != 0 && stored > until) {
					t.Fatalf("the bound %q leaves out %s", text, shown)
				}
			}
		}
	}
}

// manyRuns is a partition with 500 runs, which counts those that are read.
type manyRuns struct {
	translate.Door
	read atomic.Int64
}

func (d *manyRuns) Do(_ context.Context, r *msg.Request) msg.Reply {
	q, f := r.Survey, &msg.Findings{Partitions: 1}
	if q.Key != "" {
		d.read.Add(1)
		f.Rows = []msg.Row{{Place: msg.Place{Ref: msg.Ref{Kind: q.Kind, Key: q.Key}}, Detail: new(msg.Detail)}}
	}
	for n := 0; n < 500 && q.Key == ""; n++ {
		f.Rows = append(f.Rows, msg.Row{Place: msg.Place{Ref: msg.Ref{Kind: "order", Key: fmt.Sprint(n)}}})
	}
	return msg.Reply{Findings: f}
}

func TestPassThroughTheIndexReadsFewRunsAhead(t *testing.T) {
	for depth, aheadMax := range map[msg.Depth]int64{msg.DepthHeader: requestsMax, msg.DepthAll: 8} {
		d := new(manyRuns)
		var visited, ahead int64

		err := New(Config{Door: d, Now: time.Now}).readIndex(t.Context(), msg.Survey{Subject: msg.SubjectRuns, Depth: depth}, AnyOrder, func(*msg.Row) *msg.Error {
			ahead = max(ahead, d.read.Load()-visited)
			visited++
			return nil
		})

		if err != nil || visited != 500 || ahead > aheadMax {
			t.Errorf("depth %d: got %d runs, %d at a time, and %v; want 500, at most %d at a time", depth, visited, ahead, err, aheadMax)
		}
	}
}
