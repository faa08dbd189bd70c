package translate

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// oneParent is a partition with one run. It counts the periods that it is asked for.
type oneParent struct {
	Door
	started  msg.Time
	hasIndex bool // otherwise the run is in the second slice
	searches int
}

var theParent = msg.Ref{Kind: "order", Key: "7"}

func (d *oneParent) Do(_ context.Context, r *msg.Request) msg.Reply {
	q, f := r.Survey, &msg.Findings{Partitions: 1}
	if q.From.Kind == "" {
		d.searches++
	}
	switch {
	case !d.hasIndex && q.From.Kind == "":
		f.Next = theParent
	case q.SelectsParent(theParent) && d.started >= q.Since && (q.Until == 0 || d.started <= q.Until):
		f.Rows = []msg.Row{{Place: msg.Place{Time: d.started, Ref: theParent}}}
	}
	return msg.Reply{Findings: f}
}

func TestSearchForAParentWidensFromTheStartOfItsChild(t *testing.T) {
	child := msg.Time(1000 * time.Hour)
	for name, c := range map[string]struct {
		parent   oneParent
		wanted   msg.Ref
		searches int
	}{
		"just before":      {oneParent{started: child - 1, hasIndex: true}, theParent, 1},
		"restarted later":  {oneParent{started: child.Add(time.Minute), hasIndex: true}, theParent, 3},
		"weeks before":     {oneParent{started: 1, hasIndex: true}, theParent, 4},
		"expired":          {oneParent{started: child, hasIndex: true}, msg.Ref{Kind: "order", Key: "8"}, 4},
		"without an index": {oneParent{started: 1}, theParent, 2},
	} {
		s := NewParents(&c.parent, nil).search
		starter := msg.StarterOf(c.wanted)
		s.want(&msg.Workflow{Starter: starter, StartedAt: child})

		got, err := s.find(t.Context(), &c.parent, starter)

		if err != nil || (got == theParent) != (c.wanted == theParent) || c.parent.searches != c.searches {
			t.Errorf("%s: got %v, %v after %d searches, want %d", name, got, err, c.parent.searches, c.searches)
		}
	}
}
