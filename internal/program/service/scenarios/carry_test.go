//go:build integration

package scenarios

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: no version of the code loses data that another one has stored, neither after a
// renamed field nor after a rollback. Method: new, old and new code change one stored
// entity in turn.

type (
	oldPlace struct{ City string }
	newPlace struct{ City, Zip string }
	oldItem  struct {
		Name  string
		Count int
	}
	newItem struct {
		Name  string
		Count int
		Price int
	}
	oldHead struct{ Owner string }
	newHead struct {
		Owner string
		Since time.Time
	}
	oldOrder struct {
		oldHead
		Total  int      `json:"total"`
		Place  oldPlace `json:"place"`
		Lines  []oldItem
		By     map[string]oldItem
		Stock  holdfast.Map[string, oldItem]
		Log    holdfast.List[oldItem]
		Gone   int `json:",omitempty"`
		Cached int `holdfast:"volatile" json:"-"`
	}
	newOrder struct {
		newHead
		Total   int      `json:"total"`
		Settled int      `json:"settled"`
		Place   newPlace `json:"place"`
		Lines   []newItem
		By      map[string]newItem
		Stock   holdfast.Map[string, newItem]
		Log     holdfast.List[newItem]
		Extra   holdfast.Map[string, int]
	}
)

// serving returns an app whose only update runs a function of the test.
func serving[S any](change func(s *S), parts ...any) *holdfast.App {
	var declared []holdfast.HandleOption
	var rest holdfast.Parts
	for _, p := range parts {
		if o, ok := p.(holdfast.HandleOption); ok {
			declared = append(declared, o)
		}
	}
	kind := holdfast.NewEntity[S]("order", declared...)
	for _, p := range parts {
		if o, ok := p.(holdfast.EntityOptions[S]); ok {
			rest = append(rest, kind.Options(o))
		}
	}
	update := holdfast.NewUpdate[holdfast.Void, holdfast.Void](kind, "change")
	return holdfast.NewApp("orders", rest, update.Handle(holdfast.Plain(func(ctx *holdfast.UpdateContext[S]) error {
		change(&ctx.State)
		return nil
	})))
}

// changeBy runs a turn of an app on an entity.
func changeBy(t *testing.T, e *entity, app *holdfast.App) *msg.Outcome {
	t.Helper()
	if err := app.Validate(); err != nil {
		t.Fatal(err)
	}
	turn := turnOn("order", "change", ``, ``)
	turn.State = e.snapshot()
	o := app.Program().Turn(context.Background(), turn)
	if o.Err != nil || o.Fault != "" {
		t.Fatalf("turn: %v %s", o.Err, o.Fault)
	}
	e.apply(o)
	return o
}

func TestARollbackLosesNothing(t *testing.T) {
	e, since := newEntity(), time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	changeBy(t, e, serving(func(s *newOrder) {
		*s = newOrder{newHead: newHead{"alice", since}, Total: 1, Settled: 2, Place: newPlace{"Paris", "75001"},
			Lines: []newItem{{"tea", 1, 10}, {"milk", 2, 20}}, By: map[string]newItem{"a": {"tea", 1, 10}}}
		s.Stock.Put("tea", newItem{"tea", 5, 10})
		s.Log.Append(newItem{"tea", 1, 10}, newItem{"milk", 2, 20}, newItem{"egg", 3, 30})
		s.Extra.Put("x", 7)
	}))
	changeBy(t, e, serving(func(s *oldOrder) {
		s.Total, s.Owner, s.Place.City = 11, "bob", "Rome"
		s.Lines[0].Count = 9
		s.By["a"] = oldItem{"tea", 8}
		item, _ := s.Stock.Get("tea")
		item.Count--
		s.Stock.Put("tea", item)
		var kept []oldItem // the list is written again without its first item
		for item := range s.Log.All() {
			kept = append(kept, item)
		}
		s.Log.Clear()
		s.Log.Append(kept[1:]...)
	}))
	changeBy(t, e, serving(func(s *newOrder) {
		stock, _ := s.Stock.Get("tea")
		extra, _ := s.Extra.Get("x")
		var log []newItem
		for item := range s.Log.All() {
			log = append(log, item)
		}
		got := fmt.Sprint(s.Owner, s.Since.Equal(since), s.Total, s.Settled, s.Place, s.Lines, s.By, stock, log, extra)
		if want := "bobtrue 11 2 {Rome 75001} [{tea 9 10} {milk 2 20}] map[a:{tea 8 10}] {tea 4 10} [{milk 2 20} {egg 3 30}] 7"; got != want {
			t.Errorf("after old code:\n got %s\nwant %s", got, want)
		}
	}))
}

