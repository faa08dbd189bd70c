//go:build integration

package scenarios

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// These tests run indexes without a server: in turns, and as the engine calls them.

type (
	basketKind = holdfast.Entity[string, basket]
	floatRows  = holdfast.Rows[float64, any]
)

func items(b *basket) *holdfast.Map[string, int] { return &b.Items }

// indexedShop returns a shop without reads, with the parts that a function makes for its kind.
func indexedShop(parts func(basketKind) holdfast.Part) *shop {
	s, kind := &shop{entity: newEntity()}, holdfast.NewEntity[basket]("basket")
	change := holdfast.NewUpdate[void, void](kind, "change")
	s.app = holdfast.NewApp("shop", parts(kind), change.Handle(holdfast.Plain(func(ctx *holdfast.UpdateContext[basket]) error { return s.update(ctx) })))
	return s
}

func rootShop(fn func(string, basket, *floatRows)) *shop {
	return indexedShop(func(k basketKind) holdfast.Part { return holdfast.Index(k, holdfast.NewView[float64, any]("v"), 1, fn) })
}

// asEngine calls the only index of a shop for its stored entity.
func (s *shop) asEngine(call view.Call) view.Result {
	d := s.app.Program().Describe()
	call.Index, call.Ref, call.State = &d.Indexes[0], msg.Ref{Kind: "basket", Key: "alice"}, s.entity.snapshot()
	return d.Index(&call)
}

func TestFailedIndexFailsTheTurnAndElsewhereGivesItsReason(t *testing.T) {
	for want, add := range map[string]func(*floatRows){
		"panic: no":            func(*floatRows) { panic("no") },
		"the order is NaN":     func(r *floatRows) { r.Add("g", math.NaN(), 1); r.Add("g", 1, 1) },
		"the group is empty":   func(r *floatRows) { r.Add("", 1, 1) },
		"has 1048576 bytes":    func(r *floatRows) { r.Add(strings.Repeat("g", 1<<20), 1, 1) },
		"is no UTF-8":          func(r *floatRows) { r.Add("\xff", 1, 1) },
		"encode the value":     func(r *floatRows) { r.Add("g", 1, math.Inf(1)) },
		"put less into their ": func(r *floatRows) { r.Add("g", 1, strings.Repeat("v", view.SourceBytesMax)) },
		"1500 rows are too many": func(r *floatRows) {
			for range 1500 {
				r.Add("g", 1, 1)
			}
		},
	} {
		s := rootShop(func(_ string, _ basket, r *floatRows) { add(r) })
		s.update = func(ctx *holdfast.UpdateContext[basket]) error { ctx.State.Items.Put("a", 1); return nil }
		var o *msg.Outcome
		logged := captured(t, func() { o = s.turn("change") })
		if undone(t, o, msg.CodePanic, want); !o.Panicked || o.Rows != nil || len(o.Err.Message) > 300 || !contains(logged, "view=v") {
			t.Errorf("%s: got %.400v, and the log %.400q", want, o, logged)
		}
		s.entity.exists, s.entity.root = true, []byte("{}")
		if r := s.asEngine(view.Call{}); r.Err != nil || len(r.Changes) != 1 || !contains(view.Failure(&r.Changes[0]), want) {
			t.Errorf("%s: got %.400v outside a turn", want, r)
		}
	}
}

func TestIndexSeesTheStateAfterTheTurnAsARebuildDoes(t *testing.T) {
	s := rootShop(func(_ string, b basket, r *floatRows) {
		seen, _ := contents(&holdfast.ReadContext[basket]{State: b})
		r.Add("g", 0, b.Note+seen)
	})
	for _, c := range []struct {
		change func(*basket)
		want   string // empty: the index is not called
	}{
		{func(b *basket) { b.Items.Put("a", 1); b.Items.Put("b", 2); b.Log.Append("x") }, "map[a:1 b:2] 2 [x] 1"},
		{func(b *basket) { b.Note = "n"; b.Items.Delete("a"); b.Log.Append("y") }, "nmap[b:2] 1 [x y] 2"},
		{func(*basket) {}, ""},
		{func(b *basket) { b.Items.Clear(); b.Items.Put("c", 3); b.Log.Clear() }, "nmap[c:3] 1 [] 0"},
	} {
		o := s.do(t, func(ctx *holdfast.UpdateContext[basket]) error { c.change(&ctx.State); return nil })
		if c.want == "" && o.Rows == nil {
			continue
		}
		if rebuilt := s.asEngine(view.Call{}).Changes; len(o.Rows) != 1 || !strings.HasSuffix(string(o.Rows[0].Value), `"`+c.want+`"`) || fmt.Sprint(rebuilt) != fmt.Sprint(o.Rows) {
			t.Errorf("got %+v in the turn and %+v after it, want %q", o.Rows, rebuilt, c.want)
		}
	}
}

