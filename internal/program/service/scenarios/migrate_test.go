//go:build integration

package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Goal: a state is the value that its migrations have returned, for each reader, however lazily they run.
// Method: versions of one kind are deployed in turn. The data of release 0.4.0 is written out entry by entry.

type (
	inMap   struct{ Items holdfast.Map[string, int] }
	inList  struct{ Items holdfast.List[int] }
	inGoMap struct{ Items map[string]int }
	inMaps  struct{ Items, Paid holdfast.Map[string, int] }
	inLists struct{ Items, Paid holdfast.List[int] }
)

// shelfApp has one kind. Its update "patch" sets the fields in its input, and "show" returns the state.
func shelfApp[S any](o holdfast.EntityOptions[S], opts ...holdfast.HandleOption) *holdfast.App {
	return holdfast.NewApp("shelves", shelfParts(holdfast.NewEntity[S]("shelf", opts...), o))
}

func shelfParts[S any](kind holdfast.Entity[string, S], o holdfast.EntityOptions[S]) holdfast.Parts {
	poke := holdfast.NewEvent("poke", func(key string) []holdfast.Ref { return []holdfast.Ref{kind.Ref(key)} })
	return holdfast.Parts{kind.Options(o),
		holdfast.On(kind, poke, func(*holdfast.EventContext[S], string) error { return nil }),
		holdfast.NewUpdate[json.RawMessage, holdfast.Void](kind, "patch").Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[S], patch json.RawMessage) error {
			return json.Unmarshal(patch, &ctx.State)
		})),
		holdfast.NewRead[holdfast.Void, S](kind, "show").Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[S]) (S, error) { return ctx.State, nil })),
	}
}

const (
	patchShelf = "POST entities/shelf/k/patch "
	touchShelf = patchShelf + "{}"
	showShelf  = "POST entities/shelf/k/show"
)

// migrates returns options whose Migrate decodes the older state as an Old.
func migrates[Old, S any](version int, convert func(from int, old *Old, s *S)) holdfast.EntityOptions[S] {
	return holdfast.EntityOptions[S]{Version: version, Migrate: func(from int, state []byte) (s S, err error) {
		var old Old
		if err = json.Unmarshal(state, &old); err == nil {
			convert(from, &old, &s)
		}
		return s, err
	}}
}

func copies[S any](version int) holdfast.EntityOptions[S] {
	return migrates(version, func(_ int, old, s *S) { *s = *old })
}

// wantShelf wants one state from a read and from GET, before and after an update that changes nothing.
func (d *deployment) wantShelf(want string) {
	d.t.Helper()
	for _, next := range []string{touchShelf, showShelf} {
		if _, got := d.ask(showShelf); !sameJSON(got, want) {
			d.t.Errorf("a read gets %s, want %s", got, want)
		}
		d.wantShown("shelf/k", want)
		d.does(next)
	}
}

func movesToPaid(_ int, old *inMap, s *inMaps) {
	for key, n := range old.Items.All() {
		s.Paid.Put(key, n)
	}
}

func TestAMapThatMigrateLeavesEmptyIsEmpty(t *testing.T) {
	for _, first := range []string{showShelf, `POST events/poke "k"`} {
		deployed(t, func(d *deployment) {
			d.deploy(shelfApp(holdfast.EntityOptions[inMap]{}))
			d.does(patchShelf + `{"Items":{"a":5}}`)
			d.deploy(shelfApp(migrates(1, movesToPaid)))
			d.does(first)
			d.wantShelf(`{"Items":{},"Paid":{"a":5}}`)
		})
	}
}

func TestAListThatMigrateLeavesEmptyIsEmpty(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(shelfApp(holdfast.EntityOptions[inList]{}))
		d.does(patchShelf + `{"Items":[5,6]}`)
		d.deploy(shelfApp(migrates(1, func(_ int, old *inList, s *inLists) { s.Paid = old.Items })))
		d.wantShelf(`{"Items":[],"Paid":[5,6]}`)
	})
}

func TestAMachineHasOnlyTheDataThatMigrateReturns(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(patchedMachine(holdfast.EntityOptions[inMap]{}))
		d.does(`POST entities/shelf/k/patch/send {"Items":{"a":5}}`)
		d.deploy(patchedMachine(migrates(1, movesToPaid)))
		for range 2 {
			d.wantShown("shelf/k", `{"stack":["only"],"data":{"Items":{},"Paid":{"a":5}}}`)
			s, _, err := holdfast.NewMachine[inMaps]("shelf").Inspect(d.client(), "k")
			if err != nil || s.Data.Items.Len() != 0 || s.Data.Paid.Len() != 1 {
				d.t.Errorf("Inspect: got %d items, %d paid and %v, want 0 and 1", s.Data.Items.Len(), s.Data.Paid.Len(), err)
			}
			d.does(`POST entities/shelf/k/patch/send {}`)
		}
	})
}

