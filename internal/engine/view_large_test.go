package engine

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Each entry fits into a record with its rows, except for one, but the entries of a slice do not.
func TestBuildTakesFewerEntriesIfTheirRowsAreLarge(t *testing.T) {
	r, _ := newRowsRig(t, Limits{RecordBytesMax: 400})
	for n, c := range puts(0, 8) {
		if n == 0 {
			c.Value = []byte(strings.Repeat("x", 250))
		}
		r.apply("a", msg.Outcome{Changes: []msg.Change{c}})
	}
	r.useIndex("thing", "m", strings.Repeat("1", 130))
	r.advance(time.Second)
	all, _ := r.page(view.Query{Span: view.All, Count: true})
	failed, _ := r.pages(view.Query{Span: view.SpanOf("", "", "")})
	wantText(t, "rows and failures", "7 1", all.Count, len(failed))
	r.apply("a", msg.Outcome{Changes: []msg.Change{{Kind: msg.ChangeRemove, Field: "m", Key: "0"}}})
	wantText(t, "failures after the removal of the large entry", "[]", r.found(""))
}

func TestDeletingLargeMapInMemoryLeavesItsSavedRowsToTheBatch(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	d.keep = math.MaxInt
	r.useIndex("thing", "m", "1")
	r.apply("a", msg.Outcome{Changes: puts(0, 100)})
	m := mirror{rows: map[string][]byte{}}
	before := len(m.caughtUp(r))
	r.saveAll()
	d.stuck = true
	r.apply("a", msg.Outcome{Changes: []msg.Change{{Kind: msg.ChangePut, Field: "m", Key: "7", Value: []byte("unsaved")}}})
	r.apply("a", msg.Outcome{Changes: append([]msg.Change{{Kind: msg.ChangeClear, Field: "m"}}, puts(3, 4)...)})
	const left = "[a value of some length a/3 1]"
	wantText(t, "before the batch", "100 true "+left, before, d.owner.cache.views.Bytes() < 2000, r.found("g"))
	d.stuck = false
	r.saveAll()
	wantText(t, "after it", "1 "+left+" "+left, d.count(rows.TableView), r.found("g"), showRows(m.caughtUp(r)))
	r.sameAsLog()
}
