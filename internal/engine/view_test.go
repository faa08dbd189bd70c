package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/views"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a view has the rows of the present states, and a feed carries them to a copy. Method: a partition that evicts at
// every chance is compared with a model.

// indexForTests makes a row for each entry of a map, for a root or for a run. Its value is the version and the source.
func indexForTests(c *view.Call) (result view.Result) {
	add := func(source string, value []byte, found bool) {
		var list []view.Row
		if found {
			list = []view.Row{{Group: "g", Order: view.Text(string(value)), Value: []byte(c.Index.Version)}}
		}
		change, err := c.Index.Change(source, list)
		if string(value) == "bad" {
			err = errors.New("a bad value")
		}
		if err != nil {
			change = c.Index.Failed(source, err)
		}
		result.Changes = append(result.Changes, change)
	}
	switch fields := c.State.Fields; {
	case c.Run != nil:
		add("", []byte(c.Run.ShownStatus()), true)
	case c.Index.Field == "":
		add("", c.State.Root.Body, true)
	case c.Keys != nil:
		for _, key := range c.Keys {
			if fields == nil {
				add(key, nil, false)
				continue
			}
			value, found := fields.Entry(c.Index.Field, key)
			add(key, value, found)
		}
	case fields != nil:
		fields.Entries(c.Index.Field, func(key string, value []byte) bool {
			if c.Limit > 0 && len(result.Changes) == c.Limit {
				result.Next = key
			} else if key >= c.From {
				add(key, value, true)
			}
			return result.Next == ""
		})
	}
	return result
}

// useIndex starts the rig again with the view "v" over a kind. An empty version removes it.
func (r *rig) useIndex(kind, field, version string) {
	if r.config.Index, r.config.Indexes = indexForTests, nil; version != "" {
		r.config.Indexes = []view.Index{{View: "v", Kind: kind, Field: field, Version: version, Order: view.TypeString}}
	}
	r.restart(nil)
}