func TestIndexOfEntriesRunsOnlyForThoseThatChangedOrAreAskedFor(t *testing.T) {
	var called string
	s := indexedShop(func(k basketKind) holdfast.Part {
		return holdfast.IndexEntries(k, items, holdfast.NewView[float64, any]("v"), 1, func(_, key string, n int, r *floatRows) {
			called += fmt.Sprint(key, n)
			r.Add(key, 0, n)
		})
	})
	for _, c := range []struct {
		change  func(*basket)
		want    string
		sources int
	}{
		{func(b *basket) { b.Items.Put("a", 1); b.Items.Put("b", 1); b.Items.Put("c", 1); b.Items.Put("d", 1) }, "a1b1c1d1", 4},
		{func(b *basket) { b.Note = "n"; b.Log.Append("x") }, "", 0},
		{func(b *basket) { b.Items.Put("b", 2); b.Items.Put("b", 3); b.Items.Delete("a") }, "b3", 2},
	} {
		called = ""
		if o := s.do(t, func(ctx *holdfast.UpdateContext[basket]) error { c.change(&ctx.State); return nil }); called != c.want || len(o.Rows) != c.sources {
			t.Errorf("got the calls %q and %d sources, want %q and %d", called, len(o.Rows), c.want, c.sources)
		}
	}
	called, s.entity.maps["items"]["bb"] = "", []byte(`"no number"`)
	if r := s.asEngine(view.Call{From: "bb", Limit: 2}); called != "c1" || r.Next != "d" || len(r.Changes) != 2 || !contains(view.Failure(&r.Changes[0]), `entry "bb"`) {
		t.Errorf("got the calls %q and %+v, want a slice in which only the unreadable entry fails", called, r)
	}
}

func TestVersionOfAnIndexChangesWithItsNumberAndItsTypes(t *testing.T) {
	versions := map[string]bool{}
	for _, s := range []*shop{versioned[int, string](1), versioned[int, string](2), versioned[time.Time, string](1), versioned[int, account](1), versioned[int, move](1)} {
		versions[s.app.Program().Describe().Indexes[0].Version] = true
	}
	if again := versioned[int, string](1).app.Program().Describe().Indexes[0].Version; len(versions) != 5 || !versions[again] {
		t.Errorf("got %v, and %s for the first one again; want five versions", versions, again)
	}
}

func versioned[O holdfast.Ordered, V any](version int) *shop {
	return indexedShop(func(k basketKind) holdfast.Part {
		return holdfast.Index(k, holdfast.NewView[O, V]("v"), version, func(string, basket, *holdfast.Rows[O, V]) {})
	})
}

