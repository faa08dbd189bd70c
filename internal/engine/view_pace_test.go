package engine

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/views"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

func TestSlowIndexDelaysNeitherRequestsNorOtherBuilds(t *testing.T) {
	const things = 20
	r, _ := newRowsRig(t, Limits{})
	for n := range things {
		r.mustCall(fmt.Sprint(n), "add")
	}
	slowCalls := map[msg.Time]int{} // by the time of their slice
	r.config.Index = func(c *view.Call) view.Result {
		result := indexForTests(c)
		if c.Index.View == "slow" {
			result.Took = 5 * views.SliceTime
			slowCalls[r.now]++
		}
		return result
	}
	r.config.Indexes = nil
	for _, name := range []string{"slow", "v"} {
		r.config.Indexes = append(r.config.Indexes, view.Index{View: name, Kind: "thing", Version: "1", Order: view.TypeString})
	}
	r.restart(nil)
	for r.control(view.Control{}).Builds[1].Running {
		r.advance(views.SlicePause)
	}
	page, err := r.page(view.Query{Span: view.All, Count: true})
	wantText(t, "the quick view, and the slow one's progress", "20 <nil> 1", page.Count, err, r.control(view.Control{}).Builds[0].Done)
	r.advance(10 * time.Second)
	wantText(t, "slices of the slow build, and whether it runs", "20 false", len(slowCalls), r.control(view.Control{}).Builds[0].Running)
}

// A deployment whose index fails must not cost the rows, which are right again after its rollback.
func TestSampleIsOutdatedOnlyIfTheIndexMakesRows(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.config.CodeVersion = "a"
	r.useIndex("thing", "", "1")
	r.mustCall("a", "add")
	isOutdatedWith := func(index view.Func) bool {
		r.config.Index = index
		r.restart(nil)
		return r.control(view.Control{}).Builds[0].Outdated
	}
	same := isOutdatedWith(indexForTests)
	failing := isOutdatedWith(func(*view.Call) view.Result { return view.Result{Err: errors.New("broken")} })
	calls := 0
	unstable := isOutdatedWith(func(c *view.Call) view.Result {
		calls++
		c.State.Root.Body = fmt.Append(nil, "other", calls/8) // as the order of a small map
		return indexForTests(c)
	})
	changed := isOutdatedWith(func(c *view.Call) view.Result {
		c.State.Root.Body = []byte("other")
		return indexForTests(c)
	})
	rebuilt := r.control(view.Control{Action: view.ActionRebuild, View: "v"}).Builds[0].Outdated
	wantText(t, "same, failing, unstable, changed, rebuilt", "false false false true false", same, failing, unstable, changed, rebuilt)
}