func patchedMachine[S any](o holdfast.EntityOptions[S]) *holdfast.App {
	m := holdfast.NewMachine[S]("shelf")
	patch := holdfast.NewMessage[json.RawMessage](m, "patch").Do(func(m *holdfast.MachineContext[S], patch json.RawMessage) error {
		return json.Unmarshal(patch, &m.Data)
	})
	return holdfast.NewApp("shelves", m.Options(o), m.Handle(m.State("only").When(patch)))
}

func TestAViewFollowsTheEntriesThatMigrateMoves(t *testing.T) {
	view := holdfast.NewView[int, int]("items")
	app := func(o holdfast.EntityOptions[inMaps]) *holdfast.App {
		kind := holdfast.NewEntity[inMaps]("shelf")
		return holdfast.NewApp("shelves", shelfParts(kind, o), holdfast.IndexEntries(kind, func(s *inMaps) *holdfast.Map[string, int] { return &s.Items }, view, 1,
			func(_, _ string, n int, rows *holdfast.Rows[int, int]) { rows.Add("all", n, n) }))
	}
	deployed(t, func(d *deployment) {
		d.deploy(app(holdfast.EntityOptions[inMaps]{}))
		d.does(patchShelf + `{"Items":{"a":5,"b":1}}`)
		d.deploy(app(migrates(1, func(_ int, _, s *inMaps) { s.Paid.Put("a", 5) })))
		d.does(touchShelf)
		if count, err := view.Count(d.client(), "all", holdfast.Span[int]{}); count != 0 || err != nil {
			d.t.Errorf("got %d rows and %v, want none", count, err)
		}
	})
}

func TestASecondMigrationGetsTheDataOfTheFirst(t *testing.T) {
	for _, newer := range []string{`{"a":6,"b":7}`, `null`} {
		deployed(t, func(d *deployment) {
			d.deploy(shelfApp(holdfast.EntityOptions[inMap]{}))
			d.does(patchShelf + `{"Items":{"a":5}}`)
			d.deploy(shelfApp(copies[inGoMap](1)))
			d.does(patchShelf + `{"Items":` + newer + `}`)
			d.wantShelf(`{"Items":` + newer + `}`)
			d.deploy(shelfApp(copies[inGoMap](2)))
			d.wantShelf(`{"Items":` + newer + `}`)
			d.deploy(shelfApp(copies[inMap](3)))
			d.wantShelf(`{"Items":` + newer + `}`)
		})
	}
}

func TestMigrateTurnsAListIntoAMapOfTheSameName(t *testing.T) {
	options := migrates(1, func(_ int, old *inList, s *inMap) {
		for n := range old.Items.All() {
			s.Items.Put(fmt.Sprint("k", n), n)
		}
	})
	withEntries := options
	withEntries.MigrateEntry = timesHundred
	for _, o := range []holdfast.EntityOptions[inMap]{options, withEntries} {
		deployed(t, func(d *deployment) {
			d.deploy(shelfApp(holdfast.EntityOptions[inList]{}))
			d.does(patchShelf + `{"Items":[5]}`)
			d.deploy(shelfApp(o))
			d.wantShelf(`{"Items":{"k5":5}}`)
		})
	}
}

func TestAFieldOfAnotherSortIsNeverReadAsEmpty(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(shelfApp(holdfast.EntityOptions[inMap]{}))
		d.does(patchShelf + `{"Items":{"a":5}}`)
		d.deploy(shelfApp(holdfast.EntityOptions[inList]{}))
		d.want(showShelf, http.StatusServiceUnavailable, "between Map and List")
		d.deploy(shelfApp(holdfast.EntityOptions[inGoMap]{}))
		d.wantShelf(`{"Items":{"a":5}}`)
		d.does(patchShelf + `{"Items":null}`)
		d.wantShelf(`{"Items":null}`)
	})
}

func timesHundred(_ int, _ string, entry []byte) (any, error) {
	var euros int
	err := json.Unmarshal(entry, &euros)
	return euros * 100, err
}

// centsOfAll is version 2. It converts the euros of version 0, and copies the cents of version 1.
var centsOfAll = migrates(2, func(from int, old, s *inMap) {
	for key, n := range old.Items.All() {
		if from == 0 {
			n *= 100
		}
		s.Items.Put(key, n)
	}
})