func TestValidateReportsMistakesInViews(t *testing.T) {
	none, named := func(string, basket, *floatRows) {}, holdfast.NewView[float64, any]
	s := indexedShop(func(k basketKind) holdfast.Part {
		twice := named("twice")
		return holdfast.Parts{
			holdfast.Index(k, twice, 1, none), holdfast.Index(k, twice, 2, none), holdfast.Index(k, named("twice"), 1, none),
			holdfast.Index(k, holdfast.View[float64, any]{}, 1, none),
			holdfast.Index(basketKind{}, named("zero"), 1, none),
			holdfast.Index(holdfast.NewEntity[basket]("other"), named("foreign"), 1, none),
			holdfast.Index(k, named("a b"), 1, none),
			holdfast.Index(k, named("first"), 0, none),
			holdfast.Index(k, named("nil"), 1, nil),
			holdfast.Index(k, named("option", holdfast.Alias("old")), 1, none),
			holdfast.Index(k, holdfast.NewView[int, chan int]("channel"), 1, func(string, basket, *holdfast.Rows[int, chan int]) {}),
			holdfast.IndexEntries(k, func(b *basket) *holdfast.Map[string, int] { return new(b.Items) }, named("copy"), 1, func(_, _ string, _ int, _ *floatRows) {}),
		}
	})
	wants(t, s.app, "view twice has two indexes of kind basket", "view twice is declared twice", "an index of an undeclared view",
		"view zero: the kind of an index is a zero value", "view foreign: the app does not serve kind other", `view "a b"`,
		"view first: the index of kind basket has version 0", "view nil: a function", "view option: Doc is the only option",
		"view channel: value chan int", "view copy: the Map of IndexEntries is no field")
}

func TestValidateReportsMistakesInAttributes(t *testing.T) {
	w := holdfast.NewWorkflow[void, void]("w")
	holdfast.NewAttribute[void](w, "a")
	holdfast.NewAttribute[int](w, "a")
	holdfast.NewAttribute[chan int](w, "b")
	holdfast.NewAttribute[int](w, "c d")
	wants(t, holdfast.NewApp("app", w.Handle(func(_ *holdfast.WorkflowContext, v void) (void, error) { return v, nil })),
		"attribute a of workflow w has the type Void", "attribute a of workflow w is declared twice", "attribute b of workflow w: chan int", `attribute "c d"`)
}

// setting returns a workflow that sets the attributes b and a to a value, unless that is nil, and waits for a signal.
// With errors.ErrUnsupported it sets an attribute of another workflow.
func setting(value any) holdfast.Part {
	w := holdfast.NewWorkflow[void, void]("w")
	a, b, proceed := holdfast.NewAttribute[any](w, "a"), holdfast.NewAttribute[any](w, "b"), holdfast.NewSignal[void](w, "proceed")
	if value == any(errors.ErrUnsupported) {
		b = holdfast.NewAttribute[any](holdfast.NewWorkflow[void, void]("other"), "b")
	}
	return w.Handle(func(ctx *holdfast.WorkflowContext, _ void) (void, error) {
		if value != nil {
			b.Set(ctx, "replaced")
			b.Set(ctx, value)
			a.Set(ctx, value)
		}
		return proceed.Receive(ctx).Await(ctx)
	})
}

func TestJournalFitsTheCodeWithAndWithoutAttributes(t *testing.T) {
	for _, c := range []struct {
		before, after any
		want          string
	}{{nil, 1, "[{a 1} {b 1}]"}, {1, nil, "[]"}, {1, math.NaN(), `[{b "replaced"}]`}} {
		e := twin(t, false, setting(c.before))
		i := e.Start("w", "a", "null")
		e.Run()
		e.Signal(i, "proceed", "null")
		if o := twin(t, false, setting(c.after)).Program.Turn(t.Context(), e.Next(i)); !o.Ended || len(o.Steps) > 0 || fmt.Sprint(o.Attributes) != c.want {
			t.Errorf("got %+v, want the end with %s", o, c.want)
		}
	}
}

func TestInvalidAttributeParksTheRun(t *testing.T) {
	for reason, value := range map[string]any{
		"": strings.Repeat("x", msg.AttributeBytesMax/2-3),
		"with a the attributes have 4098 bytes, the limit is 4096": strings.Repeat("x", msg.AttributeBytesMax/2-2),
		"encode attribute b: ":                    math.NaN(),
		`attribute b belongs to workflow "other"`: errors.ErrUnsupported,
	} {
		e := twin(t, false, setting(value))
		i := e.Start("w", "a", "null")
		if captured(t, e.Run); !contains(i.Parked, reason) || (reason != "") != contains(i.Parked, "index_test.go") {
			t.Errorf("got the reason %q, want %q with the line", i.Parked, reason)
		}
	}
}