func (r *rig) page(q view.Query) (view.Page, *msg.Error) {
	q.View = "v"
	reply := r.call(*q.Request(0))
	if reply.Err != nil {
		return view.Page{}, reply.Err
	}
	page, err := view.DecodePage(reply.Read().Payload.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return page, nil
}

// pages returns all rows of a query, or its error.
func (r *rig) pages(q view.Query) (all []view.Found, _ *msg.Error) {
	for {
		page, err := r.page(q)
		if all = append(all, page.Rows...); !page.More {
			return all, err
		}
		q.Span = q.After(page.Last, q.Reverse)
	}
}

func showRows(list []view.Found) (shown []string) {
	for _, row := range list {
		at, _ := view.ParsePlace(row.Place)
		shown = append(shown, fmt.Sprintf("%s %s/%s %s", at.Order, at.Ref.Key, at.Source, row.Value))
	}
	return shown
}

// found returns the rows of a group, or the code of the error.
func (r *rig) found(group string) string {
	list, err := r.pages(view.Query{Span: view.SpanOf(group, "", ""), Limit: 3})
	if err != nil {
		return err.Code
	}
	return "[" + strings.Join(showRows(list), ", ") + "]"
}

func (r *rig) control(c view.Control) (status view.Status) {
	reply := r.call(*c.Request(0))
	want(r.t, reply, "")
	if err := json.Unmarshal(reply.Payload.Body, &status); err != nil {
		r.t.Fatal(err)
	}
	return status
}

// mirror is the sink of a feed.
type mirror struct {
	rows map[string][]byte
	done msg.Index
}

// follow reads the sealed set, and advances.
func (m *mirror) follow(r *rig) {
	f := r.control(view.Control{Action: view.ActionOpen, Feed: view.Feed{Name: "f", View: "v", ID: "1"}}).Feeds[0]
	if f.Open != m.done {
		list, err := r.pages(view.Query{Span: view.All, Limit: 5, Stale: true, Feed: "f", Open: f.Open})
		if err != nil {
			want(r.t, msg.Reply{Err: err}, msg.CodeUnavailable)
			return
		}
		for _, row := range list {
			if m.rows[row.Place] = row.Value; row.Value == nil {
				delete(m.rows, row.Place)
			}
		}
	}
	m.done = f.Open
	r.control(view.Control{Action: view.ActionAdvance, Feed: f})
}

// caughtUp returns the rows of the mirror when it has all changes.
func (m *mirror) caughtUp(r *rig) (list []view.Found) {
	r.saveAll()
	for range 3 {
		m.follow(r)
	}
	for _, place := range slices.Sorted(maps.Keys(m.rows)) {
		list = append(list, view.Found{Place: place, Value: m.rows[place]})
	}
	return list
}

// viewHistory is a random history of entities with a map.
type viewHistory struct {
	*rig
	random  *rand.Rand
	model   map[[2]string]string // by key and entry
	version int
	mirror  mirror
}

func (h *viewHistory) turn() {
	key, o := string(rune('a'+h.random.IntN(5))), msg.Outcome{}
	forget := func() { maps.DeleteFunc(h.model, func(at [2]string, _ string) bool { return at[0] == key }) }
	for range h.random.IntN(12) {
		c := msg.Change{Kind: msg.ChangePut, Field: "m", Key: fmt.Sprint(h.random.IntN(20)), Value: fmt.Append(nil, "value ", h.random.IntN(9))}
		switch n := h.random.IntN(60); {
		case n == 0:
			c = msg.Change{Kind: msg.ChangeClear, Field: "m"}
			forget()
		case n < 15:
			c.Kind, c.Value = msg.ChangeRemove, nil
			delete(h.model, [2]string{key, c.Key})
		default:
			h.model[[2]string{key, c.Key}] = string(c.Value)
		}
		o.Changes = append(o.Changes, c)
	}
	if o.Delete = h.random.IntN(15) == 0; o.Delete {
		forget()
	}
	h.apply(key, o)
}

func (h *viewHistory) wanted() (list []string) {
	for at, value := range h.model {
		list = append(list, fmt.Sprintf("%s %s/%s %d", value, at[0], at[1], h.version))
	}
	slices.Sort(list)
	return list
}

// check compares the view with the model, unless it is rebuilding.
func (h *viewHistory) check() *msg.Error {
	q := view.Query{Span: view.All, Limit: 1 + h.random.IntN(30), Reverse: h.random.IntN(2) == 0}
	list, err := h.pages(q)
	if err != nil {
		want(h.t, msg.Reply{Err: err}, msg.CodeUnavailable)
		return err
	}
	if q.Reverse {
		slices.Reverse(list)
	}
	count, _ := h.page(view.Query{Span: view.All, Count: true})
	wantText(h.t, "rows and count", fmt.Sprint(h.wanted(), len(h.model)), showRows(list), count.Count)
	return nil
}

func TestViewAndFeedAgreeWithModel(t *testing.T) {
	for seed := range uint64(fulltest.Count(10, 100)) {
		r, d := newRowsRig(t, Limits{})
		h := &viewHistory{rig: r, random: rand.New(rand.NewPCG(seed, 0)), model: map[[2]string]string{}, version: 1, mirror: mirror{rows: map[string][]byte{}}}
		r.useIndex("thing", "m", "1")
		for range 120 {
			switch n := h.random.IntN(40); {
			case n == 0:
				h.version++
				r.useIndex("thing", "m", fmt.Sprint(h.version))
			case n < 3:
				r.restart(nil)
			case n < 8:
				d.stuck = !d.stuck
			case n < 14:
				h.mirror.follow(r)
			case n < 20:
				r.advance(views.SlicePauseBusy)
			default:
				h.turn()
			}
			h.check()
		}
		d.stuck = false
		r.advance(10 * time.Second)
		want(t, msg.Reply{Err: h.check()}, "")
		wantText(t, fmt.Sprint("the mirror of seed ", seed), fmt.Sprint(h.wanted()), showRows(h.mirror.caughtUp(r)))
		r.control(view.Control{Action: view.ActionClose, Feed: view.Feed{Name: "f"}})
		r.useIndex("thing", "m", "")
		r.advance(10 * time.Second)
		r.saveAll()
		wantText(t, "after the removal", "0 0 []", d.count(rows.TableView), d.count(rows.TableChanged), r.control(view.Control{}).Builds)
		r.sameAsLog()
	}
}

func TestRunLeavesViewInTheRecordThatEndsIt(t *testing.T) {
	r, _ := newRowsRig(t, Limits{WorkflowRetention: time.Hour})
	r.useIndex(flow.Name, "", "1")
	r.submitFlow("w", action{Do: "await"})
	running, records := r.found("g"), len(r.log)
	r.call(msg.Request{Operation: msg.OperationTerminate, Target: flowRef("w")})
	terminated, records := r.found("g"), len(r.log)-records
	r.advance(2 * time.Hour)
	wantText(t, "rows", "[running w/ 1] [terminated w/ 1] 1 []", running, terminated, records, r.found("g"))
}

func TestRebuildKeepsVersionsOfStatesAndResumesAfterCrash(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	for n := range 20 {
		r.mustCall(fmt.Sprint(n), "add")
	}
	version := func() msg.Index {
		return r.call(msg.Request{Operation: msg.OperationInspect, Target: ref("7")}).Version
	}
	before := version()
	r.useIndex("thing", "", "1")
	r.advance(views.SlicePauseBusy + views.SlicePause)
	done := r.control(view.Control{}).Builds[0].Done
	stale, _ := r.page(view.Query{Span: view.All, Count: true, Stale: true})
	wantText(t, "within the build", "unavailable true true", r.found("g"), 0 < done && done < 20, stale.Count == done)
	r.restart(nil)
	r.advance(time.Second)
	all, _ := r.page(view.Query{Span: view.All, Count: true})
	wantText(t, "after it", "20 20 true", all.Count, r.control(view.Control{}).Builds[0].Done, version() == before)
}

func TestStartFindsForgottenVersion(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.useIndex("thing", "", "1")
	r.mustCall("a", "add")
	r.restart(nil)
	same := r.control(view.Control{}).Builds[0].Differs
	r.config.Index = func(*view.Call) view.Result { return view.Result{Err: errors.New("other code")} }
	r.restart(nil)
	wantText(t, "keys that differ, and the rows", `"" a [1 a/ 1]`, fmt.Sprintf("%q", same), r.control(view.Control{}).Builds[0].Differs, r.found("g"))
}

func TestSourceThatFailsIsListedUntilItChanges(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.useIndex("thing", "m", "1")
	put := func(value string) string {
		r.apply("a", msg.Outcome{Changes: []msg.Change{{Kind: msg.ChangePut, Field: "m", Key: "e", Value: []byte(value)}}})
		return r.found("g") + r.found("")
	}
	wantText(t, "rows and failures", `[x a/e 1][] [][ a/e "a bad value"] [y a/e 1][] 1`, put("x"), put("bad"), put("y"), len(r.reports))
}

func TestDeclaredViewOutlivesRestartAndLeavesNothing(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.useIndex("thing", "", "")
	r.mustCall("in", "add")
	r.mustCall("out", "add")
	declare := view.Control{Action: view.ActionDeclare, Index: &view.Index{View: "v", Kind: "thing", Prefix: "i", Version: "1", Order: view.TypeString, Declaration: []byte("{}")}}
	r.control(declare)
	r.advance(time.Second)
	records := len(r.log)
	r.control(declare)
	wantText(t, "records of a repeat", "0", len(r.log)-records)
	r.saveAll()
	r.restart(nil)
	r.mustCall("in", "add")
	r.mustCall("out", "add")
	found := r.found("g")
	r.control(view.Control{Action: view.ActionDelete, View: "v"})
	r.advance(time.Second)
	r.saveAll()
	wantText(t, "before and after the deletion", "[2 in/ 1] not_found 0 1", found, r.found("g"), d.count(rows.TableView), d.count(rows.TableHead))
}