func TestAnEntryNeverReachesCodeWithoutItsConversion(t *testing.T) {
	lazy := holdfast.EntityOptions[inMap]{Version: 1, MigrateEntry: timesHundred}
	for name, next := range map[string]holdfast.EntityOptions[inMap]{"a later Migrate": centsOfAll, "the same version": {Version: 1}} {
		t.Run(name, func(t *testing.T) {
			deployed(t, func(d *deployment) {
				d.deploy(shelfApp(holdfast.EntityOptions[inMap]{}))
				d.does(patchShelf + `{"Items":{"a":5}}`)
				d.deploy(shelfApp(lazy))
				d.wantShelf(`{"Items":{"a":500}}`)
				d.deploy(shelfApp(next))
				d.want(showShelf, http.StatusServiceUnavailable, "an entry of version 0 was never converted to version 1")
				d.want("GET entities/shelf/k", http.StatusOK, `"unreadable":`, "never converted")
				d.deploy(shelfApp(lazy))
				d.does(patchShelf + `{"Items":{"a":500}}`)
				d.deploy(shelfApp(next))
				d.wantShelf(`{"Items":{"a":500}}`)
			})
		})
	}
}

func TestEntriesThatMigrateCopiesHaveItsVersion(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(shelfApp(holdfast.EntityOptions[inMap]{}))
		d.does(patchShelf + `{"Items":{"a":5}}`)
		d.deploy(shelfApp(copies[inMap](1)))
		d.does(touchShelf)
		d.deploy(shelfApp(holdfast.EntityOptions[inMap]{Version: 2, MigrateEntry: func(version int, _ string, _ []byte) (any, error) { return version, nil }}))
		d.wantShelf(`{"Items":{"a":1}}`)
	})
}

func TestMigrateWritesOnlyTheDifferencesOfALargeMap(t *testing.T) {
	e := newEntity()
	changeBy(t, e, serving(func(s *inMap) {
		for n := range 5000 {
			s.Items.Put(fmt.Sprint(n), n)
		}
	}))
	for version := 1; version <= 2; version++ {
		options := migrates(version, func(from int, old, s *inMap) {
			*s = *old
			s.Items.Delete(fmt.Sprint("499", version))
		})
		if o := changeBy(t, e, serving(func(*inMap) {}, options)); len(o.Changes) != 1 || len(e.maps["Items"]) != 5000-version {
			t.Errorf("version %d: got %d changes and %d entries, want 1 and %d", version, len(o.Changes), len(e.maps["Items"]), 5000-version)
		}
	}
}

func TestMigrateEntryConvertsTheEntriesFromOnCreate(t *testing.T) {
	create := func(*holdfast.InitContext) (s inMap, _ error) {
		s.Items.Put("a", 5)
		return s, nil
	}
	for _, o := range []holdfast.EntityOptions[inMap]{{Version: 1}, copies[inMap](1)} {
		o.OnCreate, o.MigrateEntry = create, timesHundred
		deployed(t, func(d *deployment) {
			d.deploy(shelfApp(holdfast.EntityOptions[inMap]{OnCreate: create}))
			d.want(patchShelf+"7", http.StatusInternalServerError) // it fails after OnCreate, so the entries stay in the root
			d.deploy(shelfApp(o))
			d.wantShelf(`{"Items":{"a":500}}`)
		})
	}
}

func TestInspectAndWatchMigrateOrFail(t *testing.T) {
	type euros struct{ Euros int }
	type cents struct{ Cents int }
	prices := holdfast.NewEntity[cents]("shelf")
	deployed(t, func(d *deployment) {
		d.deploy(shelfApp(holdfast.EntityOptions[euros]{}))
		d.does(patchShelf + `{"Euros":5}`)
		d.deploy(shelfApp(migrates(1, func(_ int, old *euros, s *cents) { s.Cents = 100 * old.Euros })))
		if s, _, err := prices.Inspect(d.client(), "k"); s.Cents != 500 || err != nil {
			d.t.Errorf("Inspect: got %v and %v, want 500", s, err)
		}
		for seen, err := range prices.Watch(d.client(), "k") {
			if seen.State.Cents != 500 || err != nil {
				d.t.Errorf("Watch: got %v and %v, want 500", seen, err)
			}
			break
		}
		d.want("GET entities/shelf?details=true", http.StatusOK, "Cents", "500")
		for _, migrate := range []func(int, []byte) (cents, error){
			func(int, []byte) (cents, error) { return cents{}, errors.New("no such luck") },
			func(int, []byte) (cents, error) { panic("no such luck") },
		} {
			d.deploy(shelfApp(holdfast.EntityOptions[cents]{Version: 1, Migrate: migrate}))
			if s, _, err := prices.Inspect(d.client(), "k"); err == nil || !strings.Contains(err.Error(), "no such luck") {
				d.t.Errorf("Inspect: got %v and %v, want the error of Migrate", s, err)
			}
			d.want("GET entities/shelf/k", http.StatusOK, `"state":{"Euros":5}`, `"unreadable":`)
		}
	})
}