func TestARenamedFieldKeepsItsValueUntilItIsDropped(t *testing.T) {
	type before struct{ Paid int }
	type after struct{ Settled int }
	e := newEntity()
	changeBy(t, e, serving(func(s *before) { s.Paid = 5 }))
	changeBy(t, e, serving(func(s *after) { s.Settled = 1 }))
	if string(e.root) != `{"Paid":5,"Settled":1}` {
		t.Errorf("stored %s", e.root)
	}
	o := changeBy(t, e, serving(func(*after) {}))
	if string(o.Root.Body) != `{"Paid":5,"Settled":1}` {
		t.Errorf("a turn that changes nothing writes %s", o.Root.Body)
	}
	changeBy(t, e, serving(func(*after) {}, holdfast.Drops("Paid")))
	if string(e.root) != `{"Settled":1}` {
		t.Errorf("after Drops: %s", e.root)
	}
}

func TestADroppedMapIsCleared(t *testing.T) {
	type before struct {
		N     int
		Lines holdfast.Map[string, int]
		Kept  holdfast.List[int]
	}
	type after struct{ N int }
	e := newEntity()
	changeBy(t, e, serving(func(s *before) { s.Lines.Put("a", 1); s.Kept.Append(2) }))
	changeBy(t, e, serving(func(s *after) { s.N = 1 }))
	if len(e.maps["Lines"]) != 1 || len(e.lists["Kept"]) != 1 {
		t.Errorf("code without the fields has changed them: %v %v", e.maps, e.lists)
	}
	changeBy(t, e, serving(func(*after) {}, holdfast.Drops("Lines")))
	if len(e.maps["Lines"]) != 0 || len(e.lists["Kept"]) != 1 || string(e.root) != `{"N":1,"Kept":null}` {
		t.Errorf("after Drops: %v %v %s", e.maps, e.lists, e.root)
	}
}

func TestMachinesKeepUnknownData(t *testing.T) {
	type data struct{ N int }
	m := holdfast.NewMachine[data]("order")
	open, change := m.State("open"), holdfast.NewMessage[holdfast.Void](m, "change")
	app := holdfast.NewApp("orders", m.Handle(open.When(change.Do(func(m *holdfast.MachineContext[data], _ holdfast.Void) error {
		m.Data.N++
		return nil
	}))))
	e := newEntity()
	e.exists, e.root = true, []byte(`{"stack":["open"],"data":{"N":1,"Later":[1,2]}}`)
	changeBy(t, e, app)
	if want := `{"stack":["open"],"data":{"N":2,"Later":[1,2]}}`; string(e.root) != want {
		t.Errorf("got %s, want %s", e.root, want)
	}
}

func TestInvalidDropsAreReported(t *testing.T) {
	type state struct {
		N     int
		Lines holdfast.Map[string, struct{ Count int }]
	}
	for path, says := range map[string]string{"N": "the type has a field N", "Old.Part": "no field Old", "Lines.Count": "has a field"} {
		if err := serving(func(*state) {}, holdfast.Drops(path)).Validate(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("Drops(%q): got %v, want an error that says %q", path, err, says)
		}
	}
	if err := serving(func(*state) {}, holdfast.Drops("Lines.Price", "Old")).Validate(); err != nil {
		t.Error(err)
	}
}

type (
	pricedV1 struct{ Euros int }
	priced   struct{ Cents int }
	stockV1  struct {
		Prices holdfast.Map[string, pricedV1]
		Log    holdfast.List[pricedV1]
	}
	stock struct {
		Total  int
		Prices holdfast.Map[string, priced]
		Log    holdfast.List[priced]
	}
)

