//go:build integration

package scenarios

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a Map or List keeps its entries when its name changes only in case, as a plain field keeps its value.
// Method: types with other tags are deployed in turn.

type (
	lowered[T any] struct {
		Items T `json:"items"`
	}
	inLowerMap  = lowered[holdfast.Map[string, int]]
	inBothCases struct {
		Items holdfast.Map[string, int]
		Lower holdfast.Map[string, int] `json:"items"`
	}
)

func TestEntriesOutlastAChangeOfCaseAndItsRollback(t *testing.T) {
	for _, c := range []struct {
		upper, lower  *holdfast.App
		first, second string
	}{
		{plainShelf[inMap](), plainShelf[inLowerMap](), `{"a":5,"c":1}`, `{"a":5,"b":6}`},
		{plainShelf[inMap](), plainShelf[inLowerMap](), `{"a":5}`, `{}`},
		{plainShelf[inList](), plainShelf[lowered[holdfast.List[int]]](), `[5]`, `[5,6]`},
		{plainShelf[inMap](), plainShelf[lowered[map[string]int]](), `{"a":5}`, `{"a":5,"b":6}`},
		{plainShelf[inGoMap](), plainShelf[inLowerMap](), `{"a":5}`, `{"a":5,"b":6}`},
	} {
		deployed(t, func(d *deployment) {
			d.deploy(c.upper)
			d.does(patchShelf + `{"Items":` + c.first + `}`)
			d.deploy(c.lower)
			d.wantShelf(`{"items":` + c.first + `}`)
			d.does(`POST events/poke "k"`, patchShelf+`{"items":`+c.second+`}`)
			d.wantShelf(`{"items":` + c.second + `}`)
			d.deploy(c.upper)
			d.wantShelf(`{"Items":` + c.second + `}`)
		})
	}
}

func TestAMachineKeepsItsEntriesInAnotherCase(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(patchedMachine(holdfast.EntityOptions[inMap]{}))
		d.does(`POST entities/shelf/k/patch/send {"Items":{"a":5}}`)
		d.deploy(patchedMachine(holdfast.EntityOptions[inLowerMap]{}))
		d.does(`POST entities/shelf/k/patch/send {}`)
		d.wantShown("shelf/k", `{"stack":["only"],"data":{"items":{"a":5}}}`)
	})
}

func TestOfTwoSpellingsTheExactOneCountsEvenOnceItIsEmpty(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[inBothCases]())
		d.does(patchShelf + `{"Items":{"a":5},"items":{"b":6}}`)
		d.deploy(plainShelf[inMap]())
		s, _, err := holdfast.NewEntity[inMap]("shelf").Inspect(d.client(), "k")
		if a, _ := s.Items.Get("a"); a != 5 || err != nil {
			t.Errorf("Inspect: got %d and %v, want 5", a, err)
		}
		d.deploy(plainShelf[inLowerMap]())
		d.want(showShelf, http.StatusOK, `{"items":{"b":6}}`)
		d.does(patchShelf + `{"items":{}}`)
		d.want(showShelf, http.StatusOK, `{"items":{}}`)
		d.deploy(plainShelf[inBothCases]())
		d.wantShelf(`{"Items":{"a":5},"items":{}}`)
	})
}

// readsMember returns options whose Migrate takes the entries from a member with exactly this name.
func readsMember(version int, name string) holdfast.EntityOptions[inLowerMap] {
	return holdfast.EntityOptions[inLowerMap]{Version: version, Migrate: func(_ int, state []byte) (inLowerMap, error) {
		var old map[string]holdfast.Map[string, int]
		err := json.Unmarshal(state, &old)
		return inLowerMap{old[name]}, err
	}}
}

func TestMigrateGetsTheSpellingOfItsVersion(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[inMap]())
		d.does(patchShelf + `{"Items":{"a":5}}`)
		d.deploy(shelfApp(readsMember(1, "Items")))
		d.wantShelf(`{"items":{"a":5}}`)
		d.deploy(shelfApp(readsMember(2, "items")))
		d.wantShelf(`{"items":{"a":5}}`)
		d.deploy(shelfApp(migrates(3, func(int, *inMap, *inLowerMap) {})))
		d.wantShelf(`{"items":{}}`)
	})
}

func TestMigrateEntryConvertsEntriesInAnotherCase(t *testing.T) {
	for _, before := range []*holdfast.App{plainShelf[inMap](), plainShelf[inGoMap]()} {
		deployed(t, func(d *deployment) {
			d.deploy(before)
			d.does(patchShelf + `{"Items":{"a":5}}`)
			d.deploy(shelfApp(holdfast.EntityOptions[inLowerMap]{Version: 1, MigrateEntry: timesHundred}))
			d.wantShelf(`{"items":{"a":500}}`)
		})
	}
}

func TestAViewFollowsEntriesInAnotherCase(t *testing.T) {
	view := holdfast.NewView[int, int]("items")
	kind := holdfast.NewEntity[inLowerMap]("shelf")
	index := holdfast.IndexEntries(kind, func(s *inLowerMap) *holdfast.Map[string, int] { return &s.Items }, view, 1,
		func(_, _ string, n int, rows *holdfast.Rows[int, int]) { rows.Add("all", n, n) })
	deployed(t, func(d *deployment) {
		d.deploy(plainShelf[inMap]())
		d.does(patchShelf + `{"Items":{"a":5,"b":1}}`)
		d.deploy(holdfast.NewApp("shelves", shelfParts(kind, holdfast.EntityOptions[inLowerMap]{}), index))
		d.pass(time.Minute)
		for _, c := range []struct {
			patch string
			rows  int
		}{{`{}`, 2}, {`{"items":{"a":5,"c":2,"d":3}}`, 3}, {`{"items":{"e":1}}`, 1}, {`{"items":{}}`, 0}} {
			d.does(patchShelf + c.patch)
			if count, err := view.Count(d.client(), "all", holdfast.Span[int]{}); count != c.rows || err != nil {
				t.Errorf("after %s: got %d rows and %v, want %d", c.patch, count, err, c.rows)
			}
		}
	})
}