func TestInspectionShowsAnUnknownMemberBesideEntriesThatMayBeMigrated(t *testing.T) {
	type older struct{ Size int }
	type newer struct{ Size, Weight int }
	type shelf[Box any] struct {
		Boxes map[int]Box
		Items holdfast.Map[string, int]
	}
	deployed(t, func(d *deployment) {
		d.deploy(shelfApp(holdfast.EntityOptions[shelf[newer]]{Version: 1, MigrateEntry: keepEntry}))
		d.does(patchShelf + `{"Boxes":{"1":{"Size":2,"Weight":3}},"Items":{"a":5}}`)
		d.deploy(shelfApp(holdfast.EntityOptions[shelf[older]]{Version: 1, MigrateEntry: keepEntry}))
		d.wantShown("shelf/k", `{"Boxes":{"1":{"Size":2,"Weight":3}},"Items":{"a":5}}`)
	})
}

func keepEntry(_ int, _ string, entry []byte) (any, error) { return json.RawMessage(entry), nil }

func TestARollbackDoesNotAskForMigrate(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(shelfApp(copies[inMap](2)))
		d.does(touchShelf)
		d.deploy(shelfApp(copies[inMap](1)))
		d.want(showShelf, http.StatusServiceUnavailable, "deploy that code again, since Migrate reads only older versions")
	})
}

// storedBefore returns an entity as release 0.4.0 has stored it. An entry of version 1 ends with a tab.
func storedBefore(version uint32, root string, fields map[string]map[string]string) *entity {
	e := newEntity()
	e.exists, e.version, e.root = true, version, []byte(root)
	for name, entries := range fields {
		e.maps[name] = map[string][]byte{}
		for key, entry := range entries {
			e.maps[name][key] = []byte(entry)
		}
	}
	return e
}

// flawsOf returns the findings of a check of one state.
func flawsOf(t *testing.T, app *holdfast.App, e *entity) (found []string) {
	t.Helper()
	program, ok := app.Program().(*service.Program)
	if !ok {
		t.Fatalf("the program is a %T", app.Program())
	}
	service.NewChecker(program, func(_ msg.Ref, f service.Flaw) {
		found = append(found, fmt.Sprintf("warning=%v %s%s", f.Doubt, f.Problem, f.Name))
	}).State(msg.Ref{Kind: "shelf", Key: "k"}, e.snapshot())
	return found
}