func TestMigrateReachesMapsAndLists(t *testing.T) {
	e := newEntity()
	changeBy(t, e, serving(func(s *stockV1) { s.Prices.Put("tea", pricedV1{2}); s.Log.Append(pricedV1{3}) }))
	migrate := func(_ int, state []byte) (s stock, err error) {
		var old stockV1
		err = json.Unmarshal(state, &old)
		for key, p := range old.Prices.All() {
			s.Prices.Put(key, priced{p.Euros * 100})
			s.Total += p.Euros * 100
		}
		for p := range old.Log.All() {
			s.Log.Append(priced{p.Euros * 100})
		}
		return s, err
	}
	options := holdfast.EntityOptions[stock]{Version: 1, Migrate: migrate}
	for range 2 {
		changeBy(t, e, serving(func(s *stock) {
			tea, _ := s.Prices.Get("tea")
			for p := range s.Log.All() {
				if got := fmt.Sprint(s.Total, tea, s.Prices.Len(), p, s.Log.Len()); got != "200 {200} 1 {300} 1" {
					t.Errorf("got %s", got)
				}
			}
		}, options))
	}
}

// migrating converts an entry, and counts the conversions.
func migrating(count *int) holdfast.EntityOptions[stock] {
	return holdfast.EntityOptions[stock]{Version: 2, MigrateEntry: func(version int, field string, entry []byte) (any, error) {
		*count++
		var old pricedV1
		if err := json.Unmarshal(entry, &old); err != nil || version != 0 || field != "Prices" && field != "Log" {
			return nil, fmt.Errorf("version %d of %s: %w", version, field, err)
		}
		return priced{old.Euros * 100}, nil
	}}
}

func TestAMillionEntriesAreMigratedAsTheyAreRead(t *testing.T) {
	entries := fulltest.Count(50_000, 1_000_000)
	e, count := newEntity(), 0
	e.exists, e.root = true, []byte(`{"Prices":null,"Log":null}`)
	e.maps["Prices"] = make(map[string][]byte, entries)
	for i := range entries {
		e.maps["Prices"][fmt.Sprint(i)] = []byte(`{"Euros":1}`)
	}
	e.lists["Log"] = [][]byte{[]byte(`{"Euros":3}`)}
	options := migrating(&count)
	o := changeBy(t, e, serving(func(s *stock) {
		first, _ := s.Prices.Get("0")
		first.Cents++
		s.Prices.Put("0", first)
		s.Log.Append(priced{5})
	}, options))
	if count > 2 || len(o.Changes) != 2 {
		t.Errorf("one entry of a million was changed: %d were migrated, %d written", count, len(o.Changes))
	}
	const some = 1000 // more would only take time
	changeBy(t, e, serving(func(s *stock) {
		sum, read, log := 0, 0, ""
		for _, p := range s.Prices.All() {
			if sum, read = sum+p.Cents, read+1; read == some {
				break
			}
		}
		for p := range s.Log.All() {
			log += fmt.Sprint(p)
		}
		if sum != some*100+1 || log != "{300}{5}" || s.Prices.Len() != entries {
			t.Errorf("the sum is %d, the log %s, and there are %d", sum, log, s.Prices.Len())
		}
	}, options))
	if entry := strings.TrimSpace(string(e.maps["Prices"]["0"])); entry != `{"Cents":101}` {
		t.Errorf("stored %s", entry)
	}
}

func TestAnEntryThatCannotBeMigratedIsAFault(t *testing.T) {
	e := newEntity()
	e.exists, e.root = true, []byte(`{}`)
	e.maps["Prices"] = map[string][]byte{"a": []byte(`{"Euros":"x"}`)}
	count := 0
	turn := turnOn("order", "change", ``, ``)
	turn.State = e.snapshot()
	o := serving(func(s *stock) { s.Prices.Get("a") }, migrating(&count)).Program().Turn(context.Background(), turn)
	if !strings.Contains(o.Fault, `field Prices, entry "a": migrate from version 0`) {
		t.Errorf("got %+v", o)
	}
}

// BenchmarkTurnNested asks: how long does a turn take whose state encoding/json has to
// decode, without unknown members?
func BenchmarkTurnNested(b *testing.B) {
	program := serving(func(s *oldOrder) { s.Total++ }).Program()
	t := turnOn("order", "change", ``, `{"Owner":"a","total":1,"place":{"City":"x"},"Lines":[{"Name":"tea","Count":1},{"Name":"milk","Count":2}],"By":{"a":{"Name":"tea","Count":1}},"Stock":null,"Log":null}`)
	b.ReportAllocs()
	for b.Loop() {
		if o := program.Turn(context.Background(), t); o.Err != nil || o.Fault != "" {
			b.Fatal(o.Err, o.Fault)
		}
	}
}