func TestDataOfEarlierReleasesIsReadAndItsDamageIsNamed(t *testing.T) {
	oldEntry := map[string]map[string]string{"Items": {"a": "5"}}
	moved := maps.Clone(oldEntry)
	moved["Paid"] = map[string]string{"a": "5\t"}
	for _, c := range []struct {
		name   string
		stored *entity
		app    *holdfast.App
		state  string // empty: a fault
		flaw   string
	}{
		{"an entry that has come back", storedBefore(1, `{"Items":null,"Paid":null}`, moved), shelfApp(migrates(1, movesToPaid)),
			`{"Items":{"a":5},"Paid":{"a":5}}`, "warning=true field Items has entries of version 0 that Migrate would change or remove"},
		{"entries behind a Go map", storedBefore(1, `{"Items":{"a":6}}`, oldEntry), shelfApp(copies[inGoMap](1)),
			`{"Items":{"a":6}}`, "warning=true an earlier migration has left old entries of field Items behind"},
		{"entries behind a nil Go map", storedBefore(1, `{"Items":null}`, oldEntry), shelfApp(copies[inGoMap](1)),
			`{"Items":null}`, "warning=true an earlier migration has left old entries of field Items behind"},
		{"entries behind a Go map, and a second migration", storedBefore(1, `{"Items":{"a":6}}`, oldEntry), shelfApp(copies[inGoMap](2)),
			`{"Items":{"a":6}}`, "warning=true an earlier migration has left old entries of field Items behind"},
		{"entries behind an empty list", storedBefore(1, `{"Items":null}`, oldEntry), shelfApp(migrates(1, func(int, *inMap, *inList) {})),
			`{"Items":[]}`, "warning=true an earlier migration has left old entries of field Items behind"},
		{"an entry that MigrateEntry has not written", storedBefore(1, `{"Items":null}`, oldEntry), shelfApp(centsOfAll),
			"", "warning=false the state (version 1) cannot be read by code of version 2: field Items: an entry of version 0 was never converted"},
		{"an entry that has missed its conversion", storedBefore(2, `{"Items":null}`, oldEntry), shelfApp(centsOfAll),
			`{"Items":{"a":5}}`, "warning=true field Items has entries of version 0 that Migrate would change or remove"},
		{"an entry that Migrate has copied", storedBefore(1, `{"Items":null}`, oldEntry), shelfApp(copies[inMap](1)), `{"Items":{"a":5}}`, ""},
		{"an entry that Migrate has copied, and copies again", storedBefore(1, `{"Items":null}`, oldEntry), shelfApp(copies[inMap](2)), `{"Items":{"a":5}}`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := strings.Join(flawsOf(t, c.app, c.stored), "\n"); !strings.HasPrefix(got, c.flaw) || strings.Contains(got, "\n") || got != "" && c.flaw == "" {
				t.Errorf("the check finds %q, want %q", got, c.flaw)
			}
			for _, handler := range []string{"show", "patch", "show"} {
				turn := turnOn("shelf", handler, ``, ``)
				turn.State = c.stored.snapshot()
				if handler == "patch" {
					turn.Message.Payload.Body = []byte(`{}`)
				}
				o := run(t, c.app, turn)
				if o.Err != nil || (o.Fault != "") != (c.state == "") || handler == "show" && !sameJSON(string(o.Output.Body), c.state) {
					t.Fatalf("%s: got %s, error %v and fault %q, want %s", handler, o.Output.Body, o.Err, o.Fault, c.state)
				}
				c.stored.apply(o)
			}
			if strings.Contains(c.flaw, "behind") && len(c.stored.maps) > 0 {
				t.Errorf("an update has kept the old entries: %v", c.stored.maps)
			}
		})
	}
}

func TestMigrateGetsTheValuesInTheRootOfAnEarlierRelease(t *testing.T) {
	type totals struct {
		Items, Paid holdfast.Map[string, int]
		Sum         int
	}
	sums := migrates(1, func(_ int, old *inGoMap, s *totals) {
		for _, n := range old.Items {
			s.Sum += n
		}
	})
	adds := migrates(1, func(_ int, old *inMap, s *totals) {
		s.Items = old.Items
		s.Items.Put("b", 1)
	})
	counts := migrates(1, func(_ int, old *struct{ Items []int }, s *totals) {
		for _, n := range old.Items {
			s.Items.Put(fmt.Sprint(n), 1)
		}
	})
	ignores := migrates(1, func(int, *struct{}, *totals) {})
	paid := map[string]map[string]string{"Paid": {"p": "2"}}
	for _, c := range []struct {
		name    string
		stored  *entity
		options holdfast.EntityOptions[totals]
		want    string
	}{
		{"a Go map that is copied", storedBefore(0, `{"Items":{"a":5}}`, nil), adds, `{"Items":{"a":5,"b":1},"Paid":{},"Sum":0}`},
		{"a Go map that is summed", storedBefore(0, `{"Items":{"a":5},"Paid":null}`, paid), sums, `{"Items":{},"Paid":{"p":200},"Sum":5}`},
		{"a slice that becomes a Map", storedBefore(0, `{"Items":[5]}`, nil), counts, `{"Items":{"5":1},"Paid":{},"Sum":0}`},
		{"a slice that is dropped", storedBefore(0, `{"Items":[5]}`, nil), ignores, `{"Items":{},"Paid":{},"Sum":0}`},
		{"entries that may be from OnCreate", storedBefore(0, `{"Items":{"a":5}}`, nil), sums, `{"Items":{"a":500},"Paid":{},"Sum":5}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.options.MigrateEntry = timesHundred
			c.options.OnCreate = func(*holdfast.InitContext) (totals, error) { return totals{}, nil }
			app := shelfApp(c.options)
			for _, handler := range []string{"show", "patch", "show"} {
				turn := turnOn("shelf", handler, ``, ``)
				turn.State = c.stored.snapshot()
				if handler == "patch" {
					turn.Message.Payload.Body = []byte(`{}`)
				}
				o := run(t, app, turn)
				if o.Err != nil || o.Fault != "" || handler == "show" && !sameJSON(string(o.Output.Body), c.want) {
					t.Fatalf("%s: got %s, error %v and fault %q, want %s", handler, o.Output.Body, o.Err, o.Fault, c.want)
				}
				c.stored.apply(o)
			}
		})
	}
}
